# SPDX-License-Identifier: Apache-2.0
"""What the adapters of the Django app and the Flask app share."""
import collections
import hashlib
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from app import App, topology
from client import Browser, expect, totp
from manual import Section
from scenario import CLOSE_SECONDS

NEW_PASSWORD = "another horse battery staple"


class PythonApp(App):
    """With APP_STOCK=1, the app uses its framework's own session store. A user's TOTP key is the name's SHA-1 hash."""

    has_second_factor = True

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.python = os.path.join(self.directory, "venv/bin/python")
        self._codes_used = collections.Counter()

    def environment(self):
        return {"PYTHONPATH": os.path.join(self.directory, "site")}

    def copy_recipe(self, heading, path):
        """Copies the first code block of a section of the framework's page into the app."""
        Path(self.directory, path).write_text(Section(f"{self.name}.md", heading).code_blocks("")[0], "utf-8")

    def next_code(self, user):
        # Each code works only once.
        self._codes_used[user] += 1
        return totp(hashlib.sha1(user.encode()).digest(), self._codes_used[user] - 1)

    def submit(self, browser, path, **form):
        """Fetches a form for its CSRF token, and submits it."""
        page = browser.request("GET", path)
        token = re.search(r'name="(csrf\w+)"[^>]* value="([^"]+)"', page.text)
        expect((page.status, bool(token)), (200, True), f"the status and the CSRF token of {path}")
        expect(browser.request("POST", path, form={**form, token[1]: token[2]}).status, 302, f"the status of {path}")

    def log_out(self, browser):
        raise NotImplementedError

    def change_password(self, browser):
        raise NotImplementedError

    def checks(self):
        return [self.a_password_change_ends_the_other_sessions, self.removing_a_user_closes_their_socket,
                self.sessions_of_the_stock_store_are_adopted]

    def a_password_change_ends_the_other_sessions(self):
        user = self.new_user()
        laptop, phone = self.logged_in(user, 0), self.logged_in(user, 1)
        socket = self.open_socket(phone)
        topology.wait_until("the socket's greeting", lambda: socket.messages, 60.0)
        self.change_password(laptop)
        expect([device["current"] for device in self.devices(laptop)], [True], "the devices")
        topology.wait_until("the socket's end", lambda: socket.closed_at, CLOSE_SECONDS)
        socket.close()
        expect((self.user(laptop), self.user(phone)), (user, None), "the users")

    def removing_a_user_closes_their_socket(self):
        for how in ("deactivate", "delete"):
            socket = self.open_socket(self.logged_in(user := self.new_user(), 1))
            topology.wait_until("the socket's greeting", lambda socket=socket: socket.messages, 60.0)
            self.browser().json("POST", "/test/remove", form={"name": user, "how": how})
            topology.wait_until(f"the socket's end after {how}", lambda socket=socket: socket.closed_at, CLOSE_SECONDS)
            socket.close()

    def sessions_of_the_stock_store_are_adopted(self):
        stock = self.start(self.deployment.socket, APP_STOCK="1")
        user, other = self.new_user(), self.new_user()
        first, absent, leaving = (self.logged_in(name, stock).cookies for name in (user, user, other))
        browsers = [Browser(self.ports[number % 2], first) for number in range(6)]
        with ThreadPoolExecutor(len(browsers)) as pool:
            expect(list(pool.map(self.user, browsers)), [user] * len(browsers), "the users of the first requests")
        expect([device["current"] for device in self.devices(browsers[0])], [True], "the devices")

        browser = Browser(self.ports[0], leaving)
        expect(self.user(browser), other, "another user")
        self.log_out(browser)
        self.log_out_everywhere(browsers[0])
        expect([self.user(Browser(self.ports[1], cookies)) for cookies in (first, absent, leaving)], [None] * 3,
               "the users of the old cookies after the logouts")

# SPDX-License-Identifier: Apache-2.0
"""Express with compression, static files, Passport and ws. The store and the sockets are the manual's code blocks."""
import datetime
import gzip
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from app import PASSWORD, App, topology
from client import Browser, Failure, WebSocket, expect, totp
from manual import SOCKET, Section

PAGE = b"<p>Hello</p>\n" * 20_000


class Adapter(App):
    has_second_factor = True

    def prepare(self):
        store = Section("express.md", "Other stores").code_blocks(SOCKET)[0]
        yesterday = datetime.date.today() - datetime.timedelta(days=1)
        Path(self.directory, "store.recipe").write_text(store.replace("YYYY-MM-DD", str(yesterday)), "utf-8")
        sockets = Section("express.md", "WebSockets").code_blocks(SOCKET)[0]
        Path(self.directory, "sockets.recipe").write_text(sockets, "utf-8")
        Path(self.directory, "public/page.html").write_bytes(PAGE)

    def command(self):
        return ["node", "app.js"]

    def environment(self):
        return {"NODE_PATH": "/usr/share/nodejs"}

    def log_in(self, browser, user):
        response = browser.request("POST", "/login", form={"name": user, "password": PASSWORD})
        expect(response.status, 302, "the status after the password")

    def pass_second_factor(self, browser, user):
        response = browser.request("POST", "/code", form={"code": totp(user.encode())})
        expect(response.status, 302, "the status after the one-time code")

    def open_socket(self, browser):
        return WebSocket(browser, "/socket")

    def checks(self):
        return [self.a_compressed_file_arrives_after_a_session_change, self.a_socket_requires_the_second_factor,
                self.a_password_change_ends_the_other_devices, self.sessions_of_the_previous_store_are_adopted]

    def a_compressed_file_arrives_after_a_session_change(self):
        browser = self.logged_in(self.new_user())
        response = browser.request("GET", "/static/page.html", headers={"Accept-Encoding": "gzip"})
        expect(response.headers["Content-Encoding"], "gzip", "the file's encoding")
        expect(gzip.decompress(response.body) == PAGE, True, "the file is complete")
        expect(browser.json("GET", "/me").get("lastFile"), "/page.html", "the session's change")

    def a_socket_requires_the_second_factor(self):
        browser = self.browser()
        self.log_in(browser, self.new_user())
        try:
            self.open_socket(browser).close()
        except Failure as failure:
            expect(" 401 " in str(failure), True, f"status 401 in: {failure}")
        else:
            raise Failure("the socket was accepted")

    def a_password_change_ends_the_other_devices(self):
        user = self.new_user()
        laptop, phone = self.logged_in(user, 0), self.logged_in(user, 1)
        kept, closed = self.open_socket(laptop), self.open_socket(phone)
        expect(laptop.json("POST", "/password", form={"password": "new"})["count"], 1, "the revoked sessions")
        expect([device["current"] for device in self.devices(laptop)], [True], "the devices")
        expect([self.user(laptop), self.user(phone)], [user, None], "the users")
        topology.wait_until("the other device's socket to close", lambda: closed.closed_at, 20.0)
        expect(kept.closed_at, None, "the end of this device's socket")
        kept.close()
        closed.close()

    def sessions_of_the_previous_store_are_adopted(self):
        previous, user = self.start(self.deployment.socket, APP_LEGACY="1"), self.new_user()
        laptop, phone, absent = (Browser(self.ports[0], self.logged_in(user, previous).cookies) for _ in range(3))
        records = {path: path.read_bytes() for path in Path(self.directory, "sessions").iterdir()}
        with ThreadPoolExecutor(6) as pool:
            users = list(pool.map(self.user, [Browser(port, laptop.cookies) for port in self.ports[:2] * 3]))
        expect([*users, self.user(phone)], [user] * 7, "the users of the first requests")
        expect(len(self.devices(laptop)), 2, "the number of devices")
        expect(sum(path.exists() for path in records), 1, "the remaining old records")

        def replay(browser):
            for path, contents in records.items():
                path.write_bytes(contents)
            return self.user(Browser(self.ports[1], browser.cookies))
        Browser(phone.port, phone.cookies).json("POST", "/logout", form={})
        expect(replay(phone), None, "the user after a logout")
        self.log_out_everywhere(Browser(laptop.port, laptop.cookies))
        expect([replay(laptop), replay(absent)], [None, None], "the users after a logout everywhere")

# SPDX-License-Identifier: Apache-2.0
"""One user of one app, who logs in on two hosts before a fault and logs out everywhere after it."""
import threading
import time

from app import topology
from client import Browser, Failure, expect

# Shorter than the drivers' periodic check, so that only an event can close the socket in time.
CLOSE_SECONDS = 20.0


class Journey:
    def __init__(self, app):
        self.app, self.user = app, app.new_user()
        self.laptop, self.phone = app.logged_in(self.user, 0), app.logged_in(self.user, 1)
        self.halfway = None
        if app.has_second_factor:
            self.halfway = app.browser(1)
            app.log_in(self.halfway, self.user)
        self.bystander_name = app.new_user()
        self.bystander = app.logged_in(self.bystander_name, 1)
        self.socket = self._open_socket(self.phone, self.user)
        self.other_socket = self._open_socket(self.bystander, self.bystander_name)
        self._failure, self._stopping = None, threading.Event()
        self._visitor = threading.Thread(target=self._visit, daemon=True)

    def _open_socket(self, browser, user):
        socket = self.app.open_socket(browser)
        if socket:
            topology.wait_until("the socket's greeting", lambda: socket.messages or socket.closed_at, 60.0)
            expect(any(user in message for message in socket.messages), True, "the socket greets its user")
        return socket

    def keep_visiting(self):
        self._visitor.start()

    def _visit(self):
        try:
            # The pause leaves the sentinels enough CPU time.
            while not self._stopping.wait(0.3):
                expect(self.app.user(self.laptop), self.user, "the user during the fault")
        except Failure as failure:
            self._failure = failure

    def finish(self):
        """Returns the seconds from the logout request until the other host closed the socket, if there is one."""
        self._stopping.set()
        self._visitor.join()
        if self._failure:
            raise self._failure
        app = self.app
        expect(app.user(self.phone), self.user, "the user on the second host")
        if self.halfway:
            expect(app.user(self.halfway), None, "the visitor without a second factor")
        tablet = app.logged_in(self.user, 0)
        expect(sorted(device["current"] for device in app.devices(self.laptop)), [False, False, True], "the devices")
        expect(self.socket and self.socket.closed_at, None, "the socket's end before the logout")

        # A copy of the cookies does not see the response that deletes them.
        browsers = [Browser(each.port, each.cookies) for each in (self.laptop, self.phone, tablet)]
        began = time.monotonic()
        result = app.log_out_everywhere(self.laptop)
        expect(result["state"] in ("confirmed", "pending"), True, f"the state in {result}")
        if self.socket:
            topology.wait_until("the socket's end", lambda: self.socket.closed_at, CLOSE_SECONDS)
        expect([app.user(browser) for browser in browsers], [None] * 3, "the users after the logout")
        expect(app.user(self.bystander), self.bystander_name, "another user after the logout")
        if not self.socket:
            return None
        expect(self.other_socket.closed_at, None, "the end of another user's socket")
        self.socket.close()
        self.other_socket.close()
        return self.socket.closed_at - began

# SPDX-License-Identifier: Apache-2.0
"""Rails with Devise, two scopes, devise-two-factor, Action Cable and SQLite."""
import contextlib
import json
import os
import re
import sqlite3
from concurrent.futures import ThreadPoolExecutor

from app import PASSWORD, App, topology
from client import Browser, WebSocket, expect, totp
from scenario import CLOSE_SECONDS

COOKIE = "_app_session"
NOBODY = {"user": None, "operator": None}
SCHEMA = """
PRAGMA journal_mode = WAL;
CREATE TABLE users (
    id integer PRIMARY KEY, email varchar, encrypted_password varchar, remember_created_at datetime,
    encrypted_otp_secret varchar, encrypted_otp_secret_iv varchar, encrypted_otp_secret_salt varchar,
    consumed_timestep integer, otp_required_for_login boolean);
CREATE TABLE operators (
    id integer PRIMARY KEY, email varchar, encrypted_password varchar, updated_at datetime, suspended boolean,
    failed_attempts integer DEFAULT 0, locked_at datetime);
"""


def copy(browser, port=None):
    return Browser(port or browser.port, browser.cookies)


class Adapter(App):
    has_second_factor = True
    cookie_store_host = None

    def database(self):
        return os.path.join(self.directory, "app.sqlite3")

    def execute(self, script):
        with contextlib.closing(sqlite3.connect(self.database(), timeout=60)) as database:
            database.executescript(script)

    def prepare(self):
        self.execute(SCHEMA)

    def command(self):
        return ["sh", "-c", 'exec puma --quiet --environment production --bind "tcp://127.0.0.1:$APP_PORT"']

    def environment(self):
        return {"GEM_HOME": os.path.join(self.directory, "gems"), "RAILS_ENV": "production",
                "DATABASE_URL": f"sqlite3:{self.database()}?timeout=30000&pool=16"}

    def submit_login(self, browser, scope, name, status=302, **fields):
        path = f"/{scope}s/sign_in"
        token = re.search(r'name="authenticity_token" value="([^"]+)"', browser.request("GET", path).text)
        expect(bool(token), True, f"a CSRF token on {path}")
        form = {f"{scope}[{key}]": value for key, value in {"email": name, "password": PASSWORD, **fields}.items()}
        expect(browser.request("POST", path, form={**form, "authenticity_token": token[1]}).status, status,
               f"the status of the {scope}'s login")

    def log_in(self, browser, user):
        """devise-two-factor takes both factors in one form, and shows it again if the code is missing."""
        self.submit_login(browser, "user", user, status=200)

    def pass_second_factor(self, browser, user, **fields):
        # A code works only once, and the next one is up to 30 seconds away.
        self.execute("UPDATE users SET consumed_timestep = NULL")
        self.submit_login(browser, "user", user, otp_attempt=totp(user.encode()), **fields)

    def open_socket(self, browser):
        return WebSocket(browser, "/cable")

    def post(self, browser, path, token=None, **form):
        token = token or browser.json("GET", "/token")["token"]
        response = browser.request("POST", path, form={**form, "authenticity_token": token})
        expect(response.status < 400, True, f"success of POST {path} (status {response.status})")
        return response

    def log_out_everywhere(self, browser, scope="user"):
        token = browser.json("GET", "/token")["token"]
        return browser.json("POST", "/logout-everywhere", form={"authenticity_token": token, "scope": scope})

    def session(self, name, *scopes, host=0):
        browser = self.browser(host)
        for scope in scopes:
            if scope == "user":
                self.pass_second_factor(browser, name)
            else:
                self.submit_login(browser, scope, name)
        return browser

    def logins(self, browser):
        return browser.json("GET", "/me")

    @contextlib.contextmanager
    def closing_its_socket(self, browser):
        """The browser's socket must be open before the block, and end because of it."""
        with contextlib.closing(self.open_socket(browser)) as socket:
            topology.wait_until("the socket's greeting", lambda: socket.messages or socket.closed_at, 60.0)
            expect(any("greeting" in message for message in socket.messages), True, "the socket's greeting")
            self.logins(copy(browser))
            expect(socket.closed_at, None, "the socket's end while the session is valid")
            yield
            topology.wait_until("the socket's end", lambda: socket.closed_at, CLOSE_SECONDS)

    def cookie_session(self, name, *scopes):
        """Returns a browser that has logged in under the cookie store."""
        if self.cookie_store_host is None:
            self.cookie_store_host = self.start("", APP_COOKIE_STORE="1")
        return self.session(name, *scopes, host=self.cookie_store_host)

    def checks(self):
        return [self.the_second_scope_is_logged_out_everywhere, self.a_password_change_revokes_the_other_sessions,
                self.a_password_change_outside_the_session_revokes_all, self.a_remember_me_cookie_is_revoked,
                self.cookie_sessions_are_adopted, self.old_cookies_undo_no_revocation,
                self.a_cookie_from_before_a_password_change_stays_invalid, self.a_null_session_is_a_guest,
                self.a_closed_account_is_revoked, self.closing_an_account_keeps_the_requests_other_login,
                self.guessed_passwords_revoke_nothing]

    def a_null_session_is_a_guest(self):
        name = self.new_user()
        browser = self.session(name, "user")
        for sender in (self.browser(), browser):
            expect(sender.json("POST", "/webhook", form={"event": "paid"}), NOBODY, "the logins without a token")
        expect(self.user(browser), name, "the user afterward")

    def a_closed_account_is_revoked(self):
        for how in ("delete", "suspend", "lock"):
            name = self.new_user()
            both, user = self.session(name, "user", "operator", host=1), self.session(name, "user")
            self.browser().json("POST", "/test/close", form={"name": name, "how": how, "rollback": "1"})
            with self.closing_its_socket(both):
                self.browser().json("POST", "/test/close", form={"name": name, "how": how})
            expect([self.user(both), self.user(user)], [None, name], f"the users after '{how}'")

    def closing_an_account_keeps_the_requests_other_login(self):
        for scopes in (("user", "operator"), ("operator", "user")):
            name = self.new_user()
            both = self.session(name, *scopes)
            both.json("POST", "/test/close", form={"name": name, "how": "suspend"})
            self.execute("UPDATE operators SET suspended = NULL")
            expect(self.logins(both), {"user": name, "operator": None}, "the logins")

    def guessed_passwords_revoke_nothing(self):
        name = self.new_user()
        browser = self.session(name, "operator")
        for password in ("wrong", "wrong", PASSWORD):
            self.submit_login(self.browser(), "operator", name, status=200, password=password)
        self.execute("UPDATE operators SET locked_at = NULL")
        expect(self.logins(browser)["operator"], name, "the operator after the lock has ended")

    def the_second_scope_is_logged_out_everywhere(self):
        for scopes in (("user", "operator"), ("operator", "user")):
            name = self.new_user()
            both = self.session(name, *scopes, host=1)
            first, second = (self.session(name, scope) for scope in scopes)
            expect(self.logins(both), {"user": name, "operator": name}, "the logins")
            with self.closing_its_socket(both):
                expect(self.log_out_everywhere(second, scopes[1])["count"], 2, "the revoked sessions")
            expect(self.logins(both), NOBODY, "the logins after the logout")
            expect(self.logins(first)[scopes[0]], name, "the other scope's account with the same id")

    def a_password_change_revokes_the_other_sessions(self):
        name = self.new_user()
        laptop, phone = self.session(name, "operator", "user"), self.session(name, "user", host=1)
        stolen = copy(laptop)
        form = {"_method": "put", "user[current_password]": PASSWORD}
        self.post(laptop, "/users", **form, **{"user[email]": name})
        expect(len(self.devices(laptop)), 2, "the devices after an update without a new password")
        with self.closing_its_socket(phone):
            self.post(laptop, "/users", **form, **{"user[password]": "another password"})
        expect([device["current"] for device in self.devices(laptop)], [True], "the devices")
        expect([self.logins(browser) for browser in (laptop, phone, stolen)],
               [{"user": name, "operator": name}, NOBODY, NOBODY], "the logins")

    def a_password_change_outside_the_session_revokes_all(self):
        name = self.new_user()
        both, user = self.session(name, "user", "operator", host=1), self.session(name, "user")
        form = {"name": name, "password": "another password"}
        self.browser().json("POST", "/test/password", form={**form, "rollback": "1"})
        with self.closing_its_socket(both):
            self.browser().json("POST", "/test/password", form=form)
        expect([self.user(both), self.user(user)], [None, name], "the users")

    def a_remember_me_cookie_is_revoked(self):
        name, browser = self.new_user(), self.browser(1)
        self.pass_second_factor(browser, name, remember_me="1")
        del browser.cookies[COOKIE]
        expect(self.user(copy(browser)), name, "the remembered user")
        other = self.session(name, "user")
        expect({json.loads(device["meta"]).get("remember_me") for device in self.devices(other)}, {True}, "the flags")
        self.log_out_everywhere(other)
        expect(self.user(browser), None, "the remembered user after the logout")

    def cookie_sessions_are_adopted(self):
        name = self.new_user()
        old = self.cookie_session(name, "operator")
        before_login = copy(old, self.ports[0])
        self.pass_second_factor(old, name)
        token = old.json("GET", "/token")["token"]
        tabs = [copy(old, self.ports[index % 2]) for index in range(4)]
        with ThreadPoolExecutor(len(tabs)) as pool:
            expect(list(pool.map(self.logins, tabs)), [{"user": name, "operator": name}] * 4, "the logins")
        ids = {tab.cookies[COOKIE] for tab in tabs}
        expect((len(ids), old.cookies[COOKIE] in ids), (1, False), "the new cookies, and whether the old one remains")
        expect([device["current"] for device in self.devices(tabs[0])], [True], "the devices")
        expect(self.user(before_login), None, "the user of a cookie from before the login")
        damaged = Browser(self.ports[0], {COOKIE: "AAAAAAAA" + old.cookies[COOKIE]})
        expect(self.logins(damaged), NOBODY, "the logins of a damaged cookie")
        self.post(tabs[0], "/operators/sign_out", token, _method="delete")
        expect(self.logins(tabs[0]), {"user": name, "operator": None}, "the logins after a form from before the switch")

    def a_cookie_from_before_a_password_change_stays_invalid(self):
        name = self.new_user()
        old = self.cookie_session(name, "user")
        stolen = copy(old, self.ports[0])
        self.post(old, "/users", _method="put", **{"user[current_password]": PASSWORD, "user[password]": "another"})
        browser = copy(old, self.ports[0])
        expect([self.user(each) for each in (browser, stolen, browser)], [name, None, name], "the users")

    def old_cookies_undo_no_revocation(self):
        endings = {
            "logout": lambda browser: self.post(browser, "/users/sign_out", _method="delete"),
            "revocation": lambda browser: self.post(browser, "/revoke", handle=self.devices(browser)[0]["handle"]),
            "logout everywhere": self.log_out_everywhere}
        for what, end in endings.items():
            name = self.new_user()
            old = self.cookie_session(name, "user")
            earlier = copy(old, self.ports[1])
            old.json("GET", "/token")
            expect(old.cookies == earlier.cookies, False, "whether Rails has kept the cookie's text")
            browser = copy(old, self.ports[0])
            expect(self.user(browser), name, "the adopted user")
            end(browser)
            expect([self.user(earlier), self.user(copy(old, self.ports[1]))], [None, None], f"the users after a {what}")
        for scope in ("user", "operator"):
            name = self.new_user()
            old = self.cookie_session(name, "user", "operator")
            self.log_out_everywhere(self.session(name, scope), scope)
            expect(self.logins(copy(old, self.ports[1])), NOBODY, f"the logins after an earlier logout of the {scope}")

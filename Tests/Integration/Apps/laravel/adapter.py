# SPDX-License-Identifier: Apache-2.0
"""Laravel with its own authentication: Eloquent users in SQLite, CSRF tokens, remember-me and AuthenticateSession."""
import contextlib
import datetime
import json
import os
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor

from app import PASSWORD, App, topology
from client import Browser, expect

NAMESPACE = "laravel-shop"
SESSION_COOKIE = "laravel_session"


def copy(browser, without=None):
    return Browser(browser.port, {name: value for name, value in browser.cookies.items() if name != without})


class Adapter(App):
    def environment(self):
        return {"SESSION_DRIVER": "holdfast", "HOLDFAST_URL": self.deployment.socket, "PHP_CLI_SERVER_WORKERS": "4",
                "HOLDFAST_NAMESPACE": NAMESPACE,
                "SWITCH_DATE": datetime.datetime.now(datetime.timezone.utc).date().isoformat()}

    def command(self):
        # OPcache keeps the cost of a request near that of a production server.
        options = "-d opcache.enable_cli=1 -d display_errors=0 -d log_errors=1 -d error_log=/dev/stderr"
        return ["sh", "-c", f'HOLDFAST_URL=$APP_URL exec php -q {options} -S "127.0.0.1:$APP_PORT" index.php']

    def artisan(self, *arguments, **environment):
        subprocess.run(["php", "artisan.php", *arguments], cwd=self.directory, check=True,
                       env={**os.environ, **self.environment(), **environment})

    def prepare(self):
        self.artisan("tables:create")

    def post(self, browser, path, **form):
        token = browser.json("GET", "/login")["token"]
        return browser.json("POST", path, form={"_token": token, **form})

    def log_in(self, browser, user, remember=True):
        form = {"name": user, "password": PASSWORD, "remember": int(remember)}
        form["_token"] = browser.json("GET", "/login")["token"]
        expect(browser.request("POST", "/login", form=form).status, 302, "the status of the login")

    def log_out_everywhere(self, browser):
        return self.post(browser, "/logout-everywhere")

    def sessions_of(self, user_id):
        return topology.ask(self.deployment.socket, "SESSION.IN", NAMESPACE, "SESSION.LIST", user_id)[1]

    def checks(self):
        return [self.forms_need_their_token, self.a_password_change_revokes_the_other_sessions,
                self.logout_other_devices_keeps_this_device_remembered, self.a_reset_revokes_only_that_users_sessions,
                self.only_a_committed_change_revokes, self.a_command_changes_a_password_without_the_daemon,
                self.a_worker_gets_the_revocations_of_another_host, self.database_sessions_are_adopted]

    def forms_need_their_token(self):
        browser = self.logged_in(self.new_user())
        expect(browser.request("POST", "/logout-everywhere", form={}).status, 419, "the status without a token")

    def change_password(self, path, password):
        """Returns the browser that made the change, and its user."""
        user = self.new_user()
        laptop, phone = self.logged_in(user, 0), self.logged_in(user, 1)
        self.post(laptop, path, password=password)
        expect([device["current"] for device in self.devices(laptop)], [True], "the devices")
        expect([self.user(laptop), self.user(phone)], [user, None], "the users")
        return laptop, user

    def a_password_change_revokes_the_other_sessions(self):
        self.change_password("/password", "another password")

    def logout_other_devices_keeps_this_device_remembered(self):
        laptop, user = self.change_password("/logout-other-devices", PASSWORD)
        expect(self.user(copy(laptop, without=SESSION_COOKIE)), user, "the user of the remember-me cookie")

    def a_reset_revokes_only_that_users_sessions(self):
        user = self.new_user()
        browser = self.logged_in(user)
        self.artisan("password:keep", user)
        expect(len(self.devices(browser)), 1, "the devices after other changes")
        (user_id,), = self.query("SELECT id FROM users WHERE name = ?", user)
        self.artisan("password:reset", user)
        expect(self.sessions_of(user_id), [], "the devices after the reset")

    def only_a_committed_change_revokes(self):
        user = self.new_user()
        self.logged_in(user)
        (user_id,), = self.query("SELECT id FROM users WHERE name = ?", user)
        for end, count in ("rollback", 1), ("commit", 0):
            self.artisan("password:transact", user, end)
            devices = self.sessions_of(user_id)
            expect(len(devices), count, f"the devices after a {end}")

    def a_command_changes_a_password_without_the_daemon(self):
        user = self.new_user()
        before = self.query("SELECT password FROM users WHERE name = ?", user)
        self.artisan("password:reset", user, HOLDFAST_URL=os.path.join(self.directory, "missing.sock"))
        expect(self.query("SELECT password FROM users WHERE name = ?", user) != before, True, "a new password")

    def a_worker_gets_the_revocations_of_another_host(self):
        browser = self.logged_in(self.new_user(), 1)
        handle = self.devices(browser)[0]["handle"]
        path = os.path.join(self.directory, "events")
        worker = self.spawn(["sh", "-c", "exec php artisan.php sessions:audit >events"], self.environment())

        def has_printed(**fields):
            with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8") as file:
                return any(fields.items() <= json.loads(line).items() for line in file if line.endswith("\n"))
            return False
        topology.wait_until("the subscription", lambda: has_printed(type="missed"), 60.0)
        self.post(browser, "/revoke", handle=handle)
        topology.wait_until("the event", lambda: has_printed(type="session", handle=handle), 60.0)
        worker.terminate()

    def query(self, sql, *parameters):
        path = os.path.join(self.directory, "database.sqlite")
        with contextlib.closing(sqlite3.connect(path, timeout=60, isolation_level=None)) as database:
            return database.execute(sql, parameters).fetchall()

    def database_sessions_are_adopted(self):
        old_host = self.start(self.deployment.socket, SESSION_DRIVER="database")
        user = self.new_user()
        browsers = [self.browser(old_host) for _ in range(4)]
        for browser in browsers:
            # A remember-me cookie would hide a lost session.
            self.log_in(browser, user, remember=False)
            browser.port = self.ports[0]
        laptop, phone, tablet, absent = browsers
        rows = self.query("SELECT * FROM sessions")

        def replay(browser):
            """Presents the old cookie to a database that has been restored from a backup."""
            for row in rows:
                self.query("INSERT OR IGNORE INTO sessions VALUES (?, ?, ?, ?, ?, ?)", *row)
            return self.user(copy(browser))

        with ThreadPoolExecutor(4) as pool:
            tabs = [Browser(port, laptop.cookies) for port in self.ports[:2] * 2]
            expect(list(pool.map(self.user, tabs)), [user] * 4, "the users of concurrent first requests")
        expect((len(self.devices(laptop)), len(self.query("SELECT id FROM sessions"))), (1, 3), "devices and rows")

        self.post(copy(phone), "/logout")
        expect(replay(phone), None, "the user after a logout")
        handle, = (device["handle"] for device in self.devices(tablet) if device["current"])
        self.post(laptop, "/revoke", handle=handle)
        expect(replay(tablet), None, "the user after a revocation")
        self.log_out_everywhere(copy(laptop))
        expect([replay(laptop), replay(absent)], [None, None], "the users after a logout everywhere")

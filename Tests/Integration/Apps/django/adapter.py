# SPDX-License-Identifier: Apache-2.0
"""Django with django-allauth's second factor and session list, Channels and PostgreSQL."""
import os
import pwd
import shutil
import signal
import subprocess
import tempfile

from app import PASSWORD, topology
from client import Browser, Failure, WebSocket, expect
from python_app import NEW_PASSWORD, PythonApp


class Adapter(PythonApp):
    _database_directory = _database = None

    def prepare(self):
        self._start_database()
        self.copy_recipe("WebSockets", "mysite/consumers.py")
        self._run([self.python, "-m", "django", "migrate"], {**self.environment(), "APP_URL": self.deployment.socket})

    def _start_database(self):
        # PostgreSQL refuses to run as root, and another user may be unable to reach the checkout.
        self._database_directory = directory = tempfile.mkdtemp(prefix="holdfast-postgresql-")
        shutil.copytree(os.path.join(self.directory, "postgresql/usr"), f"{directory}/usr", symlinks=True,
                        ignore=shutil.ignore_patterns("bitcode", "doc", "locale", "man"))
        owner = {}
        if os.getuid() == 0:
            nobody = pwd.getpwnam("nobody")
            owner = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            for path, _, _ in os.walk(directory):
                os.chown(path, nobody.pw_uid, nobody.pw_gid)
        programs, data = f"{directory}/usr/lib/postgresql/15/bin", f"{directory}/data"
        self._run([f"{programs}/initdb", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "app", "-A", "trust", data],
                  **owner)
        self._database = self.spawn([
            f"{programs}/postgres", "-D", data, "-k", directory, "-c", "listen_addresses=", "-c", "fsync=off",
            "-c", "jit=off"], {"LC_ALL": "C"}, **owner)
        topology.wait_until("PostgreSQL", lambda: self._database.poll() is not None or self._is_ready(data), 120.0)
        expect(self._database.poll(), None, "PostgreSQL's exit status")

    @staticmethod
    def _is_ready(data):
        with open(f"{data}/postmaster.pid", encoding="utf-8") as file:
            return file.read().split()[-1:] == ["ready"]

    def _run(self, command, environment=(), **options):
        if status := self.spawn(command, environment, **options).wait():
            raise Failure(f"{command} exited with status {status}")

    def stop(self):
        if self._database:
            # Unlike SIGKILL, this ends its child processes and frees its shared memory.
            self._database.send_signal(signal.SIGQUIT)
            try:
                self._database.wait(30)
            except subprocess.TimeoutExpired:
                self._database.kill()
        super().stop()
        if self._database_directory:
            shutil.rmtree(self._database_directory, ignore_errors=True)

    def command(self):
        return [self.python, "-m", "mysite.asgi"]

    def environment(self):
        return {**super().environment(), "DJANGO_SETTINGS_MODULE": "mysite.settings",
                "APP_DATABASE": self._database_directory}

    def log_in(self, browser, user):
        self.submit(browser, "/accounts/login/", login=user, password=PASSWORD)

    def pass_second_factor(self, browser, user):
        self.submit(browser, "/accounts/2fa/authenticate/", code=self.next_code(user))

    def log_out(self, browser):
        self.submit(browser, "/accounts/logout/")

    def change_password(self, browser):
        self.submit(browser, "/accounts/password/change/", oldpassword=PASSWORD, password1=NEW_PASSWORD,
                    password2=NEW_PASSWORD)

    def open_socket(self, browser):
        return WebSocket(browser, "/socket")

    def checks(self):
        return [*super().checks(), self.allauth_lists_and_ends_sessions]

    def allauth_lists_and_ends_sessions(self):
        """The list includes a device at another address, and one that has not returned since the migration."""
        user = self.new_user()
        absent = Browser(self.ports[0], self.logged_in(user, len(self.ports) - 1).cookies)
        phone = _RemoteBrowser(self.ports[1])
        self.log_in(phone, user)
        self.pass_second_factor(phone, user)
        laptop = self.logged_in(user)
        expect((self.user(phone), self.user(Browser(phone.port, phone.cookies))), (user, None),
               "the bound session's user, from its own address and from another")
        page = laptop.request("GET", "/accounts/sessions/").text
        expect((page.count("127.0.0.1"), page.count("127.0.0.2")), (2, 1), "the addresses in the list")
        self.submit(laptop, "/accounts/sessions/")
        expect([self.user(each) for each in (laptop, phone, absent)], [user, None, None], "the users")


class _RemoteBrowser(Browser):
    def headers(self):
        return {**super().headers(), "X-Forwarded-For": "127.0.0.2"}

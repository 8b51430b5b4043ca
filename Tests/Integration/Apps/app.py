# SPDX-License-Identifier: Apache-2.0
"""What the scenario needs from each app. A directory's `adapter.py` subclasses App as `Adapter`."""
import contextlib
import os
import secrets
import signal
import subprocess
import sys

from client import Browser, Failure

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../Drivers"))
import topology

PASSWORD = "correct horse battery staple"


class App:
    has_second_factor = False

    def __init__(self, name, directory, deployment):
        """`directory` is where the app's `install` script has put it."""
        self.name, self.directory, self.deployment = name, directory, deployment
        self.ports = []
        self._processes = []

    def prepare(self):
        """Creates the database that the hosts share."""

    def command(self):
        """The command that serves the app on 127.0.0.1:$APP_PORT, with the daemon's socket in $APP_URL."""
        raise NotImplementedError

    def environment(self):
        return {}

    def log_in(self, browser, user):
        """Submits the password through the login library's own form."""
        raise NotImplementedError

    def pass_second_factor(self, browser, user):
        raise NotImplementedError

    def open_socket(self, browser):
        """Returns a WebSocket whose first message contains the user's name, or None if the app has no sockets."""
        return None

    def checks(self):
        """Further checks that are specific to this app. They run before the faults."""
        return []

    def new_user(self):
        user = "u" + secrets.token_hex(6)
        self.browser().json("POST", "/test/users", form={"name": user, "password": PASSWORD})
        return user

    def user(self, browser):
        return browser.json("GET", "/me")["user"]

    def devices(self, browser):
        return browser.json("GET", "/devices")

    def log_out_everywhere(self, browser):
        return browser.json("POST", "/logout-everywhere", form={})

    def browser(self, host=0):
        return Browser(self.ports[host])

    def logged_in(self, user, host=0):
        browser = self.browser(host)
        self.log_in(browser, user)
        if self.has_second_factor:
            self.pass_second_factor(browser, user)
        return browser

    def spawn(self, command, environment=(), **options):
        """Starts a server that runs until `stop`, and adds its output to `log`."""
        with open(os.path.join(self.directory, "servers.log"), "ab") as log:
            process = subprocess.Popen(command, env={**os.environ, **dict(environment)}, cwd=self.directory,
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                                       **options)
        self._processes.append(process)
        return process

    def start(self, socket_path, **variables):
        """Starts the app on one more host, and returns that host's index."""
        port = self.deployment.free_port()
        process = self.spawn(
            self.command(), {**self.environment(), "APP_URL": socket_path, "APP_PORT": str(port), **variables})

        def is_ready():
            if process.poll() is not None:
                raise Failure(f"the app exited with status {process.returncode}")
            with contextlib.suppress(Failure):
                return Browser(port).request("GET", "/ready").status == 200
            return False
        topology.wait_until(f"the {self.name} app", is_ready, 180.0)
        self.ports.append(port)
        return len(self.ports) - 1

    def log(self):
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.directory, "servers.log"), "rb") as log:
            return log.read()[-4000:].decode(errors="replace")
        return ""

    def stop(self):
        for process in reversed(self._processes):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

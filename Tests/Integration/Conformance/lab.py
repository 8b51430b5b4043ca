# SPDX-License-Identifier: Apache-2.0
"""The processes that the scenarios run against: Redis, daemons and each framework's app."""
import contextlib
import http.client
import os
import secrets
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../Drivers"))
import generated
import topology
from browser import Browser, Failure
from relay import Relay


def start_daemon(processes, name, backend, *settings):
    """Returns the path of its socket."""
    path = os.path.join(processes.folder, f"{name}.sock")
    options = [word for setting in settings for word in ("--set", setting)]
    processes.run(name, topology.holdfastd_program(), ["holdfastd", "--listen", path, *backend, *options],
                  env={name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")})
    topology.wait_until(f"the socket of {name}", lambda: os.path.exists(path))
    return path


class Lab:
    """A generated deployment with two daemons, a third one whose Redis is down, and a relay that never replies."""

    def __init__(self, is_cluster):
        self.is_cluster = is_cluster
        self.processes = generated.deployment(is_cluster)
        self.folder = self.processes.folder
        self.password = secrets.token_hex(12)
        with open(os.open(self.path("password"), os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
            file.write(self.password)
        # Building the apps can starve the servers. The failover scenario has its own deployment.
        self.processes.down_after_milliseconds = 30_000
        self.processes.start_replicated()
        # The frameworks' previous stores select databases other than 0, which a cluster does not have.
        settings = ["cluster.databases=fold"] if is_cluster else []
        self.tcp_port = self.processes.free_port()
        self.socket = start_daemon(self.processes, "daemon", self.processes.backend_options(),
                                   f"tcp.address=127.0.0.1:{self.tcp_port}",
                                   f"tcp.passwordFile={self.path('password')}", *settings)
        topology.wait_until("the daemon", lambda: topology.ask(self.socket, "SET", "ready", 1, "EX", 60))
        self.second_socket = start_daemon(self.processes, "second", self.processes.backend_options(), *settings)
        topology.wait_until("the second daemon", lambda: topology.ask(self.second_socket, "SET", "ready", 1, "EX", 60))
        unreachable = ["--cluster" if is_cluster else "--redis", f"127.0.0.1:{self.processes.free_port()}"]
        self.masterless = start_daemon(self.processes, "masterless", unreachable, "failover.waitMilliseconds=0")
        self.silent = Relay(self.path("silent.sock"), self.socket, answers=False)

    def path(self, name):
        return os.path.join(self.folder, name)

    def ask(self, *command):
        with topology.resp.Connection(self.socket, timeout=20.0) as connection:
            return connection.call(*command)

    def locks_of(self, user):
        """This user's rows of `HOLDFAST.LOCKS`, as dictionaries."""
        rows = [dict(zip(row[::2], row[1::2], strict=True)) for row in self.ask("HOLDFAST.LOCKS")]
        return [row for row in rows if row[b"user"] == user.encode()]


@dataclass
class Framework:
    name: str
    sources: str  # The ecosystem's directory in apps.
    installed: str
    cookie: str
    traits: list


class App:
    """One running instance of a framework's app."""

    def __init__(self, lab, framework, gates, settings):
        self.port = lab.processes.free_port()
        self.log_path = lab.path(f"{framework.name}-{self.port}.log")
        variables = {f"APP_{name.upper()}": str(value) for name, value in settings.items()}
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(
                [os.path.join(framework.sources, "start"), framework.installed, framework.name],
                env={**os.environ, "APP_PORT": str(self.port), "APP_GATES": gates, **variables},
                cwd=framework.installed, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def wait_until_ready(self):
        topology.wait_until("the app", self._is_ready, 120.0)

    def _is_ready(self):
        if self.process.poll() is not None:
            raise Failure(f"the app exited with status {self.process.returncode}")
        return self._status() == 200

    def has_exited_or_responds(self) -> bool:
        return self.process.poll() is not None or bool(self._status())

    def _status(self) -> int:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, 30)) as connection:
            connection.request("GET", "/ready")
            return connection.getresponse().status

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def stop(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Site:
    """What a scenario works with: one framework, on the daemon or on the in-memory backend."""

    def __init__(self, lab, framework, url, tries):
        self.lab, self.framework, self.url, self.tries = lab, framework, url, tries
        self.cookie, self.traits = framework.cookie, framework.traits
        self.gates = lab.path(f"gates-{framework.name}-{secrets.token_hex(4)}")
        os.mkdir(self.gates)
        self.recorder = Relay(f"{self.gates}.sock", lab.socket)
        self.apps = {}
        self.used = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for app in self.apps.values():
            app.stop()

    def app(self, **settings):
        """Returns the app with these settings, and starts it on first use."""
        settings = {"url": self.url, **settings}
        key = tuple(sorted(settings.items()))
        is_new = key not in self.apps
        if is_new:
            self.apps[key] = App(self.lab, self.framework, self.gates, settings)
        app = self.apps[key]
        if app not in self.used:
            self.used.append(app)
        if is_new:
            app.wait_until_ready()
        return app

    def launch(self, **settings: object) -> App:
        """Starts an app that may never become ready. The caller kills it."""
        app = App(self.lab, self.framework, self.gates, {"url": self.url, **settings})
        self.used.append(app)
        return app

    def kill(self, app):
        app.stop()
        self.apps = {key: each for key, each in self.apps.items() if each is not app}

    @staticmethod
    def new_user():
        return "u" + secrets.token_hex(6)

    def browser(self, app=None, **options):
        return Browser(app or self.app(), **options)

    def logged_in(self, user, app=None, **options):
        browser = self.browser(app, **options)
        browser.do(["login", user])
        return browser

    @contextlib.contextmanager
    def paused(self, browser, before, after=(), step="gate"):
        """Holds a request between two lists of steps while the block runs. Yields the future of its response."""
        name = secrets.token_hex(6)
        path = os.path.join(self.gates, name)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(browser.request, *before, [step, name], *after, timeout=90)
            try:
                topology.wait_until("the gate", lambda: os.path.exists(path + ".reached") or future.done(), 30.0)
                if future.done():
                    raise Failure(f"the request ended before its gate: {future.result()}")
                yield future
            finally:
                open(path + ".open", "w", encoding="ascii").close()


def concurrently(*calls):
    with ThreadPoolExecutor(len(calls)) as pool:
        return [future.result() for future in [pool.submit(call) for call in calls]]

# SPDX-License-Identifier: Apache-2.0
"""Installs and runs the apps in ../apps, whose README describes their routes and their protocol."""
import abc
import contextlib
import json
import os
import re
import select
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Literal, NamedTuple

import children
import cpu
from process_lab import ProcessLab, poll

from . import HERE, PROJECT, carts, fastcgi

APPS = HERE.parent / "apps"
INSTALLED = PROJECT / ".build-drivers"
LANES_MAX = 32
TIMEOUT_SECONDS = 120

Store = Literal["holdfast", "stock"]
SwiftBuild = Literal["debug", "release"]
# A route, its argument and a Cookie header.
Request = tuple[str, str, str]
# A body, followed by the Set-Cookie values.
Response = list[str]


class Driver(NamedTuple):
    title: str
    stock_store: str


DRIVERS = {"php": Driver("Plain PHP", "phpredis, locking"), "laravel": Driver("Laravel", "`redis` driver"),
           "symfony": Driver("Symfony", "`RedisSessionHandler`"), "django": Driver("Django", "`RedisCache`"),
           "flask": Driver("Flask", "Flask-Session"), "starlette": Driver("Starlette", "starsessions"),
           "express": Driver("Express", "node-redis"), "rack": Driver("Rack", "redis-rack"),
           "rails": Driver("Rails", "redis-actionpack"), "swift": Driver("Swift", "`GET`, `SETEX`")}


def install(drivers: Iterable[str], swift_build: SwiftBuild) -> None:
    if status := children.run_on_terminal([str(APPS / "install"), swift_build, *drivers]):
        raise RuntimeError(f"{APPS / 'install'} exited with status {status}")


class App(abc.ABC):
    def __init__(self, command: list[str | Path], environment: dict[str, str]) -> None:
        self._log = Path(environment["APP_DIRECTORY"], "app.log")
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
        with self._log.open("a") as log:
            self._process = subprocess.Popen(command, env=inherited | environment, cwd=self._log.parent, text=True,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    @abc.abstractmethod
    def respond(self, lanes: list[list[Request]]) -> list[list[Response]]:
        """Runs the lanes concurrently, and the requests of each lane in order."""

    def cpu_seconds(self) -> float:
        return cpu.process_seconds(self._process)

    def failure(self, problem: str) -> RuntimeError:
        return RuntimeError(f"{self._log.parent.name}: {problem}\n{self._log.read_text()[-3000:]}")

    def stop(self) -> None:
        # After SIGKILL, PHP-FPM would leave its workers behind.
        self._process.terminate()
        self._process.communicate(timeout=TIMEOUT_SECONDS)


class InProcessApp(App):
    def respond(self, lanes: list[list[Request]]) -> list[list[Response]]:
        print(json.dumps(lanes), file=self._process.stdin, flush=True)
        has_output = select.select([self._process.stdout], [], [], TIMEOUT_SECONDS)[0]
        if not (has_output and (line := self._process.stdout.readline())):
            raise self.failure("the app did not respond")
        return json.loads(line)


class FpmApp(App):
    """A single lane has its own worker, which keeps its caches warm as the other apps' single process does."""

    def __init__(self, script: Path, environment: dict[str, str]) -> None:
        self._script, self._directory = script, Path(environment["APP_DIRECTORY"])
        self._threads = ThreadPoolExecutor(LANES_MAX)
        configuration = self._directory / "fpm.conf"
        configuration.write_text(f"[global]\nerror_log = {self._directory}/app.log\n" + "".join(
            f"[{size}]\nlisten = {self._directory}/{size}.sock\npm = static\npm.max_children = {size}\n"
            "clear_env = no\ncatch_workers_output = yes\n" for size in (1, LANES_MAX)))
        # The unpacked PHP-FPM has no configuration that loads the extensions.
        extensions = subprocess.check_output(["php", "-r", "echo PHP_CONFIG_FILE_SCAN_DIR;"], text=True)
        settings = ["opcache.file_update_protection=0", "session.use_strict_mode=1", "display_errors=0", "log_errors=1",
                    "redis.pconnect.echo_check_liveness=0"]
        super().__init__([max(INSTALLED.glob("web/usr/sbin/php-fpm*")), "--nodaemonize", "--allow-to-run-as-root",
                          "--fpm-config", configuration, *(f"-d{setting}" for setting in settings)],
                         environment | {"PHP_INI_SCAN_DIR": extensions})
        poll("PHP-FPM's start", lambda: "ready to handle connections" in self._log.read_text(), 0.05)
        pids = subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(self._process.pid)])
        self._workers = [SimpleNamespace(pid=int(pid)) for pid in pids.split()]

    def cpu_seconds(self) -> float:
        return cpu.process_seconds(*self._workers)

    def respond(self, lanes: list[list[Request]]) -> list[list[Response]]:
        pool = f"{self._directory}/{1 if len(lanes) == 1 else LANES_MAX}.sock"
        return list(self._threads.map(lambda lane: [self._get(pool, *request) for request in lane], lanes))

    def _get(self, pool: str, route: str, argument: str, cookie: str) -> Response:
        head, _, body = fastcgi.request(pool, {
            "SCRIPT_FILENAME": str(self._script), "REQUEST_METHOD": "GET", "REQUEST_URI": f"/{route}?{argument}",
            "QUERY_STRING": argument, "HTTP_COOKIE": cookie, "HTTP_HOST": "localhost", "HTTP_USER_AGENT": "Benchmark",
            "REMOTE_ADDR": "192.0.2.1"}, TIMEOUT_SECONDS).partition("\r\n\r\n")
        return [body, *re.findall(r"(?im)^set-cookie: ([^\r]*)", head)]


def _start(driver: str, environment: dict[str, str], swift_build: SwiftBuild) -> App:
    match driver:
        case "php" | "laravel" | "symfony":
            return FpmApp(APPS / f"php/{driver}.php", environment)
        case "django" | "flask" | "starlette":
            return InProcessApp([INSTALLED / "venv-benchmarks/bin/python", APPS / "python_app.py", driver], {
                **environment, "PYTHONPATH": str(PROJECT / "Sources/Drivers/python"), "PYTHONDONTWRITEBYTECODE": "",
                "PYTHONPYCACHEPREFIX": str(INSTALLED / "bytecode")})
        case "express":
            # The first directory has the stand-in for express-session.
            modules = f"{PROJECT}/Tests/Integration/Conformance/apps/node:/usr/share/nodejs"
            return InProcessApp(["node", APPS / "express_app.js"],
                                {**environment, "NODE_PATH": modules, "NODE_ENV": "production"})
        case "rack" | "rails":
            stock = INSTALLED / "ruby-legacy/usr"
            libraries = [PROJECT / "Sources/Drivers/ruby/lib", stock / "lib/ruby/vendor_ruby",
                         *stock.glob("share/rubygems-integration/all/gems/*/lib")]
            return InProcessApp(["ruby", *(f"-I{path}" for path in libraries), APPS / "ruby_app.rb", driver],
                                {**environment, "RAILS_ENV": "production"})
        case _:
            return InProcessApp([INSTALLED / "swift" / swift_build / "BenchmarkApp"], environment)


@contextlib.contextmanager
def running(lab: ProcessLab, driver: str, addresses: dict[Store, str],
            swift_build: SwiftBuild = "release") -> Iterator[dict[Store, App]]:
    """Runs the driver's app once for each store, on the calling thread's host."""
    with contextlib.ExitStack() as stack:
        apps, path = {}, lab.write("carts.json", carts.as_json())
        for store, address in addresses.items():
            directory = tempfile.mkdtemp(prefix=f"{driver}-{store}-", dir=lab.folder)
            environment = {"APP_STORE": store, "APP_ADDRESS": address, "APP_DIRECTORY": directory, "APP_CARTS": path}
            apps[store] = _start(driver, environment, swift_build)
            stack.callback(apps[store].stop)
        yield apps

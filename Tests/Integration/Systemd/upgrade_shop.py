# SPDX-License-Identifier: Apache-2.0
"""A web app of two processes, and its visitors. It starts without a namespace, on the installed package's driver."""
import itertools
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import browser
from topology import HOST, Topology, wait_until

HERE = Path(__file__).resolve().parent
DRIVERS = Path("/usr/share/doc/holdfast/Sources/Drivers")
VISITORS = 3


@dataclass(frozen=True)
class Framework:
    driver: str
    command: tuple[str, ...]
    # What the changelog's step 8 adds.
    new_settings: dict[str, object]
    # Without a lock, a driver of 1.3 overwrites parallel changes.
    locks: bool


FRAMEWORKS = {
    "Flask": Framework("python", ("/usr/bin/python3", str(HERE / "upgrade_shop_flask.py"), "{address}"),
                       {"invalidate_remember_tokens": False}, locks=False),
    "PHP": Framework("php", ("php", "-q", "-S", "{address}", str(HERE / "upgrade_shop.php")),
                     {"user_key": "user_id"}, locks=True),
}


@dataclass(frozen=True)
class Process:
    port: int
    child: subprocess.Popen[bytes]


class Shop:
    """A request's steps are items to add to the cart. The response has the session's user and cart."""

    def __init__(self, servers: Topology, framework: str) -> None:
        self._servers, self._name, self._framework = servers, framework, FRAMEWORKS[framework]
        self._directory = Path(tempfile.mkdtemp())
        self._directory.chmod(0o755)
        self._started: list[Process] = []
        self._serving = [self._start({}), self._start({})]

    def __enter__(self) -> "Shop":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._started:
            os.killpg(process.child.pid, signal.SIGKILL)
            process.child.wait()
        shutil.rmtree(self._directory)

    def deploy(self, index: int, namespace: str) -> None:
        """Replaces a process as a load balancer would: the old one gets no new request, but finishes its own."""
        self._serving[index] = self._start({"namespace": namespace, **self._framework.new_settings})

    def log(self) -> str:
        return self._servers.log_of(self._name)

    def visitors(self) -> list[Callable[[object], Iterator[None]]]:
        """Returns the apps for a `Load`."""
        return [lambda _, user=f"visitor{number}": self._visit(user) for number in range(VISITORS)]

    def _start(self, settings: dict[str, object]) -> Process:
        port = self._servers.free_port()
        # An app has its own copy of the driver, which the package's upgrade does not change.
        driver = shutil.copytree(DRIVERS / self._framework.driver, self._directory / str(port))
        command = [part.format(address=f"{HOST}:{port}") for part in self._framework.command]
        environment = {**os.environ, "PYTHONPATH": str(driver), "SHOP_DRIVER": str(driver),
                       "SHOP_SETTINGS": json.dumps(settings), "PHP_CLI_SERVER_WORKERS": "4"}
        child = self._servers.run(self._name, command[0], command, env=environment, user="www-data",
                                  group="holdfast-clients", start_new_session=True)
        self._started.append(process := Process(port, child))
        wait_until(f"the {self._name} app", lambda: socket.create_connection((HOST, port)), 60).close()
        return process

    def _visit(self, user: str) -> Iterator[None]:
        """Logs in once. Each round adds one item through each process, in parallel if the app locks."""
        visitor = browser.Browser(self._serving[0], route=f"/login/{user}")
        visitor.do()
        visitor.route = "/cart"

        def request(index: int, *items: int) -> list[int]:
            tab = visitor.copy(self._serving[index])
            response = tab.do(*items)
            assert response["user"] == user, f"{user} was logged out"
            visitor.cookies = tab.cookies
            return response["cart"]

        with ThreadPoolExecutor(2 if self._framework.locks else 1) as tabs:
            for count in itertools.count(2, 2):
                list(tabs.map(request, (0, 1), (count - 2, count - 1)))
                browser.expect(sorted(request(count // 2 % 2)), list(range(count)), "the cart")
                yield

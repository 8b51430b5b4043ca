# SPDX-License-Identifier: Apache-2.0
"""A Redis node or a sentinel, configured by an example file in config/."""
import contextlib
import signal
import threading
from collections.abc import Iterator
from typing import Any

import deployment
import resp
import topology
from process_lab import Address, poll

STOP_SECONDS = 30
NODE_EXAMPLE = "redis.conf.example"
CREDENTIALS = ("user ", "masteruser ", "masterauth ", "requirepass ", "sentinel auth-", "sentinel sentinel-")


class Server(deployment.Server):
    """Starts with all of the example's ACL users enabled, and with an unrestricted one for the lab."""

    def __init__(self, example: str, name: str, address: Address, folder: str) -> None:
        super().__init__(example, *address)
        self.name = name
        # The lab's own commands use this socket, so that no network fault affects them.
        self.socket = f"{folder}/{name}.sock"
        self.set("unixsocket", self.socket)

    @property
    def is_running(self) -> bool:
        return self.process.poll() is None

    def connect(self) -> resp.Connection:
        connection = resp.Connection(self.socket, timeout=30.0)
        connection.call("AUTH", "operator", deployment.PASSWORD)
        return connection

    def ask(self, *command: object) -> Any:
        with self.connect() as connection:
            return connection.call(*command)

    def configure(self, settings: dict[str, object]) -> None:
        """Changes a running node's settings, also for its next start."""
        self.ask("CONFIG", "SET", *(part for setting in settings.items() for part in setting))
        self.ask("CONFIG", "REWRITE")

    def wait_for_info(self, *lines: str) -> None:
        poll(f"{', '.join(lines)} on {self.name}", lambda: set(lines) <= set(self.ask("INFO").decode().split()), 0.05)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(STOP_SECONDS)

    @contextlib.contextmanager
    def throttled(self, running: float = 0.04, stopped: float = 0.16) -> Iterator[None]:
        """Alternately runs and stops the process for these seconds, as a CPU quota does."""
        ended = threading.Event()

        def cycle() -> None:
            while not ended.wait(running):
                self.process.send_signal(signal.SIGSTOP)
                ended.wait(stopped)
                self.process.send_signal(signal.SIGCONT)

        thread = threading.Thread(target=cycle, daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()

    def follows(self, master: "Server") -> bool:
        return self.ask("ROLE")[:4] == [b"slave", master.host.encode(), master.port, b"connected"]

    def grant(self, rules: str) -> None:
        """Adds rules to the ACL user `holdfast`."""
        self.lines = [f"{line} {rules}" if line.startswith("user holdfast ") else line for line in self.lines]

    def add_node_users(self) -> None:
        """The cluster's example file refers to the users in the other one."""
        self.remove_users()
        self.lines += [line for line in deployment.Server(NODE_EXAMPLE, self.host, self.port).lines
                       if line.startswith(CREDENTIALS) and line not in self.lines]

    def remove_users(self) -> None:
        self.lines = [line for line in self.lines if not line.startswith(CREDENTIALS)]
        self.set(*deployment.OPERATOR)

    def require_tls(self, tls: topology.TLS) -> None:
        self.listens = "tls-port"
        self.lines += ["tls-replication yes", "tls-cluster yes", f"tls-cert-file {tls.certificate}",
                       f"tls-key-file {tls.key}", f"tls-ca-cert-file {tls.certificate}"]

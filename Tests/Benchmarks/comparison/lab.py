# SPDX-License-Identifier: Apache-2.0
"""The tests' topology, started from configuration files, with any number of proxies in front of it."""
import contextlib
import re
import subprocess
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self, TypeVar

import resp
import topology
from topology import HOST, MASTER_NAME

from . import children
from .server_files import ServerFiles

Process = subprocess.Popen[bytes]
T = TypeVar("T")
# Enough for a failed election, which Sentinel repeats after twice failover-timeout.
WAIT_SECONDS = 90.0


@dataclass(frozen=True)
class Proxy:
    socket: str
    process: Process


def poll(what: str, condition: Callable[[], T | None], interval: float = 0.2) -> T:
    """Like topology.wait_until, but rarely enough not to disturb a measurement."""
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, resp.ErrorReply):
            if value := condition():
                return value
        time.sleep(interval)
    raise RuntimeError(f"not within {WAIT_SECONDS:g} s: {what}")


def ask(port: int, *command: object) -> Any:
    return topology.ask((HOST, port), *command)


def info(port: int, section: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in ask(port, "INFO", section).decode().splitlines() if ":" in line)


def keys_on(port: int) -> set[str]:
    return {key.decode() for key in ask(port, "KEYS", "*")}


class Lab(topology.Topology):
    # Keys that begin with this are stored on the master that a fault affects.
    key_prefix = ""

    def __init__(self, files: ServerFiles) -> None:
        super().__init__()
        children.exit_on_signals()
        self.files = files

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def master_ports(self) -> list[int]:
        return [self.master_port]

    def stop(self) -> None:
        # A graceful shutdown would wait for replicas and for a frozen master.
        for process in self.processes:
            process.kill()
        super().stop()

    def write(self, name: str, text: str) -> str:
        path = Path(self.folder, name)
        path.touch(0o600)
        path.write_text(text)
        return str(path)

    def _configuration(self, name: str, port: int, text: str) -> str:
        directory = Path(self.folder, name)
        directory.mkdir(exist_ok=True)
        return self.write(f"{name}.conf", f"{text}\nbind {HOST}\nport {port}\ndir {directory}\n")

    def _redis(self, name: str, options: Iterable[str] = ()) -> tuple[Process, int]:
        return self._on_free_port(
            name, lambda port: ["redis-server", self._configuration(name, port, self.files.redis), *options],
            self.ports)

    def _sentinel(self, name: str, quorum: int = 2) -> None:
        text = f"sentinel monitor {MASTER_NAME} {HOST} {self.master_port} {quorum}\n{self.files.sentinel}"
        _, port = self._on_free_port(
            name, lambda port: ["redis-sentinel", self._configuration(name, port, text), "--sentinel"], {})
        self.sentinels.append(port)

    def start_single(self) -> None:
        """Starts a master and one sentinel, for measurements that replicas would disturb."""
        self.master_process, self.master_port = self._redis("master")
        self._sentinel("sentinel1", quorum=1)

    def restart_node(self, port: int) -> None:
        command = [*self.ports[port].args[:2], "--replicaof", HOST, str(self.master_port)]
        self.ports[port] = self.run(f"redis{port}", topology.server_program(), command)

    def start_proxy(self, name: str, command: list[str]) -> Proxy:
        """Starts a program that listens on `socket_of(name)`, and waits until it answers."""
        proxy = Proxy(self.socket_of(name), self.run(name, command[0], command))

        def is_ready_or_gone() -> bool:
            return proxy.process.poll() is not None or topology.ask(proxy.socket, "SETEX", "ready", 60, 1) == b"OK"

        poll(f"a write through {name}", is_ready_or_gone, 0.02)
        if proxy.process.returncode is not None:
            raise RuntimeError(f"{name} did not start:\n{self.log_of(name)}")
        return proxy

    def socket_of(self, name: str) -> str:
        return f"{self.folder}/{name}.sock"

    def start_holdfastd(self, name: str = "holdfastd", settings: Iterable[str] = ()) -> Proxy:
        settings = list(settings)
        for section, password in self.files.passwords.items():
            settings += [f"{section}.username=holdfast",
                         f"{section}.passwordFile={self.write(f'{name}.{section}-password', password)}"]
        # An empty file keeps out the configuration of a Holdfast that is installed on this machine.
        return self.start_proxy(name, [
            topology.holdfastd_program(), "--config", self.write(f"{name}.yaml", ""), "--listen", self.socket_of(name),
            *self.backend_options(), *(word for setting in settings for word in ("--set", setting))])

    def sentinel_logs(self) -> str:
        return "".join(path.read_text() for path in sorted(Path(self.folder).glob("sentinel*.log")))

    def promotions(self) -> list[int]:
        """The port of the promoted node, for every failover so far, in no particular order."""
        return [int(port) for port in re.findall(r"\+promoted-slave slave \S+:(\d+)", self.sentinel_logs())]

    def settled_master(self) -> int | None:
        """The master's port, if all sentinels name it and every other running node replicates from it."""
        views = [ask(port, "SENTINEL", "MASTER", MASTER_NAME) for port in self.sentinels]
        named = {(view[view.index(b"port") + 1], view[view.index(b"flags") + 1]) for view in views}
        port, flags = named.pop()
        if named or flags != b"master":
            return None
        master = int(port)
        roles = {port: ask(port, "ROLE") for port, process in self.ports.items() if process.poll() is None}
        if roles.pop(master, [None])[0] != b"master":
            return None
        following = [b"slave", HOST.encode(), master, b"connected"]
        return master if all(role[:4] == following for role in roles.values()) else None

    def is_ready_for_failover(self) -> bool:
        """Whether both replicas receive writes, and every sentinel could promote either of them."""
        if not all(self._knows(port) for port in self.sentinels):
            return False
        with resp.Connection((HOST, self.master_port)) as master:
            return master.pipeline([("SETEX", "ready", 60, 1), ("WAIT", 2, 100)]) == [b"OK", 2]

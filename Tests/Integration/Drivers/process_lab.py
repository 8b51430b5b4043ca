# SPDX-License-Identifier: Apache-2.0
"""The base of the labs that start servers from configuration files, with any number of proxies in front of them."""
import contextlib
import subprocess
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Self, TypeVar

import children
import resp
import topology

Address = tuple[str, int]
Process = subprocess.Popen[bytes]
T = TypeVar("T")
# Enough for a failed election, which Sentinel repeats after twice failover-timeout.
WAIT_SECONDS = 90.0


@dataclass(frozen=True)
class Proxy:
    socket: str
    process: Process


def poll(what: str, condition: Callable[[], T | None], interval: float = 0.2, seconds: float = WAIT_SECONDS) -> T:
    """Like topology.wait_until, but rarely enough not to disturb a measurement."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, resp.ErrorReply):
            if value := condition():
                return value
        time.sleep(interval)
    raise RuntimeError(f"not within {seconds:g} s: {what}")


class ProcessLab(topology.Topology):
    # Keys that begin with this are stored on the master that a fault affects.
    key_prefix = ""

    def __init__(self, passwords: dict[str, str]) -> None:
        """`passwords` has the password of the ACL user `holdfast`, by section of holdfastd.yaml."""
        super().__init__()
        children.exit_on_signals()
        self.passwords = passwords

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def node_addresses(self) -> list[Address]:
        return [(topology.HOST, port) for port in self.ports]

    @property
    def sentinel_addresses(self) -> list[Address]:
        return [(topology.HOST, port) for port in self.sentinels]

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

    def socket_of(self, name: str) -> str:
        return f"{self.folder}/{name}.sock"

    def start_proxy(self, name: str, command: list[str]) -> Proxy:
        """Starts a program that listens on `socket_of(name)`, and waits until it answers."""
        proxy = Proxy(self.socket_of(name), self.run(name, command[0], command))

        def is_ready_or_gone() -> bool:
            return proxy.process.poll() is not None or topology.ask(proxy.socket, "SETEX", "ready", 60, 1) == b"OK"

        poll(f"a write through {name}", is_ready_or_gone, 0.02)
        if proxy.process.returncode is not None:
            raise RuntimeError(f"{name} did not start:\n{self.log_of(name)}")
        return proxy

    def start_holdfastd(self, name: str = "holdfastd", settings: Iterable[str] = ()) -> Proxy:
        settings = list(settings)
        for section, password in self.passwords.items():
            settings += [f"{section}.username=holdfast",
                         f"{section}.passwordFile={self.write(f'{name}.{section}-password', password)}"]
        options = self.backend_options()
        if "--config" not in options:
            # An empty file keeps out the configuration of a Holdfast that is installed on this machine.
            options = ["--config", self.write(f"{name}.yaml", ""), *options]
        return self.start_proxy(name, [
            topology.holdfastd_program(), "--listen", self.socket_of(name), *options,
            *(word for setting in settings for word in ("--set", setting))])

    def sentinel_logs(self) -> str:
        return "".join(path.read_text() for path in sorted(Path(self.folder).glob("sentinel*.log")))

# SPDX-License-Identifier: Apache-2.0
"""The tests' topology, started from configuration files, with any number of proxies in front of it."""
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import recommended
import resp
import topology
from process_lab import Process, ProcessLab, Proxy
from topology import HOST, MASTER_NAME

from .server_files import ServerFiles


def ask(port: int, *command: object) -> Any:
    return topology.ask((HOST, port), *command)


def info(port: int, section: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in ask(port, "INFO", section).decode().splitlines() if ":" in line)


def keys_on(port: int) -> set[str]:
    return {key.decode() for key in ask(port, "KEYS", "*")}


class Lab(ProcessLab):
    def __init__(self, files: ServerFiles) -> None:
        super().__init__(files.passwords)
        self.files = files

    @property
    def master_ports(self) -> list[int]:
        return [self.master_port]

    def start_recommended(self, name: str = "holdfastd", init_options: Iterable[str] = ()) -> Proxy:
        """Starts a daemon with what `holdfast init` writes with these options."""
        seeds = self.sentinel_addresses or self.node_addresses
        return self.start_holdfastd(name, recommended.settings(topology.holdfastd_program(), seeds, init_options))

    def _configuration(self, name: str, port: int, text: str) -> str:
        directory = Path(self.folder, name)
        directory.mkdir(exist_ok=True)
        return self.write(f"{name}.conf", f"{text}\nbind {HOST}\nport {port}\ndir {directory}\n")

    def _redis(self, name: str, options: Iterable[str] = ()) -> tuple[Process, int]:
        return self._on_free_port(
            name, lambda port: ["redis-server", self._configuration(name, port, self.files.redis), *options],
            self.ports)

    def sentinel_settings(self) -> str:
        return self.files.sentinel

    def start_single(self) -> None:
        """Starts a master and one sentinel, for measurements that replicas would disturb."""
        self.master_process, self.master_port = self._redis("master")
        self._sentinel("sentinel1", quorum=1)

    def restart_node(self, port: int) -> None:
        command = [*self.ports[port].args[:2], "--replicaof", HOST, str(self.master_port)]
        self.ports[port] = self.run(f"redis{port}", topology.server_program(), command)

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

# SPDX-License-Identifier: Apache-2.0
"""Starts the app labs' servers and daemons from the files that `holdfast generate` writes.

Addresses and paths are replaced, so that the three hosts fit on loopback and in the lab's directory. The users,
passwords and settings are kept. The systemd units are not used, so no guard runs.
"""
import contextlib
import functools
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

import topology
from cluster_topology import ClusterTopology, Shard, ask
from topology import HOST

HOSTS = ("127.0.0.2", "127.0.0.3", "127.0.0.4")
ANY_HOST = "|".join(map(re.escape, HOSTS))
BUS_PORT_OFFSET = 10_000


class Files:
    """A generated directory, in which every server has a free port on HOST."""

    def __init__(self, directory: Path, free_port: Callable[[], int], *options: str) -> None:
        self.directory = directory
        # The lab's port for each generated host and port.
        self._ports: dict[tuple[str, int], int] = defaultdict(free_port)
        program = Path(topology.holdfastd_program()).with_name("holdfast")
        subprocess.run([program, "generate", *HOSTS, *options, "--output", directory], stdout=subprocess.DEVNULL,
                       env=topology.without_server_variable(os.environ), timeout=60, check=True)
        for host in (*HOSTS, "app"):
            (directory / host / "var/lib/redis").mkdir(parents=True, exist_ok=True)
            for path in (directory / host).rglob("*"):
                if path.suffix in (".conf", ".yaml"):
                    path.write_text(self._relocated(path.read_text(), host))

    def _relocated(self, text: str, host: str) -> str:
        def address(found: re.Match[str]) -> str:
            other, separator, port, bus_port = found.groups()
            bus = f"@{self._ports[other, int(bus_port)]}" if bus_port else ""
            return f"{HOST}{separator}{self._ports[other, int(port)]}{bus}"

        if own := re.search(r"(?m)^port (\d+)\n", text):
            lines = f"port {self._ports[host, int(own[1])]}\n"
            if "\ncluster-enabled yes\n" in text:
                lines += f"cluster-port {self._ports[host, int(own[1]) + BUS_PORT_OFFSET]}\n"
            text = text[:own.start()] + lines + text[own.end():]
        text = re.sub(ANY_HOST, HOST, re.sub(rf"({ANY_HOST})([: ])(\d{{4,}})(?:@(\d+))?", address, text))
        return re.sub(r"/(etc|var/lib)/(redis|holdfast)\b", lambda path: f"{self.directory / host}{path[0]}", text)

    def of_servers(self, pattern: str) -> list[Path]:
        return sorted(self.directory.glob(f"*/etc/redis/{pattern}"))

    def of_app(self, name: str) -> str:
        return str(self.directory / "app/etc/holdfast" / name)

    def password(self, name: str) -> str:
        return (self.directory / f"{name}.password").read_text().strip()


class Generated(topology.Topology):
    """What both kinds of deployment share. The lab itself logs in with the generated administrators' passwords."""

    generate_options: tuple[str, ...] = ()

    @functools.cached_property
    def files(self) -> Files:
        return Files(Path(self.folder, "deployment"), self.free_port, *self.generate_options)

    def backend_options(self) -> list[str]:
        return ["--config", self.files.of_app("holdfastd.yaml")]

    def recommended_settings(self) -> list[str]:
        """The generated file already has them."""
        return []

    def _start_server(self, name: str, path: Path, login: tuple[str, str],
                      *options: str) -> tuple[subprocess.Popen[bytes], int]:
        text = path.read_text()
        if self.down_after_milliseconds != topology.SERVER_TIMEOUT_MILLISECONDS:
            path.write_text(re.sub(r"(?m)^(sentinel down-after-milliseconds \S+|cluster-node-timeout) \d+$",
                                   rf"\1 {self.down_after_milliseconds}", text))
        port = int(re.findall(r"(?m)^port (\d+)$", text)[0])
        topology.logins[HOST, port] = login
        process = self.run(name, topology.server_program(), ["redis-server", str(path), *options])
        topology.wait_until(name, lambda: process.poll() is not None or ask(port, "PING"))
        if process.returncode is not None:
            raise RuntimeError(f"{name} did not start:\n{self.log_of(name)}")
        return process, port

    @contextlib.contextmanager
    def _starting_nodes(self) -> Iterator[None]:
        """Starts the nodes, lets the block record their roles, and waits for the replicas.

        Only this first synchronization skips the generated delay.
        """
        delays = {}
        for number, path in enumerate(self.files.of_servers("redis*.conf"), 1):
            process, port = self._start_server(f"node{number}", path, ("admin", self.files.password("admin")))
            self.ports[port] = process
            delays[port] = ask(port, "CONFIG", "GET", "repl-diskless-sync-delay")
            ask(port, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
        yield
        self.wait_until_replicated(60.0)
        for port, delay in delays.items():
            ask(port, "CONFIG", "SET", *delay)


class GeneratedSentinel(Generated):
    def start_replicated(self) -> None:
        with self._starting_nodes():
            (self.master_port,) = (port for port in self.ports if ask(port, "ROLE")[0] == b"master")
            self.master_process = self.ports[self.master_port]
        login = "default", self.files.password("sentinel-admin")
        for number, path in enumerate(self.files.of_servers("sentinel.conf"), 1):
            self.sentinels.append(self._start_server(f"sentinel{number}", path, login, "--sentinel")[1])
        self.wait_until_redundant()


class GeneratedCluster(Generated, ClusterTopology):
    generate_options = ("--cluster",)

    def start_replicated(self) -> None:
        with self._starting_nodes():
            self.node_ids = {port: ask(port, "CLUSTER", "MYID").decode() for port in self.ports}
            ports = {node_id: port for port, node_id in self.node_ids.items()}
            rows = [line.split() for line in ask(min(self.ports), "CLUSTER", "NODES").decode().splitlines()]
            for node_id, _, flags, *_, slots in rows:
                if "master" in flags:
                    first, last = map(int, slots.split("-"))
                    replicas = [ports[replica] for replica, _, _, master, *_ in rows if master == node_id]
                    self.shards.append(Shard(ports[node_id], replicas, set(range(first, last + 1))))
            self.shards.sort(key=lambda shard: min(shard.slots))


def deployment(is_cluster: bool = False) -> Generated:
    return GeneratedCluster() if is_cluster else GeneratedSentinel()

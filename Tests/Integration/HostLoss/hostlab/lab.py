# SPDX-License-Identifier: Apache-2.0
"""What the Sentinel and cluster labs share: three server hosts, any number of app hosts, and their network."""
import abc
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import deployment
import recommended
import topology
from process_lab import Address, Process, ProcessLab, Proxy, poll

from . import HERE
from .network import Network
from .server import STOP_SECONDS, Server

SERVER_HOSTS = deployment.HOSTS
MASTER_HOST = SERVER_HOSTS[0]
SPARE_HOST = "10.0.0.4"
SMALL_DISK_BYTES = 16 << 20


@dataclass(frozen=True)
class Setup:
    is_cluster: bool
    # down-after-milliseconds or cluster-node-timeout.
    timeout_milliseconds: int
    # Per master: one or two, each on another host.
    replicas: int = 2
    uses_tls: bool = False
    uses_acls: bool = False
    # Whether the master's host has the sentinel with the lowest ID, which fast failover asks first.
    has_lowest_sentinel_on_master: bool = False
    # Whether the first master has its own file system, of SMALL_DISK_BYTES.
    has_small_disk: bool = False
    seed: int = 0

    @classmethod
    def for_round(cls, number: int, **fields: Any) -> Self:
        """In a benchmark, as in production, one lost master in three takes the lowest sentinel with it."""
        return cls(seed=number, has_lowest_sentinel_on_master=number % 3 == 2, **fields)


class HostLab(ProcessLab, abc.ABC):
    """The process must have been started with `network.launcher`. Faults aim at the first master, on MASTER_HOST."""

    # The sections of holdfastd.yaml that configure connections to the servers.
    sections: tuple[str, ...]
    # The options of `holdfast switchover` that select the first shard.
    switchover_options: tuple[str, ...] = ()

    def __init__(self, setup: Setup) -> None:
        self.network = Network()
        super().__init__(dict.fromkeys(self.sections, deployment.PASSWORD) if setup.uses_acls else {})
        self.setup = setup
        self.tls = topology.TLS(None, self.folder, hosts=SERVER_HOSTS) if setup.uses_tls else None
        # The nodes of each shard, beginning with its original master.
        self.shards: list[list[Server]] = []
        self.app_hosts: list[str] = []
        self.lost_hosts: set[str] = set()
        for host in SERVER_HOSTS:
            self.network.add_host(host)

    @abc.abstractmethod
    def start_replicated(self) -> None:
        """Starts the servers, and waits until a failover could promote any replica."""

    @abc.abstractmethod
    def wait_until_ready(self) -> None:
        """Waits until every server knows the current role of every node."""

    @property
    @abc.abstractmethod
    def seeds(self) -> list[Server]:
        """The servers that a daemon is configured with."""

    @abc.abstractmethod
    def set_timeouts(self, milliseconds: int) -> None:
        """Sets every timeout after which the servers replace a master themselves."""

    @abc.abstractmethod
    def fail_over(self) -> None:
        """Replaces the first master with the servers' own command. Returns when its host knows the new master."""

    @abc.abstractmethod
    def _join(self, settings: dict[str, object]) -> Server:
        """Starts a replica of the first master on SPARE_HOST."""

    @abc.abstractmethod
    def failover_attempts(self) -> int:
        """How many failovers the servers have started, whatever their outcome."""

    @abc.abstractmethod
    def promotions(self) -> list[Server]:
        """The promoted node of every failover so far, in no particular order."""

    @abc.abstractmethod
    def named_masters(self, shard: int) -> set[Address]:
        """The shard's master, according to each available sentinel or cluster node."""

    @property
    def nodes(self) -> list[Server]:
        return [node for shard in self.shards for node in shard]

    def servers_on(self, *hosts: str) -> list[Server]:
        return [server for server in (*self.sentinels, *self.nodes) if server.host in hosts]

    @property
    def first_master(self) -> Server:
        return self.shards[0][0]

    @property
    def node_addresses(self) -> list[Address]:
        return self._client_order(self.nodes)

    @staticmethod
    def _client_order(servers: list[Server]) -> list[Address]:
        """MASTER_HOST comes last, so that a client that tries the addresses in order does not wait for it."""
        return sorted(((server.host, server.port) for server in servers), reverse=True)

    def available(self, servers: list[Server]) -> list[Server]:
        return [server for server in servers if server.is_running and server.host not in self.lost_hosts]

    def settled_master(self, shard: int = 0) -> Server | None:
        """The shard's master, if all available servers name it and the shard's other available nodes follow it."""
        nodes, named = self.available(self.shards[shard]), self.named_masters(shard)
        master = next((node for node in nodes if named == {(node.host, node.port)}), None)
        if master is None or master.ask("ROLE")[0] != b"master":
            return None
        return master if all(node.follows(master) for node in nodes if node is not master) else None

    def settled_masters(self) -> list[Server]:
        return [poll("a master that all other nodes follow", lambda shard=shard: self.settled_master(shard))
                for shard in range(len(self.shards))]

    def stored_keys(self) -> set[str]:
        return {key.decode() for master in self.settled_masters() for key in master.ask("KEYS", "*")}

    def login_options(self) -> list[str]:
        """What `holdfast init` needs to connect to the servers."""
        options = [part for section, password in self.passwords.items() for part in (
            f"--{section}-username", "holdfast", f"--{section}-password-file", self.write("password", password))]
        if self.tls:
            options += ["--tls-ca-file", self.tls.certificate, "--tls-cert-file", self.tls.certificate,
                        "--tls-key-file", self.tls.key]
        return options

    def recommended_settings(self, options: Iterable[str] = ()) -> list[str]:
        """What `holdfast init` writes with these options. Call it before any fault."""
        return recommended.settings(topology.holdfastd_program(), [(seed.host, seed.port) for seed in self.seeds],
                                    [*self.login_options(), *options])

    def add_app_host(self) -> str:
        self.app_hosts.append(f"10.0.1.{len(self.app_hosts) + 1}")
        self.network.add_host(self.app_hosts[-1])
        return self.app_hosts[-1]

    def start_holdfastd(self, name: str = "holdfastd", settings: Iterable[str] = ()) -> Proxy:
        """The daemon runs on the calling thread's host, with only the given features."""
        if self.tls:
            options = {"enabled": "true", "caFile": self.tls.certificate, "certificateFile": self.tls.certificate,
                       "keyFile": self.tls.key}
            settings = [*settings, *(f"{section}.tls.{key}={value}"
                                     for section in self.sections for key, value in options.items())]
        return super().start_holdfastd(name, settings)

    def isolate(self, *hosts: str, others: list[str] | None = None) -> None:
        """Cuts these hosts off from `others`, by default all, until `heal`. Their processes keep running."""
        self.network.cut(list(hosts), others)
        self.lost_hosts.update(hosts)

    def heal(self) -> None:
        self.network.heal()
        self.lost_hosts.clear()

    def start_switchover(self, *options: str) -> Process:
        """Runs `holdfast switchover` on the first app host, by default for the first shard."""
        tool = str(Path(topology.holdfastd_program()).with_name("holdfast"))
        with self.network.inside(self.app_hosts[0]):
            return self.run("switchover", tool, [tool, "switchover", "--yes", "--socket", self.socket_of("app1"),
                                                 *(options or self.switchover_options)])

    def add_replica(self, settings: dict[str, object]) -> Server:
        """Adds a node on a new host to the first shard, without waiting for its sync."""
        self.network.add_host(SPARE_HOST)
        self.shards[0].append(self._join(settings))
        return self.shards[0][-1]

    def restore_sync_delay(self) -> None:
        """Gives the nodes the example's repl-diskless-sync-delay, if the lab has shortened it to start sooner."""

    def set_sentinel_polling(self, info_milliseconds: int = 10_000, hello_milliseconds: int = 2000) -> None:
        """The defaults are Sentinel's own."""
        for sentinel in self.available(self.sentinels):
            sentinel.ask("SENTINEL", "DEBUG", "info-period", info_milliseconds, "publish-period", hello_milliseconds)

    def conf_of(self, server: Server) -> str:
        return f"{self.folder}/{server.name}.conf"

    def directory_of(self, server: Server) -> Path:
        return Path(self.folder, server.name)

    def install(self, server: Server) -> None:
        """Writes a new server's configuration, without starting it."""
        self.directory_of(server).mkdir()
        if self.setup.has_small_disk and server is self.first_master:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK_BYTES}", "disk",
                            self.directory_of(server)], check=True)
        server.set("dir", self.directory_of(server))
        self.write(f"{server.name}.conf", "\n".join([*server.lines, ""]))

    def launch(self, server: Server, program: str | None = None) -> None:
        """Starts an installed server, and waits until it answers. It may still be loading its data."""
        options = ["--sentinel"] if server in self.sentinels else []
        with self.network.inside(server.host):
            server.process = self.run(server.name, program or topology.server_program(),
                                      ["redis-server", self.conf_of(server), *options])
        poll(f"a reply from {server.name}", lambda: not server.is_running or server.ask("INFO", "server"), 0.02)
        if not server.is_running:
            raise RuntimeError(f"{server.name} did not start:\n{self.log_of(server.name)}")

    def shut_down(self, *servers: Server) -> None:
        """Stops these servers at the same time, as systemd does."""
        for server in servers:
            server.process.terminate()
        for server in servers:
            if status := server.process.wait(STOP_SECONDS):
                raise RuntimeError(f"{server.name} exited with status {status}:\n{self.log_of(server.name)}")

    def stop(self) -> None:
        if self.shards and self.directory_of(self.first_master).is_mount():
            subprocess.run(["umount", "--lazy", self.directory_of(self.first_master)], check=False)
        super().stop()

    def delay_packets(self, seconds: float, jitter: float) -> None:
        """Delays every packet between hosts, in each direction."""
        device = self.network.divert()
        arguments = [str(each) for each in (HERE / "forwarder.py", device, seconds, jitter, self.setup.seed)]
        self.run("forwarder", sys.executable, [sys.executable, "-I", *arguments], pass_fds=[device])
        os.close(device)

    def save_logs(self, directory: Path) -> None:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        for log in Path(self.folder).glob("*.log"):
            shutil.copy(log, directory)

    def _new_node(self, example: str, host: str, port: int) -> Server:
        node = Server(example, f"node-{host}-{port}", (host, port), self.folder)
        node.set("enable-debug-command", "local")
        if self.setup.replicas == 1:
            # As the example advises.
            node.set("min-replicas-to-write", 0)
        return node

    def _start_server(self, server: Server) -> None:
        if not self.setup.uses_acls:
            server.remove_users()
        if self.tls:
            server.require_tls(self.tls)
        server.set("port", 0)
        server.set(server.listens, server.port)
        self.install(server)
        self.launch(server)

    def wait_for_replicas(self, shard: list[Server], key: str) -> None:
        """A replica reports a working link before its master streams to it, so only a confirmed write is proof."""
        def is_confirmed() -> bool:
            with shard[0].connect() as master:
                return master.pipeline([("SET", key, ""), ("WAIT", len(shard) - 1, 200)]) == [b"OK", len(shard) - 1]

        poll(f"replication from {shard[0].name}", is_confirmed, 0.05)

# SPDX-License-Identifier: Apache-2.0
"""Three hosts with a sentinel each. The first also runs the master, and the others its replicas."""
import random
import re
import time

from process_lab import Address, poll
from topology import MASTER_NAME

from .lab import MASTER_HOST, SERVER_HOSTS, SPARE_HOST, HostLab, Setup
from .server import NODE_EXAMPLE, Server

NODE_PORT, SENTINEL_PORT = 6379, 26379


class SentinelLab(HostLab):
    sections = ("redis", "sentinel")

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        self.shards = [[self._new_node(NODE_EXAMPLE, host, NODE_PORT) for host in SERVER_HOSTS[:1 + setup.replicas]]]
        self.sentinels = [Server("sentinel.conf.example", f"sentinel-{host}", (host, SENTINEL_PORT), self.folder)
                          for host in SERVER_HOSTS]

    @property
    def sentinel_addresses(self) -> list[Address]:
        return self._client_order(self.sentinels)

    @property
    def seeds(self) -> list[Server]:
        return self.sentinels

    def backend_options(self) -> list[str]:
        return ["--sentinels", ",".join(sentinel.address for sentinel in self.sentinels), "--master", MASTER_NAME]

    def start_replicated(self) -> None:
        for node in self.nodes:
            if node is not self.first_master:
                node.set("replicaof", f"{MASTER_HOST} {NODE_PORT}")
            self._start_server(node)
        self.wait_for_replicas(self.nodes, "replicated")
        generator = random.Random(self.setup.seed)
        for sentinel in self.sentinels:
            self._configure(sentinel)
            self._start_server(sentinel)
            # Sentinels that start together also ping together, and would split their votes unusually often.
            time.sleep(generator.uniform(0.1, 0.6))
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        poll("sentinels that are connected to all servers", lambda: all(map(self._is_ready, self.sentinels)), 0.05)

    def set_timeouts(self, milliseconds: int) -> None:
        for sentinel in self.available(self.sentinels):
            sentinel.ask("SENTINEL", "SET", MASTER_NAME, "down-after-milliseconds", milliseconds,
                         "master-reboot-down-after-period", milliseconds)

    def fail_over(self) -> None:
        leader = self.sentinels[0]
        leader.ask("SENTINEL", "FAILOVER", MASTER_NAME)
        poll("a new master",
             lambda: leader.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)[0] != MASTER_HOST.encode(), 0.05)

    def _join(self, settings: dict[str, object]) -> Server:
        node = self._new_node(NODE_EXAMPLE, SPARE_HOST, NODE_PORT)
        self._start_server(node)
        node.configure(settings)
        node.ask("REPLICAOF", MASTER_HOST, NODE_PORT)
        return node

    def _id(self, sentinel: Server) -> str:
        order = self.sentinels if self.setup.has_lowest_sentinel_on_master else self.sentinels[::-1]
        return f"{order.index(sentinel) + 1}" * 40

    def _configure(self, sentinel: Server) -> None:
        sentinel.grant("+sentinel|failover")
        sentinel.set("sentinel down-after-milliseconds", f"{MASTER_NAME} {self.setup.timeout_milliseconds}")
        sentinel.set("sentinel myid", self._id(sentinel))
        sentinel.lines += [f"sentinel known-sentinel {MASTER_NAME} {other.host} {other.port} {self._id(other)}"
                           for other in self.sentinels if other is not sentinel]

    def _is_ready(self, sentinel: Server) -> bool:
        replicas, others = ([dict(zip(flat[::2], flat[1::2], strict=True))
                             for flat in sentinel.ask("SENTINEL", kind, MASTER_NAME)]
                            for kind in ("REPLICAS", "SENTINELS"))
        return ([(each[b"flags"], each[b"master-link-status"]) for each in replicas]
                == [(b"slave", b"ok")] * self.setup.replicas and all(each[b"flags"] == b"sentinel" for each in others))

    def failover_attempts(self) -> int:
        return self.sentinel_logs().count("+try-failover")

    def promotions(self) -> list[Server]:
        nodes = {node.address: node for node in self.nodes}
        return [nodes[address] for address in re.findall(r"\+promoted-slave slave (\S+)", self.sentinel_logs())]

    def named_masters(self, shard: int) -> set[Address]:
        replies = (each.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)
                   for each in self.available(self.sentinels))
        return {(host.decode(), int(port)) for host, port in replies}

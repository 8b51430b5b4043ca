# SPDX-License-Identifier: Apache-2.0
"""A cluster on three hosts. Each runs one master, and replicas of the other hosts' masters."""
import itertools
from pathlib import Path

from cluster_topology import SHARD_COUNT, SLOT_COUNT
from process_lab import Address, poll

from .lab import SERVER_HOSTS, HostLab, Setup
from .server import Server

FIRST_PORT = 6379
# A hash tag for each shard, and the slot of the first.
HASH_TAGS = ("{b}", "{c}", "{a}")
FIRST_SHARD_SLOT = 3300
# Nodes ping each other twice per timeout, so a cluster with a very long timeout forms slowly.
FORMING_TIMEOUT_MILLISECONDS = 4000


def _slots(shard: int) -> range:
    return range(SLOT_COUNT * shard // SHARD_COUNT, SLOT_COUNT * (shard + 1) // SHARD_COUNT)


class ClusterLab(HostLab):
    key_prefix = HASH_TAGS[0]
    sections = ("redis",)

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        self.shards = [[self._new_node("redis-cluster.conf.example", SERVER_HOSTS[(shard + rank) % SHARD_COUNT],
                                       FIRST_PORT + rank) for rank in range(1 + setup.replicas)]
                       for shard in range(SHARD_COUNT)]
        self._addresses_by_id: dict[bytes, Address] = {}

    def backend_options(self) -> list[str]:
        return ["--cluster", ",".join(shard[0].address for shard in self.shards)]

    def start_replicated(self) -> None:
        for epoch, node in enumerate(self.nodes, 1):
            node.add_node_users()
            node.grant("+asking +cluster|info +cluster|myid +cluster|nodes +cluster|slots +cluster|failover")
            node.grant("+cluster|countkeysinslot")
            node.set("cluster-node-timeout", FORMING_TIMEOUT_MILLISECONDS)
            node.set("repl-diskless-sync-delay", 0)
            self._start_server(node, "redis-server")
            node.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
            self._addresses_by_id[node.ask("CLUSTER", "MYID")] = node.host, node.port
        for index, shard in enumerate(self.shards):
            shard[0].ask("CLUSTER", "ADDSLOTSRANGE", _slots(index)[0], _slots(index)[-1])
        for node, other in itertools.combinations(self.nodes, 2):
            node.ask("CLUSTER", "MEET", other.host, other.port)
        for master, *replicas in self.shards:
            for replica in replicas:
                command = "CLUSTER", "REPLICATE", master.ask("CLUSTER", "MYID")
                poll("a replica that knows its master", lambda r=replica, c=command: r.ask(*c), 0.05)
        for shard, tag in zip(self.shards, HASH_TAGS, strict=True):
            self._wait_for_replicas(shard, f"{tag}replicated")
        poll("nodes that know all roles", lambda: all(map(self._is_ready, self.nodes)))
        for node in self.nodes:
            node.ask("CONFIG", "SET", "cluster-node-timeout", self.setup.timeout_milliseconds)

    def _is_ready(self, node: Server) -> bool:
        # CLUSTER SLOTS omits a replica until the node has seen it with a replication offset.
        sizes = [len(entry[2:]) for entry in node.ask("CLUSTER", "SLOTS")]
        return sizes == [len(shard) for shard in self.shards] and b"cluster_state:ok" in node.ask("CLUSTER", "INFO")

    def _logged(self, text: str) -> list[Server]:
        """Each node as many times as its log has the text."""
        return [node for node in self.nodes
                for _ in range(Path(self.folder, f"{node.name}.log").read_text().count(text))]

    def failover_attempts(self) -> int:
        return len(self._logged("Starting a failover election"))

    def promotions(self) -> list[Server]:
        return self._logged("Failover election won")

    def named_masters(self, shard: int) -> set[Address]:
        # On a connection without TLS, newer servers report the unencrypted port, which may be closed.
        return {self._addresses_by_id[master[2]] for node in self.available(self.nodes)
                for first, _, master, *_ in node.ask("CLUSTER", "SLOTS") if first == _slots(shard)[0]}

# SPDX-License-Identifier: Apache-2.0
"""A cluster on three hosts. Each runs one master, and replicas of the other hosts' masters."""
import itertools
from pathlib import Path

from cluster_topology import SHARD_COUNT, SLOT_COUNT
from process_lab import Address, poll
from topology import SERVER_TIMEOUT_MILLISECONDS

from .lab import SERVER_HOSTS, SPARE_HOST, HostLab, Setup
from .server import Server

EXAMPLE = "redis-cluster.conf.example"
# Redis' default, which the example keeps.
SYNC_DELAY_SECONDS = 5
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
    switchover_options = ("--slot", str(FIRST_SHARD_SLOT))

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        self.shards = [[self._new_node(EXAMPLE, SERVER_HOSTS[(shard + rank) % SHARD_COUNT],
                                       FIRST_PORT + rank) for rank in range(1 + setup.replicas)]
                       for shard in range(SHARD_COUNT)]
        self._addresses_by_id: dict[bytes, Address] = {}

    @property
    def seeds(self) -> list[Server]:
        return [shard[0] for shard in self.shards]

    def backend_options(self) -> list[str]:
        return ["--cluster", ",".join(seed.address for seed in self.seeds)]

    def start_replicated(self) -> None:
        for epoch, node in enumerate(self.nodes, 1):
            self._start_node(node)
            node.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        for index, shard in enumerate(self.shards):
            shard[0].ask("CLUSTER", "ADDSLOTSRANGE", _slots(index)[0], _slots(index)[-1])
        for node, other in itertools.combinations(self.nodes, 2):
            node.ask("CLUSTER", "MEET", other.host, other.port)
        for master, *replicas in self.shards:
            for replica in replicas:
                self._replicate(replica, master)
        for shard, tag in zip(self.shards, HASH_TAGS, strict=True):
            self.wait_for_replicas(shard, f"{tag}replicated")
        self.wait_until_ready()
        self.set_timeouts(self.setup.timeout_milliseconds)

    def wait_until_ready(self) -> None:
        poll("nodes that know all roles", lambda: all(map(self._is_ready, self.nodes)))

    def set_timeouts(self, milliseconds: int) -> None:
        for node in self.available(self.nodes):
            node.configure({"cluster-node-timeout": milliseconds})

    def restore_sync_delay(self) -> None:
        for node in self.nodes:
            node.configure({"repl-diskless-sync-delay": SYNC_DELAY_SECONDS})

    def fail_over(self) -> None:
        self.shards[0][1].ask("CLUSTER", "FAILOVER")
        self.first_master.wait_for_info("role:slave")

    def _join(self, settings: dict[str, object]) -> Server:
        node = self._new_node(EXAMPLE, SPARE_HOST, FIRST_PORT)
        self._start_node(node)
        for other in self.nodes:
            node.ask("CLUSTER", "MEET", other.host, other.port)
        node.configure({**settings, "cluster-node-timeout": self.setup.timeout_milliseconds})
        self._replicate(node, self.first_master)
        return node

    def _start_node(self, node: Server) -> None:
        node.add_node_users()
        node.grant("+asking +cluster|info +cluster|myid +cluster|nodes +cluster|slots +cluster|failover")
        node.grant("+cluster|countkeysinslot")
        node.set("cluster-node-timeout", FORMING_TIMEOUT_MILLISECONDS)
        node.set("repl-diskless-sync-delay", 0)
        if self.setup.timeout_milliseconds > SERVER_TIMEOUT_MILLISECONDS:
            # Gossip is then so slow that a new master seems to have no replica, and would get another shard's.
            node.set("cluster-migration-barrier", len(self.nodes))
        self._start_server(node)
        self._addresses_by_id[node.ask("CLUSTER", "MYID")] = node.host, node.port

    @staticmethod
    def _replicate(replica: Server, master: Server) -> None:
        master_id = master.ask("CLUSTER", "MYID")
        poll("a replica that knows its master", lambda: replica.ask("CLUSTER", "REPLICATE", master_id), 0.05)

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

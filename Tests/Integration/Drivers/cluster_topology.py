# SPDX-License-Identifier: Apache-2.0
"""A Redis Cluster on loopback, with three shards of one master and two replicas, and a holdfastd in front of it."""
import binascii
import functools
import itertools
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import topology
from topology import HOST

SHARD_COUNT = 3
SLOT_COUNT = 16384
SLOTS = [range(SLOT_COUNT * n // SHARD_COUNT, SLOT_COUNT * (n + 1) // SHARD_COUNT) for n in range(SHARD_COUNT)]
# How long each stage of a slot migration lasts. Waiting for the apps instead would deadlock, because Redis rejects
# some multi-key commands until the migration ends.
MIGRATION_STAGE_SECONDS = 1.0
SET_SLOT_ATTEMPTS = 5


def ask(port: int, *command: object) -> Any:
    with topology.connect((HOST, port), timeout=30.0) as connection:
        return connection.call(*command)


def set_slot(port: int, slot: int, state: str, node_id: str) -> None:
    """Retries if Valkey gives up waiting for a stalled replica. Any other error may be the daemon's fault."""
    for _ in range(SET_SLOT_ATTEMPTS):
        with topology.connect((HOST, port), timeout=30.0) as connection:
            (reply,) = connection.pipeline([("CLUSTER", "SETSLOT", slot, state, node_id)])
        if reply == b"OK":
            return
        print(f"   SETSLOT {slot} {state} on port {port}: {reply}", flush=True)
        if not str(reply).startswith("NOREPLICAS"):
            break
    raise RuntimeError(f"port {port} rejected SETSLOT {slot} {state}: {reply}")


@dataclass
class Shard:
    """The ports of a master and its replicas, and the slots that they should have."""
    master: int
    replicas: list[int]
    slots: set[int]

    def slots_of(self, pattern: str) -> set[int]:
        """The slots of this shard's keys that match the pattern."""
        return {ask(self.master, "CLUSTER", "KEYSLOT", key) for key in ask(self.master, "KEYS", pattern)}

    def has_replicas_online(self) -> bool:
        return ask(self.master, "INFO", "replication").count(b"state=online") == len(self.replicas)

    def is_replicated(self) -> bool:
        """A replica reports a working link before its master streams to it, so only a confirmed write is proof."""
        keys = (b"replicated:%d" % number for number in itertools.count())
        key = next(key for key in keys if binascii.crc_hqx(key, 0) % SLOT_COUNT in self.slots)
        with topology.connect((HOST, self.master), timeout=30.0) as connection:
            count = len(self.replicas)
            return connection.pipeline([("SET", key, ""), ("DEL", key), ("WAIT", count, 500)]) == [b"OK", 1, count]


class ClusterTopology(topology.Topology):
    """Replaces the Sentinel deployment of the base class. Crashes and failovers affect the first shard."""

    # With two, writes stay protected after the loss of a node.
    replicas_per_shard = 2

    def __init__(self) -> None:
        super().__init__()
        self.shards: list[Shard] = []
        self.node_ids: dict[int, str] = {}

    @property
    def seeds(self) -> str:
        """The value of holdfastd's --cluster. It names only the masters, so the daemon must discover the replicas."""
        return ",".join(f"{HOST}:{shard.master}" for shard in self.shards)

    def start_replicated(self) -> None:
        """Starts the nodes and forms the cluster."""
        self.start_masters()
        self.add_replicas(self.shards * self.replicas_per_shard)
        self.wait_until_replicated()

    def start_masters(self) -> None:
        """Returns before the cluster has formed."""
        self.shards = [Shard(self._add_node(slots), [], set(slots)) for slots in SLOTS]

    def add_replicas(self, shards: list[Shard]) -> list[int]:
        """Adds a replica for each entry, and returns their ports before they have synchronized."""
        ports = [self._add_node() for _ in shards]
        for shard, port in zip(shards, ports, strict=True):
            topology.wait_until("a replica that knows its master", functools.partial(
                ask, port, "CLUSTER", "REPLICATE", self.node_ids[shard.master]))
            shard.replicas.append(port)
        return ports

    def forget_replicas(self) -> None:
        """Removes all replicas, which must have been stopped."""
        for shard in self.shards:
            while shard.replicas:
                node_id = self.node_ids.pop(shard.replicas.pop())
                for each in self.shards:
                    ask(each.master, "CLUSTER", "FORGET", node_id)

    def _add_node(self, slots: range = range(0)) -> int:
        # The default bus port, 10000 above the node's own, could belong to another process.
        number, bus_port = len(self.ports) + 1, self.free_port()
        _, port = self._redis(f"node{number}", [
            "--cluster-enabled", "yes", "--cluster-port", str(bus_port),
            "--cluster-config-file", f"node{number}.conf", "--cluster-require-full-coverage", "no",
            "--cluster-node-timeout", str(self.down_after_milliseconds)])
        # Distinct epochs spare the nodes from resolving collisions.
        ask(port, "CLUSTER", "SET-CONFIG-EPOCH", number)
        if slots:
            ask(port, "CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])
        for other in self.node_ids:
            ask(other, "CLUSTER", "MEET", HOST, port, bus_port)
        self.node_ids[port] = ask(port, "CLUSTER", "MYID").decode()
        return port

    def wait_until_redundant(self) -> None:
        for port in self.node_ids:
            topology.wait_until(f"the expected roles and slots on port {port}",
                                functools.partial(self._has_expected_view, port), 60.0)
        for shard in self.shards:
            topology.wait_until(f"the replicas of port {shard.master}", shard.has_replicas_online, 60.0)

    def wait_until_replicated(self, seconds: float = 60.0) -> None:
        """Waits until every node has the expected view of the cluster and every replica has all earlier writes."""
        self.wait_until_redundant()
        for shard in self.shards:
            topology.wait_until(f"replication from port {shard.master}", shard.is_replicated, seconds)

    def _has_expected_view(self, port: int) -> bool:
        view = {}
        for line in ask(port, "CLUSTER", "NODES").decode().splitlines():
            node_id, _, flags, master_id, _, _, _, link, *ranges = line.split()
            if "fail" in flags or link != "connected":
                return False
            bounds = [text.split("-") for text in ranges]
            view[node_id] = master_id, set().union(*(range(int(each[0]), int(each[-1]) + 1) for each in bounds))
        expected = {}
        for shard in self.shards:
            expected[self.node_ids[shard.master]] = "-", shard.slots
            for replica in shard.replicas:
                expected[self.node_ids[replica]] = self.node_ids[shard.master], set()
        return view == expected and b"cluster_state:ok" in ask(port, "CLUSTER", "INFO")

    def backend_options(self) -> list[str]:
        return ["--cluster", self.seeds]

    def environment(self) -> dict[str, str]:
        """DRIVER_FOLDED tells the clients that all databases have the same keys."""
        folded = {"DRIVER_FOLDED": "1"} if "cluster.databases=fold" in self.settings else {}
        return super().environment() | folded

    def master_address(self) -> str:
        """No single node has all the data, so it is read through holdfastd."""
        return self.socket

    def history(self) -> str:
        return self.log_of("holdfastd", 40)

    def replica_ports(self) -> list[int]:
        return list(self.shards[0].replicas)

    def command_failover(self) -> None:
        ask(self.shards[0].replicas[0], "CLUSTER", "FAILOVER")

    def kill_master(self) -> None:
        self.ports[self.shards[0].master].kill()

    def wait_for_new_master(self) -> tuple[str, int]:
        """The former master becomes the last of its shard's replicas."""
        shard = self.shards[0]
        promoted = topology.wait_until("a new master", lambda: next(
            (port for port in shard.replicas if ask(port, "ROLE")[0] == b"master"), None), 60.0)
        shard.replicas = [port for port in (*shard.replicas, shard.master) if port != promoted]
        shard.master = promoted
        return HOST, promoted

    def adopt_new_master(self) -> None:
        self.wait_for_new_master()

    def restart_killed_master(self) -> None:
        """Waits until the node has rejoined its shard as a replica."""
        self.restart_node(self.shards[0].replicas[-1])
        self.wait_until_replicated()

    def restart_node(self, port: int) -> None:
        """Starts a killed node again."""
        self.ports[port].wait()
        self.ports[port] = self.run(f"redis{port}", topology.server_program(), self.ports[port].args)

    def gather_sessions(self, prefix_pattern: str = "") -> None:
        """Moves all sessions to the first shard. Their ids are random, so a crash could otherwise miss them all."""
        first, *others = self.shards
        for shard in others:
            self._move_slots(shard.slots_of(f"{prefix_pattern}session:*"), shard, first)
        if not first.slots_of(f"{prefix_pattern}session:*"):
            raise RuntimeError("no key matches session:*; update gather_sessions to the daemon's key format")

    def gather(self, keys: Iterable[str]) -> None:
        """Moves the slots of these keys to the first shard, so that a crash affects them."""
        first, *others = self.shards
        slots = self._slots(keys)
        for shard in others:
            self._move_slots(slots & shard.slots, shard, first)

    def reshard(self, keys: Iterable[str] = ()) -> None:
        """Moves every slot that has a key to the next shard, and the slots of `keys`, which may not exist."""
        named = self._slots(keys)
        occupied = [shard.slots_of("*") | (named & shard.slots) for shard in self.shards]
        for index, slots in enumerate(occupied):
            self._move_slots(slots, self.shards[index], self.shards[(index + 1) % SHARD_COUNT])

    def _slots(self, keys: Iterable[str]) -> set[int]:
        return {ask(self.shards[0].master, "CLUSTER", "KEYSLOT", key) for key in keys}

    def _move_slots(self, slots: set[int], source: Shard, target: Shard) -> None:
        """Migrates key by key, as `redis-cli --cluster reshard` does, and pauses before and after the keys move."""
        if not slots:
            return
        source_id, target_id = self.node_ids[source.master], self.node_ids[target.master]
        for slot in slots:
            set_slot(target.master, slot, "IMPORTING", source_id)
            set_slot(source.master, slot, "MIGRATING", target_id)
        time.sleep(MIGRATION_STAGE_SECONDS)
        login = topology.logins.get((HOST, target.master))
        options = ("AUTH2", *login) if login else ()
        for slot in slots:
            # This ends because a migrating slot gets no new keys at its source.
            while keys := ask(source.master, "CLUSTER", "GETKEYSINSLOT", slot, 100):
                ask(source.master, "MIGRATE", HOST, target.master, "", 0, 20_000, *options, "KEYS", *keys)
        time.sleep(MIGRATION_STAGE_SECONDS)
        # The source silently deletes any remaining keys when it learns of the new owner.
        if left := [slot for slot in slots if ask(source.master, "CLUSTER", "COUNTKEYSINSLOT", slot)]:
            raise RuntimeError(f"port {source.master} has new keys in the migrating slots {left}")
        # The target comes first. Otherwise the two nodes would redirect to each other.
        for shard in (target, source, *(each for each in self.shards if each not in (target, source))):
            for slot in slots:
                set_slot(shard.master, slot, "NODE", target_id)
        source.slots -= slots
        target.slots |= slots
        self.wait_until_redundant()

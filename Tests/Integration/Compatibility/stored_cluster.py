# SPDX-License-Identifier: Apache-2.0
"""The Redis Cluster of the stored-data test: three masters on loopback, with replicas only while a recording runs."""

import binascii
import contextlib
import itertools
import re

from stored_lab import TIMEOUT_SECONDS, Client, Lab, topology, wait_until

IDENTITY_FILE = "cluster-identity"
SHARD_COUNT = 3
SLOT_COUNT = 16384
SLOTS = [range(SLOT_COUNT * n // SHARD_COUNT, SLOT_COUNT * (n + 1) // SHARD_COUNT) for n in range(SHARD_COUNT)]


def ask(port, *command):
    with Client((topology.HOST, port), protocol=2) as node:
        return node(*command)


def slot_of(key):
    tag, brace, _ = key.partition("{")[2].partition("}")
    return binascii.crc_hqx((tag if tag and brace else key).encode("latin-1"), 0) % SLOT_COUNT


class ClusterClient(contextlib.ExitStack):
    """Sends the commands that dump and load a fixture to the masters, without a daemon in between."""

    databases = (0,)

    def __init__(self, ports):
        super().__init__()
        self.masters = [self.enter_context(Client((topology.HOST, port), protocol=2)) for port in ports]

    def __call__(self, command, *arguments):
        if command == "KEYS":
            return [key for master in self.masters for key in master(command, *arguments)]
        if command in ("FLUSHALL", "SELECT"):
            return [master(command, *arguments) for master in self.masters][0]
        slot = slot_of(arguments[0])
        return next(m for m, slots in zip(self.masters, SLOTS, strict=True) if slot in slots)(command, *arguments)


class ClusterLab(Lab):
    def start_servers(self):
        """Returns before the cluster has formed. `redis` waits for that."""
        self.bus_ports, self.servers = {}, {}
        self.masters = [self._add_node() for _ in SLOTS]
        for epoch, (port, slots) in enumerate(zip(self.masters, SLOTS, strict=True), 1):
            ask(port, "CLUSTER", "SET-CONFIG-EPOCH", epoch)
            ask(port, "CLUSTER", "ADDSLOTS", *slots)
        self._introduce(self.masters)

    def _add_node(self):
        port = self.processes.free_port()
        # The default bus port, 10000 above the node's own, could belong to another process.
        self.bus_ports[port] = self.processes.free_port()
        self._start_node(port)
        return port

    def _start_node(self, port):
        options = ["--cluster-enabled", "yes", "--cluster-port", str(self.bus_ports[port])]
        options += ["--cluster-config-file", f"{port}.conf", "--cluster-require-full-coverage", "no"]
        self.servers[port] = self.start_redis(port, *options)

    def _introduce(self, ports):
        for port, other in itertools.combinations(ports, 2):
            ask(port, "CLUSTER", "MEET", topology.HOST, other, self.bus_ports[other])

    def _wait_until_formed(self):
        expected = {"cluster_state:ok", f"cluster_slots_ok:{SLOT_COUNT}"}
        wait_until(
            "a formed cluster",
            lambda: all(expected <= set(ask(port, "CLUSTER", "INFO").split()) for port in self.masters),
            TIMEOUT_SECONDS,
        )

    def backend_options(self):
        return ["--cluster", ",".join(f"{topology.HOST}:{port}" for port in self.masters)]

    def redis(self):
        self._wait_until_formed()
        return ClusterClient(self.masters)

    def _placeholders(self):
        ids = {f"${{ID{n}}}": ask(port, "CLUSTER", "MYID") for n, port in enumerate(self.masters)}
        return ids | {f"${{ADDRESS{n}}}": f"{topology.HOST}:{port}" for n, port in enumerate(self.masters)}

    def portable_state(self, files):
        """Replaces the nodes in the identity file, or a daemon would look for the recording's cluster at its ports."""
        if IDENTITY_FILE not in files:
            return files
        names = {value: name for name, value in self._placeholders().items()}
        text = re.sub(r"\S+", lambda word: names.get(word[0], word[0]), files[IDENTITY_FILE])
        # The remaining addresses are those of the replicas, which exist only during the recording.
        return files | {IDENTITY_FILE: re.sub(r"\S+:\d+", "-", text)}

    def state_directory(self, files):
        if IDENTITY_FILE in files:
            values = self._placeholders()
            files = files | {IDENTITY_FILE: re.sub(r"\$\{\w+\}", lambda name: values[name[0]], files[IDENTITY_FILE])}
        return super().state_directory(files)

    def restart_server(self, daemon):
        port = self.masters[0]
        self.servers[port].kill()
        self.servers[port].wait()
        self._start_node(port)
        self._wait_until_formed()
        wait_until("a report of the outage", lambda: daemon.ask("HOLDFAST.FAILOVERS"))

    def start_replicas(self):
        replicas = {master: self._add_node() for master in self.masters}
        self._introduce(list(self.servers))
        self.replica_ids = [ask(port, "CLUSTER", "MYID") for port in replicas.values()]
        for master, replica in replicas.items():
            command = ("CLUSTER", "REPLICATE", ask(master, "CLUSTER", "MYID"))
            wait_until("a replica that knows its master", lambda port=replica, command=command: ask(port, *command))
        for master in self.masters:
            wait_until("an online replica", lambda port=master: "state=online" in ask(port, "INFO", "replication"))
            wait_until("known replicas", lambda port=master: ask(port, "CLUSTER", "NODES").count("slave") == len(SLOTS))
        return [self.servers.pop(port) for port in replicas.values()]

    def remove_replicas(self, replicas):
        super().remove_replicas(replicas)
        # A dead replica keeps revocations pending until it is forgotten.
        for master, node_id in itertools.product(self.masters, self.replica_ids):
            ask(master, "CLUSTER", "FORGET", node_id)

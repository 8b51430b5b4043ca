# SPDX-License-Identifier: Apache-2.0
"""The Redis Cluster of the stored-data test: three masters on loopback, with replicas only while a recording runs."""

import binascii
import contextlib
import re

from stored_lab import Client, Lab, topology, wait_until

from cluster_topology import SLOT_COUNT, SLOTS, ClusterTopology

IDENTITY_FILE = "cluster-identity"
# Redis' default, with which the fixtures were recorded.
NODE_TIMEOUT_MILLISECONDS = 15_000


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
        self.cluster = ClusterTopology()
        self.cluster.down_after_milliseconds = NODE_TIMEOUT_MILLISECONDS
        self.cluster.start_masters()
        self.masters = [shard.master for shard in self.cluster.shards]

    def backend_options(self):
        return self.cluster.backend_options()

    def redis(self):
        self.cluster.wait_until_redundant()
        return ClusterClient(self.masters)

    def _placeholders(self):
        ids = {f"${{ID{n}}}": self.cluster.node_ids[port] for n, port in enumerate(self.masters)}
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
        self.cluster.kill_master()
        self.cluster.restart_node(self.masters[0])
        self.cluster.wait_until_redundant()
        wait_until("a report of the outage", lambda: daemon.ask("HOLDFAST.FAILOVERS"))

    def start_replicas(self):
        ports = self.cluster.add_replicas(self.cluster.shards)
        self.cluster.wait_until_redundant()
        return [self.cluster.ports[port] for port in ports]

    def remove_replicas(self, replicas):
        super().remove_replicas(replicas)
        # A dead replica keeps revocations pending until it is forgotten.
        self.cluster.forget_replicas()

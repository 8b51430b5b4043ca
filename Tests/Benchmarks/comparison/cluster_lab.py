# SPDX-License-Identifier: Apache-2.0
"""The lab with a Redis Cluster in place of Sentinel. Faults and the clients' writes affect its first shard."""
from pathlib import Path

from cluster_topology import ClusterTopology

from .lab import Lab, ask


class ClusterLab(Lab, ClusterTopology):
    # This hash tag selects slot 3300.
    key_prefix = "{b}"

    @property
    def master_ports(self) -> list[int]:
        return [shard.master for shard in self.shards]

    def start_replicated(self) -> None:
        super().start_replicated()
        self.master_process = self.ports[self.shards[0].master]

    def promotions(self) -> list[int]:
        logs = {port: Path(self.folder, f"node{number}.log") for number, port in enumerate(self.node_ids, 1)}
        return [port for port, log in logs.items() for _ in range(log.read_text().count("Failover election won"))]

    def settled_master(self) -> int | None:
        """The port of the first shard's master, if all running nodes name it."""
        running = [port for port, process in self.ports.items() if process.poll() is None]
        named = {master[1] for port in running for first, _, master, *_ in ask(port, "CLUSTER", "SLOTS") if first == 0}
        return named.pop() if len(named) == 1 else None

    def is_ready_for_failover(self) -> bool:
        return self.shards[0].is_replicated()

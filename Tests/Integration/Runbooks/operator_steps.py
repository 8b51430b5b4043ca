# SPDX-License-Identifier: Apache-2.0
"""The steps that several runbooks share."""
import contextlib
import re

from pages import NODES
from process_lab import poll


def expect(what, actual, expected):
    if actual != expected:
        raise RuntimeError(f"{what}: expected {expected!r}, got {actual!r}")


class OperatorSteps:
    """A mixin for both labs: the fast OperatedLab, and DebianLab in ../Systemd, which has a real systemd."""

    def on_node(self, node, block, /, **variables):
        unit = self.unit_of(node)
        return self.terminal.run(block, node.host, {unit: node}, unit=unit, conf=self.conf_of(node),
                                 dir=self.directory_of(node), **variables)

    def on_sentinel(self, sentinel, block):
        return self.terminal.run(block, sentinel.host, {"redis-sentinel": sentinel})

    def master(self, shard=0):
        return poll("a master that all other nodes follow", lambda: self.settled_master(shard))

    def lists_as_replicating(self, status, node):
        """Reads the output of `holdfast status` as the pages tell the operator to."""
        address = re.escape(node.address)
        if self.is_cluster:
            return bool(re.search(rf"{address}\b(?! \(not replicating)", status))
        return bool(re.search(rf"(?m)^ +{address} +yes +yes ", status))

    def wait_until_replicating(self, node):
        self.terminal.repeat(NODES.check_replica, self.app_host,
                             lambda status: self.lists_as_replicating(status, node), node=node.address)

    def promote(self, node):
        """Makes a cluster's replica the master of its shard."""
        def is_promoted():
            expect("CLUSTER FAILOVER", self.terminal.run(NODES.promote, self.app_host, node=node.address), "OK\n")
            with contextlib.suppress(RuntimeError):
                return poll("a promotion", lambda: node.ask("ROLE")[0] == b"master", seconds=6)

        poll(f"the election of {node.name}", is_promoted)
        shard = next(index for index, nodes in enumerate(self.shards) if node in nodes)
        poll(f"the promotion of {node.name}", lambda: self.settled_master(shard) is node)

    def wait_until_healthy(self):
        return self.terminal.repeat(NODES.check_health, self.app_host)

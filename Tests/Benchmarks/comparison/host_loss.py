# SPDX-License-Identifier: Apache-2.0
"""The sections `recommended`, `host-loss` and `cluster-host-loss`, whose servers and apps run on separate hosts."""
import dataclasses
import json
import sys

import topology
from hostlab import network
from hostlab.lab import FAST_FAILOVER, HOST_LOSS, IN_SYNC

from .failover import Comparison, draw, markdown
from .host_trial import HostClient, HostFault, HostTrial
from .section import Section

RECOMMENDED_SETTINGS = (*HOST_LOSS, *IN_SYNC)
SHORT_TIMEOUTS_MILLISECONDS = (1000, 500)


class HostComparison(Comparison):
    def command(self, client: HostClient, fault: HostFault, number: int) -> list[str]:
        try:
            launcher = network.launcher()
        except topology.Missing as missing:
            raise RuntimeError(missing) from None
        trial = json.dumps(dataclasses.asdict(HostTrial(client, fault, number)))
        return [*launcher, sys.executable, "-m", f"{__package__}.host_trial", trial]


def _clients(is_cluster: bool) -> dict[str, HostClient]:
    holdfast = HostClient(proxy="holdfastd", is_cluster=is_cluster)
    redis_py = HostClient("redis-py with retries", is_cluster=is_cluster)
    return {
        "Holdfast, recommended setup": dataclasses.replace(holdfast, settings=RECOMMENDED_SETTINGS),
        "Holdfast, asynchronous durability": dataclasses.replace(holdfast, settings=HOST_LOSS),
        "Holdfast, no host loss detection": dataclasses.replace(holdfast, settings=FAST_FAILOVER),
        "redis-py with retries": redis_py,
        **{f"redis-py with retries, timeout {timeout}": dataclasses.replace(redis_py, timeout_milliseconds=timeout)
           for timeout in SHORT_TIMEOUTS_MILLISECONDS}}


RECOMMENDED = Section(HostComparison({
    "Holdfast with Sentinel": HostClient(proxy="holdfastd", settings=RECOMMENDED_SETTINGS),
    "Holdfast on a cluster": HostClient(proxy="holdfastd", settings=RECOMMENDED_SETTINGS, is_cluster=True),
}, ["switchover", "host loss", "kill"], []).measure, markdown)

SENTINEL_HOST_LOSS = Section(HostComparison({
    **_clients(is_cluster=False),
    "HAProxy with role checks": HostClient(proxy="haproxy"),
    "HAProxy with role checks, timeout 500": HostClient(proxy="haproxy", timeout_milliseconds=500),
}, ["partition", "host loss"], ["redis-py", "HAProxy"]).measure, markdown, draw)

CLUSTER_HOST_LOSS = Section(
    HostComparison(_clients(is_cluster=True), ["partition", "host loss"], ["redis-py"]).measure, markdown, draw)

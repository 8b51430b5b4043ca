# SPDX-License-Identifier: Apache-2.0
"""The sections `host-loss` and `cluster-host-loss`, whose servers and apps run on separate hosts."""
import dataclasses
import json
import sys

import topology
from hostlab import network

from .failover import Comparison, draw, markdown
from .host_trial import HostClient, HostFault, HostTrial
from .section import Section
from .variations import ASYNCHRONOUS, FAST_FAILOVER_ONLY

SHORT_TIMEOUTS_MILLISECONDS = (1000, 500)


def in_namespace(module: str, *arguments: str) -> list[str]:
    """The command that runs a module of this package with the right to create hosts."""
    try:
        return [*network.launcher(), sys.executable, "-m", f"{__package__}.{module}", *arguments]
    except topology.Missing as missing:
        raise RuntimeError(missing) from None


class HostComparison(Comparison):
    def command(self, client: HostClient, fault: HostFault, number: int) -> list[str]:
        return in_namespace("host_trial", json.dumps(dataclasses.asdict(HostTrial(client, fault, number))))


def _clients(is_cluster: bool) -> dict[str, HostClient]:
    holdfast = HostClient(proxy="holdfastd", is_cluster=is_cluster)
    redis_py = HostClient("redis-py with retries", is_cluster=is_cluster)
    return {
        "Holdfast, recommended setup": holdfast,
        "Holdfast, asynchronous durability": dataclasses.replace(holdfast, init_options=ASYNCHRONOUS),
        "Holdfast, no host loss detection": dataclasses.replace(holdfast, init_options=FAST_FAILOVER_ONLY),
        "redis-py with retries": redis_py,
        **{f"redis-py with retries, timeout {timeout}": dataclasses.replace(redis_py, timeout_milliseconds=timeout)
           for timeout in SHORT_TIMEOUTS_MILLISECONDS}}


SENTINEL_HOST_LOSS = Section(HostComparison({
    **_clients(is_cluster=False),
    "HAProxy with role checks": HostClient(proxy="haproxy"),
    "HAProxy with role checks, timeout 500": HostClient(proxy="haproxy", timeout_milliseconds=500),
}, ["partition", "host loss"], ["redis-py", "HAProxy"]).measure, markdown, draw)

CLUSTER_HOST_LOSS = Section(
    HostComparison(_clients(is_cluster=True), ["partition", "host loss"], ["redis-py"]).measure, markdown, draw)

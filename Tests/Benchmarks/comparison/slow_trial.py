# SPDX-License-Identifier: Apache-2.0
"""One slow node on a new lab of several hosts. Prints the result as JSON.

Usage: python3 -m comparison.slow_trial CLIENT ROLE FAULT ROUND
"""
import contextlib
import json
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Any

from hostlab import labs
from hostlab.lab import HostLab
from hostlab.server import Server

from .host_trial import HostClient, start_app_host

BASELINE_SECONDS = 4
# The period after the fault's start in which the rate is measured.
WINDOW_SECONDS = (20, 30)
# In the order of a shard's nodes.
ROLES = ("Master", "Replica")
CLIENTS = {"Holdfast, Sentinel": HostClient(proxy="holdfastd"),
           "redis-py, Sentinel": HostClient("redis-py with retries"),
           "Holdfast, cluster": HostClient(proxy="holdfastd", is_cluster=True)}


@contextlib.contextmanager
def lossy(lab: HostLab, node: Server, percent: int) -> Iterator[None]:
    for direction in "saddr", "daddr":
        lab.network.drop_packets(percent, f"ip {direction} {node.host}")
    yield
    lab.network.end_drops()


FAULTS: dict[str, Callable[[HostLab, Server], AbstractContextManager[None]]] = {
    "stopped for 80 of every 100 ms": lambda _, node: node.throttled(running=0.02, stopped=0.08),
    "stopped for 2 of every 5 s": lambda _, node: node.throttled(running=3, stopped=2),
    "with 5% packet loss": lambda lab, node: lossy(lab, node, 5),
    "with 30% packet loss": lambda lab, node: lossy(lab, node, 30),
}


def measure(lab: HostLab, client: HostClient, role: str, fault: str) -> dict[str, Any]:
    lab.start_replicated()
    load = start_app_host(lab, client)
    load.wait_until_steady(1.5)
    time.sleep(BASELINE_SECONDS)
    began, (start, end) = time.monotonic(), WINDOW_SECONDS
    with FAULTS[fault](lab, lab.shards[0][ROLES.index(role)]):
        time.sleep(end)
    load.stop()

    def rate(since: float, until: float) -> float:
        return sum(since <= write.time - began < until for write in load.writes) / (until - since)

    before = rate(-BASELINE_SECONDS, 0)
    return {"before": before, "share": rate(start, end) / before, "errors": len(load.errors_since(began))}


def main() -> None:
    name, role, fault, number = sys.argv[1:]
    with labs.create(CLIENTS[name].setup(int(number))) as lab:
        try:
            print(json.dumps(measure(lab, CLIENTS[name], role, fault)))
        except RuntimeError as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()

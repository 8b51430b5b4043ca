# SPDX-License-Identifier: Apache-2.0
"""How long a page takes with a delay between hosts. Takes a topology, the rounds and the drivers, and prints JSON."""
import functools
import json
import sys
import time
from collections.abc import Iterator
from typing import NamedTuple

import cpu
import resp
from hostlab import labs
from hostlab.lab import Setup
from process_lab import Proxy

from . import carts, driver_apps, visits
from .driver_apps import LANES_MAX, App, Store
from .section import Results, progress

ROUND_TRIP_SECONDS = 0.03


class Case(NamedTuple):
    store: Store
    cart: str
    lanes: int


ONE, MANY = (Case("holdfast", carts.SMALL, lanes) for lanes in (1, LANES_MAX))
# These take long, so they are measured only once.
LARGE = [ONE._replace(cart=cart) for cart in ("50 KB", "400 KB")]
# Few of the stock stores support a cluster.
CASES = {"Sentinel": [Case("stock", carts.SMALL, 1), ONE, MANY, *LARGE], "Cluster": [ONE, MANY]}


def _meter(daemon: Proxy, app: App) -> visits.Readings:
    return {"cpu": app.cpu_seconds() + cpu.process_seconds(daemon.process), "seconds": time.monotonic()}


def _ping_seconds(master: resp.Connection) -> float:
    began = time.monotonic()
    master.call("PING")
    return time.monotonic() - began


def _runs(topology: str, rounds: int, drivers: list[str]) -> Iterator[Results]:
    cases = CASES[topology]
    with labs.create(Setup.for_round(0, is_cluster=topology == "Cluster", timeout_milliseconds=30_000)) as lab:
        lab.start_replicated()
        host, node = lab.add_app_host(), lab.first_master
        lab.delay_packets(ROUND_TRIP_SECONDS / 2, jitter=0)
        with lab.network.inside(host), resp.Connection((node.host, node.port)) as master:
            daemon = lab.start_holdfastd()
            unit = min(_ping_seconds(master) for _ in range(10))
            addresses = {case.store: f"{node.host}:{node.port}" if case.store == "stock" else daemon.socket
                         for case in cases}
            for driver in drivers:
                progress(f"Round trips of {driver}, {topology}")
                with driver_apps.running(lab, driver, addresses) as apps:
                    for app in apps.values():
                        visits.warm_up(app)
                    for store, cart, lanes in cases + [case for case in cases if case not in LARGE] * (rounds - 1):
                        pages = visits.visit(apps[store], functools.partial(_meter, daemon, apps[store]), cart, lanes)
                        yield {"topology": topology, "driver": driver, "store": store, "cart": cart, "lanes": lanes,
                               "round_trip": unit, "pages": pages}


if __name__ == "__main__":
    print(json.dumps(list(_runs(sys.argv[1], int(sys.argv[2]), sys.argv[3:]))))

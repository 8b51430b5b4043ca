# SPDX-License-Identifier: Apache-2.0
"""The CPU time that a page takes in the app, the daemon and the master, with each driver and with its stock store."""
import functools
import time
from collections.abc import Iterator, Sequence

import cpu
import resp
from process_lab import Proxy
from topology import HOST

from . import carts, driver_apps, server_files, visits
from .driver_apps import LANES_MAX, App, Store
from .lab import Lab
from .section import Results, progress

# The cart, and the number of concurrent visitors.
CASES = [(carts.SMALL, 1), (carts.SMALL, LANES_MAX), *((cart, 1) for cart in carts.SHAPES if cart != carts.SMALL)]
# How long all pages of one case take in a round, as a share of --seconds.
RUN_SHARE = 0.12
# The default of sessions.perUserMax.
PER_USER_MAX = 1000
LOGINS_PER_RUN = 50


def _meter(lab: Lab, daemon: Proxy, app: App | None = None) -> visits.Readings:
    return {"app": app.cpu_seconds() if app else 0.0, "daemon": cpu.process_seconds(daemon.process),
            "master": cpu.process_seconds(lab.master_process), "seconds": time.monotonic()}


def _visitors_per_lane(app: App, cart: str, lanes: int, seconds: float) -> int:
    """Visits for this long, which also warms the app up, and returns how many visitors each lane has served."""
    deadline, count = time.monotonic() + seconds, 0
    while time.monotonic() < deadline:
        visits.visit(app, dict, cart, lanes)
        count += 1
    return count


def _page_runs(lab: Lab, daemon: Proxy, driver: str, rounds: int, seconds: float) -> Iterator[Results]:
    addresses: dict[Store, str] = {"holdfast": daemon.socket, "stock": f"{HOST}:{lab.master_port}"}
    with driver_apps.running(lab, driver, addresses) as apps:
        for app in apps.values():
            visits.warm_up(app)
            if driver == "express":
                # Node optimizes a function only after many calls.
                visits.visit(app, dict, lanes=LANES_MAX, per_lane=20)
        for cart, lanes in CASES:
            counts = {store: _visitors_per_lane(app, cart, lanes, seconds * RUN_SHARE) for store, app in apps.items()}
            for number in range(rounds):
                for store in sorted(apps, reverse=number % 2 == 1):
                    meter = functools.partial(_meter, lab, daemon, apps[store])
                    yield {"driver": driver, "store": store, "cart": cart, "lanes": lanes,
                           "pages": visits.visit(apps[store], meter, cart, lanes, counts[store])}


def _log_in(lab: Lab, daemon: Proxy, users: list[str]) -> visits.Readings:
    """Logs a guest's session in for each user, and returns the cost per login."""
    with resp.Connection(daemon.socket, timeout=driver_apps.TIMEOUT_SECONDS) as client:
        guests = [client.call("SESSION.CREATE", "{}")[0] for _ in users]
        before = _meter(lab, daemon)
        replies = [client.call("SESSION.REGENERATE", guest, "USER", user, "LOGIN")
                   for guest, user in zip(guests, users, strict=True)]
        cost = {name: (value - before[name]) / len(users) for name, value in _meter(lab, daemon).items()}
    return {**cost, "evictions": sum(len(evicted) for *_, evicted in replies) / len(users)}


def _login_runs(lab: Lab, daemon: Proxy, rounds: int) -> Iterator[Results]:
    _log_in(lab, daemon, ["full"] * PER_USER_MAX)
    for number in range(rounds):
        ordinary = _log_in(lab, daemon, [f"user-{number}-{each}" for each in range(LOGINS_PER_RUN)])
        full = _log_in(lab, daemon, ["full"] * LOGINS_PER_RUN)
        if not full["evictions"]:
            raise RuntimeError(f"logins beyond {PER_USER_MAX} sessions evicted none; update PER_USER_MAX")
        yield {"ordinary": ordinary, "full": full}


def measure(drivers: Sequence[str], rounds: int, seconds: float) -> Results:
    # A rewrite of the append-only file would slow down whichever run it falls into.
    with Lab(server_files.examples("\nauto-aof-rewrite-percentage 0\n")) as lab:
        lab.start_replicated()
        daemon = lab.start_holdfastd()
        logins, runs = list(_login_runs(lab, daemon, rounds)), []
        for driver in drivers:
            progress(f"CPU time of {driver}")
            runs += _page_runs(lab, daemon, driver, rounds, seconds)
    return {"runs": runs, "logins": logins}

# SPDX-License-Identifier: Apache-2.0
"""The section `drivers`: what a session costs with each driver, next to its framework's usual Redis store."""
import itertools
import json
import statistics
import subprocess
from collections.abc import Iterable

from . import carts, driver_apps, driver_cpu, driver_round_trips
from .driver_apps import DRIVERS, LANES_MAX
from .driver_round_trips import MANY, ONE, ROUND_TRIP_SECONDS, Case
from .host_loss import in_namespace
from .section import Options, Results, Section, paragraph, spread, table
from .visits import PAGES

CPU_ROUNDS = 5
# Round trips vary less than CPU time, and take longer to measure.
DELAYED_ROUNDS = 3
HEADLINE_CARTS = [carts.SMALL, "50 KB", "400 KB"]
HEADLINE_PAGES = ["Read", "Save", "Login"]


def measure(options: Options) -> Results:
    drivers = options.drivers or list(DRIVERS)
    rounds, delayed_rounds = options.rounds or CPU_ROUNDS, options.rounds or DELAYED_ROUNDS
    commands = [in_namespace("driver_round_trips", topology, str(delayed_rounds), *drivers)
                for topology in driver_round_trips.CASES]
    driver_apps.install(drivers, "release")
    return {"drivers": drivers, "rounds": rounds, "delayed_rounds": delayed_rounds,
            **driver_cpu.measure(drivers, rounds, options.seconds),
            "delayed": [run for command in commands for run in json.loads(subprocess.check_output(command))]}


def _select(runs: list[Results], **labels: object) -> list[Results]:
    return [run for run in runs if labels.items() <= run.items()]


def _means(runs: list[Results], counter: str, pages: Iterable[str] = PAGES) -> list[float]:
    """Each run's mean over these pages."""
    return [statistics.mean(run["pages"][page][counter] for page in pages) for run in runs]


def _median_ratio(ours: list[float], theirs: list[float], factor: int = 1) -> str:
    return f"{factor * statistics.median(one / other for one, other in zip(ours, theirs, strict=True)):.2f}"


def _over_stock(runs: list[Results], counter: str, pages: Iterable[str] = PAGES) -> str:
    return _median_ratio(*(_means(_select(runs, store=store), counter, pages) for store in ("holdfast", "stock")))


def _microseconds(runs: list[Results], store: str, counter: str) -> str:
    return f"{1e6 * statistics.median(_means(_select(runs, store=store), counter)):,.0f}"


def _delayed(results: Results, driver: str, topology: str, case: Case) -> list[Results]:
    return _select(results["delayed"], driver=driver, topology=topology, **case._asdict())


def _round_trips(runs: list[Results], page: str) -> str:
    waits = ((run["pages"][page]["seconds"] - run["pages"][page]["cpu"]) / run["round_trip"] for run in runs)
    return f"{statistics.median(waits):.1f}"


def _cpu_tables(results: Results) -> list[str]:
    apps, masters = [], []
    for driver, (cart, lanes) in itertools.product(results["drivers"], driver_cpu.CASES):
        runs = _select(results["runs"], driver=driver, cart=cart, lanes=lanes)
        title = DRIVERS[driver].title
        apps.append([title, cart + (f", {lanes} visitors" if lanes > 1 else ""),
                     *(_over_stock(runs, "app", [page]) for page in PAGES),
                     *(f"{_microseconds(runs, 'holdfast', counter)} / {_microseconds(runs, 'stock', counter)}"
                       for counter in ("app", "master")), _microseconds(runs, "holdfast", "daemon")])
        if lanes > 1:
            masters.append([title, *(_over_stock(runs, "master", [page]) for page in PAGES)])
    return [table(["App's CPU over the stock store's", "Session", *PAGES, "App, µs", "Master, µs", "Daemon, µs"],
                  apps, text_columns=2),
            paragraph("Microseconds are per page, as the mean of the five, with Holdfast / with the stock store."),
            table([f"Master's CPU over the stock store's, {LANES_MAX} visitors", *PAGES], masters)]


def _delay_tables(results: Results) -> list[str]:
    trips, parallel = [], []
    for driver, (topology, cases) in itertools.product(results["drivers"], driver_round_trips.CASES.items()):
        title = DRIVERS[driver].title
        trips += [[title, f"{'Stock store' if case.store == 'stock' else topology}, {case.cart}",
                   *(_round_trips(_delayed(results, driver, topology, case), page) for page in PAGES)]
                  for case in cases if case.lanes == 1]
        many, one = (_delayed(results, driver, topology, case) for case in (MANY, ONE))
        # The runs hold the time per request.
        parallel.append([title, topology, *(
            _median_ratio(_means(many, "seconds", [page]), _means(one, "seconds", [page]), MANY.lanes)
            for page in PAGES)])
    return [table(["Round trips", "Setup", *PAGES], trips, text_columns=2),
            table([f"Time for {MANY.lanes} visitors over one", "Setup", *PAGES], parallel, text_columns=2)]


def _login_table(results: Results) -> str:
    rows = []
    for counter, title in {"master": "Master's CPU", "daemon": "Daemon's CPU", "seconds": "Time, on loopback"}.items():
        ordinary, full = ([1e6 * run[user][counter] for run in results["logins"]] for user in ("ordinary", "full"))
        rows.append([title, spread(ordinary), spread(full), _median_ratio(full, ordinary)])
    return table(["A login, µs", "A user's first", "At `sessions.perUserMax`", "Ratio"], rows)


def markdown(results: Results) -> str:
    return "\n\n".join([*_cpu_tables(results), *_delay_tables(results), _login_table(results), paragraph(
        f"Rounds: {results['rounds']} for CPU time, and {results['delayed_rounds']} with "
        f"{1000 * ROUND_TRIP_SECONDS:g} ms per round trip. The round trips of large sessions are from one round.")])


def headline(results: Results) -> str:
    rows = [[*DRIVERS[driver],
             *(_over_stock(_select(results["runs"], driver=driver, cart=cart, lanes=1), "app")
               for cart in HEADLINE_CARTS),
             *(_round_trips(_delayed(results, driver, "Sentinel", ONE), page) for page in HEADLINE_PAGES)]
            for driver in results["drivers"]]
    return table(["Driver", "Stock store", *(f"CPU, {cart}" for cart in HEADLINE_CARTS), *HEADLINE_PAGES], rows,
                 text_columns=2)


DRIVER_COST = Section(measure, markdown, headline=headline)

# SPDX-License-Identifier: Apache-2.0
"""The section `pages`: how many round trips between hosts a PHP page spends on its session."""
import itertools
import json
import statistics
import subprocess
import sys
import time

import resp
from hostlab import labs
from hostlab.lab import Setup

from . import HERE
from .host_loss import in_namespace
from .section import Options, Results, Section, paragraph, table

ROUNDS = 12
# Long enough that CPU time hardly counts.
ROUND_TRIP_SECONDS = 0.01
PAGES = {"read": "Reads", "save": "Saves", "login": "Logs in"}
COLUMNS = {("sentinel", "phpredis"): "phpredis on the master", ("sentinel", "holdfast"): "Holdfast, Sentinel",
           ("cluster", "holdfast"): "Holdfast, cluster"}


def ping_seconds(master: resp.Connection) -> float:
    began = time.monotonic()
    master.call("PING")
    return time.monotonic() - began


def run_visits(mode: str, rounds: int) -> list[Results]:
    """Must run in a namespace in which it can create hosts."""
    runs = []
    with labs.create(Setup.for_round(0, is_cluster=mode == "cluster", timeout_milliseconds=30_000)) as lab:
        lab.start_replicated()
        host, node = lab.add_app_host(), lab.first_master
        lab.delay_packets(ROUND_TRIP_SECONDS / 2, jitter=0)
        with lab.network.inside(host), resp.Connection((node.host, node.port)) as master:
            addresses = {"holdfast": lab.start_holdfastd(settings=lab.recommended_settings()).socket,
                         "phpredis": f"{node.host}:{node.port}"}
            stores = [store for where, store in COLUMNS if where == mode]
            for _, locks, store in itertools.product(range(rounds), "01", stores):
                command = ["php", str(HERE / "visit.php"), store, addresses[store], locks]
                seconds = json.loads(subprocess.check_output(command))
                unit = min(ping_seconds(master) for _ in range(3))
                runs.append({"mode": mode, "store": store, "locks": locks == "1",
                             **{page: seconds[page] / unit for page in PAGES}})
    return runs


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    commands = [in_namespace("page_cost", mode, str(rounds)) for mode in ("sentinel", "cluster")]
    outputs = [subprocess.check_output(command) for command in commands]
    return {"rounds": rounds, "runs": [run for output in outputs for run in json.loads(output)]}


def markdown(results: Results) -> str:
    def cell(page: str, *case: object) -> str:
        counts = (run[page] for run in results["runs"] if (run["mode"], run["store"], run["locks"]) == case)
        return f"{statistics.median(counts):.1f}"

    rows = [[title + (", locked" if locks else ""), *(cell(page, *column, locks) for column in COLUMNS)]
            for locks in (False, True) for page, title in PAGES.items()]
    return table(["Round trips per page", *COLUMNS.values()], rows) + "\n\n" + paragraph(
        f"Medians of {results['rounds']} visits, with {1000 * ROUND_TRIP_SECONDS:g} ms per round trip.")


PAGE_COST = Section(measure, markdown)

if __name__ == "__main__":
    print(json.dumps(run_visits(sys.argv[1], int(sys.argv[2]))))

# SPDX-License-Identifier: Apache-2.0
"""The section `slow-nodes`: how much of its write rate an app keeps while one node is slow."""
import itertools
import json

import children

from .host_loss import in_namespace
from .section import Options, Results, Section, paragraph, progress, spread, table
from .slow_trial import CLIENTS, FAULTS, ROLES

ROUNDS = 3
ROWS = list(itertools.product(reversed(ROLES), FAULTS))


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    trials = [(client, *row, str(number)) for number in range(rounds) for row in ROWS for client in CLIENTS]
    commands = [in_namespace("slow_trial", *trial) for trial in trials]
    runs, failures = [], []
    for index, output in children.run_concurrently(commands, options.jobs):
        client, role, fault, number = trials[index]
        title = f"{client}, {role} {fault}, round {int(number) + 1}"
        if output is None:
            failures.append(f"{title}: the trial failed")
            progress(failures[-1])
            continue
        runs.append({"client": client, "node": f"{role} {fault}", **json.loads(output)})
        progress(f"{title}: {runs[-1]['share']:.2f} of {runs[-1]['before']:.0f} writes per second")
    return {"rounds": rounds, "jobs": options.jobs, "runs": runs, "failures": failures}


def markdown(results: Results) -> str:
    def cell(node: str, client: str) -> str:
        runs = [run for run in results["runs"] if (run["node"], run["client"]) == (node, client)]
        if not runs:
            return "failed"
        errors = max(run["errors"] for run in runs)
        return spread((run["share"] for run in runs), 2) + (f", up to {errors:,} errors" if errors else "")

    nodes = [" ".join(row) for row in ROWS]
    rows = [[node, *(cell(node, client) for client in CLIENTS)] for node in nodes]
    return "\n\n".join([table(["Slow node", *CLIENTS], rows), paragraph(
        f"Runs per cell: {results['rounds']}, with {results['jobs']} topologies at a time.")])


SLOW_NODES = Section(measure, markdown)

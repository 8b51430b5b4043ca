# SPDX-License-Identifier: Apache-2.0
"""The section `slow-nodes`: how much of its write rate an app keeps while one node is slow."""
import itertools

from .batch import Job, run_batch
from .host_loss import in_namespace
from .section import Options, Results, Section, paragraph, spread, table
from .slow_trial import CLIENTS, FAULTS, ROLES

ROUNDS = 3
ROWS = list(itertools.product(reversed(ROLES), FAULTS))


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    batch = [Job(f"{client}, {role} {fault}, round {number + 1}", {"client": client, "node": f"{role} {fault}"},
                 in_namespace("slow_trial", client, role, fault, str(number)))
             for number in range(rounds) for role, fault in ROWS for client in CLIENTS]
    results = run_batch(batch, options.jobs, lambda run: f"{run['share']:.2f} of {run['before']:.0f} writes per second")
    return {"rounds": rounds, **results}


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

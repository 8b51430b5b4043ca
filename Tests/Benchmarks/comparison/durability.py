# SPDX-License-Identifier: Apache-2.0
"""The sections `durability` and `delay`: replicated writes, next to asynchronous ones on the same servers."""
import json
import subprocess

from . import server_files
from .host_loss import in_namespace
from .lab import Lab
from .section import Options, Results, Section, paragraph, spread, table
from .throughput import Target, Workload, interleave, ratio, values
from .variations import ASYNCHRONOUS

ROUNDS = 12
WORKLOADS = [Workload("SET", 1), Workload("SET", 50), Workload("SET", 50, 16)]
INIT_OPTIONS = {"async": ASYNCHRONOUS, "in-sync": ()}


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    with Lab(server_files.minimal(30_000)) as lab:
        lab.start_replicated()
        targets = [Target(name, lab, lab.start_recommended(name, each)) for name, each in INIT_OPTIONS.items()]
        runs = interleave(targets, WORKLOADS, rounds, options.seconds)
    return {"rounds": rounds, "seconds": options.seconds, "runs": runs}


def measure_with_delay(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    output = subprocess.check_output(in_namespace("delay_trial", str(rounds), str(options.seconds)))
    return {"rounds": rounds, "seconds": options.seconds, "runs": json.loads(output)}


def _table(results: Results, title: str, key: str, scale: float) -> str:
    rows = []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        plain, durable = (values(results, key, load, name) for name in INIT_OPTIONS)
        rows.append([load, *(spread((value * scale for value in each), 1) for each in (plain, durable)),
                     ratio(durable, plain)])
    return table([title, "Asynchronous", "Recommended (in-sync)", "Ratio"], rows)


def markdown(results: Results) -> str:
    return "\n\n".join([
        _table(results, "Thousand requests/s", "requests_per_second", 0.001),
        _table(results, "Proxy CPU per request, µs", "cpu_microseconds", 1),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s.")])


DURABILITY = Section(measure, markdown)
DELAY = Section(measure_with_delay, markdown)

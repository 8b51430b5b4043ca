# SPDX-License-Identifier: Apache-2.0
"""The sections `durability` and `delay`: replicated writes, next to asynchronous ones on the same servers."""
import json
import subprocess

from . import server_files
from .cluster_lab import ClusterLab
from .host_loss import in_namespace
from .lab import Lab
from .section import Options, Results, Section, paragraph, spread, table
from .throughput import Target, Workload, interleave, ratio, values
from .variations import ASYNCHRONOUS

ROUNDS = 12
WORKLOADS = [Workload("SET", 1), Workload("SET", 50), Workload("SET", 50, 16)]
CLUSTER_WORKLOADS = [Workload(command, 50, pipeline) for command in ("SETEX", "INCR") for pipeline in (1, 16)]
INIT_OPTIONS = {"async": ASYNCHRONOUS, "in-sync": ()}


def _runs(kind: type[Lab], workloads: list[Workload], rounds: int, seconds: float) -> list[Results]:
    with kind(server_files.minimal(30_000)) as lab:
        lab.start_replicated()
        targets = [Target(name, lab, lab.start_recommended(name, each)) for name, each in INIT_OPTIONS.items()]
        return interleave(targets, workloads, rounds, seconds)


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    return {"rounds": rounds, "seconds": options.seconds, "runs": _runs(Lab, WORKLOADS, rounds, options.seconds),
            "cluster": {"runs": _runs(ClusterLab, CLUSTER_WORKLOADS, rounds, options.seconds)}}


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
    return table([title, "Asynchronous", "Durable (default)", "Ratio"], rows)


def markdown(results: Results) -> str:
    return "\n\n".join([
        _table(results, "Thousand requests/s", "requests_per_second", 0.001),
        _table(results, "Proxy CPU per request, µs", "cpu_microseconds", 1),
        _table(results["cluster"], "Masters' CPU per request on a cluster, µs", "masters_microseconds", 1),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s.")])


DURABILITY = Section(measure, markdown)
DELAY = Section(measure_with_delay, markdown)

# SPDX-License-Identifier: Apache-2.0
"""The section `durability`: the throughput of replicated writes, next to asynchronous ones on the same servers."""
from . import server_files
from .lab import Lab
from .section import Options, Results, Section, paragraph, spread, table
from .throughput import Target, Workload, interleave, ratio, values

ROUNDS = 12
WORKLOADS = [Workload("SET", 1), Workload("SET", 50), Workload("SET", 50, 16)]
SETTINGS = {"async": [], "in-sync": ["durability.mode=replicated", "durability.replicas=in-sync"]}


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    with Lab(server_files.minimal(30_000)) as lab:
        lab.start_replicated()
        targets = [Target(name, lab, lab.start_holdfastd(name, settings)) for name, settings in SETTINGS.items()]
        runs = interleave(targets, WORKLOADS, rounds, options.seconds)
    return {"rounds": rounds, "seconds": options.seconds, "runs": runs}


def markdown(results: Results) -> str:
    rows = []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        plain, durable = (values(results, "requests_per_second", load, name) for name in SETTINGS)
        rows.append([load, *(spread((rate / 1000 for rate in each), 1) for each in (plain, durable)),
                     ratio(durable, plain)])
    return "\n\n".join([
        table(["Thousand requests/s", *(f"`{name}`" for name in SETTINGS), "Ratio"], rows),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s.")])


DURABILITY = Section(measure, markdown)

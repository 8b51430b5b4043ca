# SPDX-License-Identifier: Apache-2.0
"""The section `cluster`: Holdfast's CPU time per GET on three masters, next to one master and to cluster proxies."""
import shutil
import statistics

from . import peers, server_files
from .cluster_lab import ClusterLab
from .lab import Lab
from .section import Options, Results, Section, paragraph, progress, spread, table
from .throughput import Target, Workload, fill, interleave, ratio, values

# With two, three or four targets, each runs equally often in every position.
ROUNDS = 12
WORKLOADS = [Workload("GET", 50), Workload("GET", 50, 16)]
THREE_MASTERS = "Holdfast, three masters"
ONE_MASTER = "Holdfast, one master"


def measure(options: Options) -> Results:
    rounds, files = options.rounds or ROUNDS, server_files.minimal(30_000)
    found = {name: path for name in peers.CLUSTER_PROXIES if (path := shutil.which(name))}
    for name in sorted(peers.CLUSTER_PROXIES.keys() - found.keys()):
        progress(f"{name} is not in PATH, so it is not measured")
    with Lab(files) as single, ClusterLab(files) as cluster:
        single.start_replicated()
        cluster.start_replicated()
        targets = [Target(THREE_MASTERS, cluster, cluster.start_recommended()),
                   Target(ONE_MASTER, single, single.start_recommended())]
        for target in targets:
            fill(target.proxy.socket)
        targets += [Target(name, cluster, peers.CLUSTER_PROXIES[name](cluster, path)) for name, path in found.items()]
        runs = interleave(targets, WORKLOADS, rounds, options.seconds)
    return {"rounds": rounds, "seconds": options.seconds, "proxies": list(found), "peers": peers.versions(*found),
            "runs": runs}


def markdown(results: Results) -> str:
    names = [THREE_MASTERS, ONE_MASTER, *results["proxies"]]
    costs, rates = [], []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        ours, single, *others = (values(results, "cpu_microseconds", load, name) for name in names)
        costs.append([load, *(spread(each, 2) for each in (ours, single, *others)), ratio(ours, single),
                      ratio(ours, min(others, key=statistics.median)) if others else "–"])
        rates.append([load, *(spread(rate / 1000 for rate in values(results, "requests_per_second", load, name))
                              for name in names)])
    return "\n\n".join([
        table(["Proxy CPU per request, µs", *names, "Ratio to one master", "Ratio to best peer"], costs),
        table(["Thousand requests/s", *names], rates),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s. "
                  f"Peers: {', '.join(results['peers']) or 'none found'}.")])


CLUSTER = Section(measure, markdown)

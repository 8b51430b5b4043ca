# SPDX-License-Identifier: Apache-2.0
"""The section `cpu`: each proxy's CPU time per request and its throughput, under redis-benchmark."""
import csv
import statistics
from pathlib import Path
from typing import NamedTuple

import cpu
import resp
from topology import HOST

from . import peers, server_files
from .lab import Lab, Proxy, ask, info
from .load import VALUE_BYTES
from .section import Options, Results, Section, paragraph, progress, spread, table

ROUNDS = 7
KEYS = 100_000
WARMUP_REQUESTS = 10_000
PEERS = ["nutcracker", "HAProxy"]


class Workload(NamedTuple):
    command: str
    clients: int
    pipeline: int = 1

    @property
    def title(self) -> str:
        return f"`{self.command}`, " + (f"pipeline of {self.pipeline}" if self.pipeline > 1
                                        else f"{self.clients} clients")


WORKLOADS = [Workload("GET", 50), Workload("SETEX", 50), Workload("GET", 200), Workload("GET", 50, 16),
             Workload("SETEX", 50, 16)]


def fill(lab: Lab) -> None:
    """Creates every key that redis-benchmark can choose, so that each GET returns a value."""
    with resp.Connection((HOST, lab.master_port)) as redis:
        for first in range(0, KEYS, 100):
            redis.pipeline([("SETEX", f"key:{number:012}", 86400, "x" * VALUE_BYTES)
                            for number in range(first, first + 100)])


def benchmark(lab: Lab, name: str, proxy: Proxy, workload: Workload, requests: int) -> dict[str, float]:
    command = ["redis-benchmark", "--csv", "-s", proxy.socket, "-n", str(requests), "-r", str(KEYS),
               "-c", str(workload.clients), "-P", str(workload.pipeline), workload.command, "key:__rand_int__"]
    if workload.command == "SETEX":
        command += ["86400", "x" * VALUE_BYTES]
    Path(lab.folder, "benchmark.log").unlink(missing_ok=True)
    ask(lab.master_port, "CONFIG", "RESETSTAT")
    before = cpu.process_seconds(proxy.process)
    status = lab.run("benchmark", command[0], command).wait(600)
    seconds = cpu.process_seconds(proxy.process) - before
    if status != 0:
        raise RuntimeError(f"redis-benchmark failed on {name}:\n{lab.log_of('benchmark')}")
    executed = int(info(lab.master_port, "stats")["total_commands_processed"])
    if name != "Floor" and executed < requests:
        raise RuntimeError(f"{name} forwarded only {executed} of {requests} requests to Redis")
    *_, report = csv.DictReader(lab.log_of("benchmark", 2).splitlines())
    return {"cpu_microseconds": seconds * 1e6 / requests, "requests_per_second": float(report["rps"])}


def measure(options: Options) -> Results:
    rounds, runs = options.rounds or ROUNDS, []
    with Lab(server_files.minimal(30_000)) as lab:
        lab.start_single()
        fill(lab)
        proxies = [("Holdfast", lab.start_holdfastd()), ("nutcracker", peers.start_nutcracker(lab)),
                   ("HAProxy", peers.start_haproxy(lab)), ("Floor", peers.start_floor(lab))]
        # redis-benchmark takes a count, not a duration. Each run's rate sets the count of the next.
        rates = {(name, workload): benchmark(lab, name, proxy, workload, WARMUP_REQUESTS)["requests_per_second"]
                 for workload in WORKLOADS for name, proxy in proxies}
        for number in range(rounds):
            for workload in WORKLOADS:
                for name, proxy in proxies:
                    batch = workload.clients * workload.pipeline
                    requests = batch * max(10, round(rates[name, workload] * options.seconds / batch))
                    run = benchmark(lab, name, proxy, workload, requests)
                    rates[name, workload] = run["requests_per_second"]
                    runs.append({"round": number, "load": workload.title, "proxy": name, "requests": requests, **run})
                progress(f"round {number + 1}, {workload.title}: " + ", ".join(
                    f"{run['proxy']} {run['cpu_microseconds']:.2f} µs" for run in runs[-len(proxies):]))
            # No proxy always runs first.
            proxies.append(proxies.pop(0))
    return {"rounds": rounds, "seconds": options.seconds, "peers": peers.versions(*PEERS), "runs": runs}


def markdown(results: Results) -> str:
    def values(key: str, load: str, proxy: str) -> list[float]:
        return [run[key] for run in results["runs"] if (run["load"], run["proxy"]) == (load, proxy)]

    def ratio(ours: list[float], theirs: list[float]) -> str:
        return spread((one / other for one, other in zip(ours, theirs, strict=True)), 2)

    costs, rates = [], []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        ours, *others, floor = (values("cpu_microseconds", load, name) for name in ("Holdfast", *PEERS, "Floor"))
        costs.append([load, *(spread(each, 2) for each in (ours, *others, floor)),
                      ratio(ours, min(others, key=statistics.median)), ratio(ours, floor)])
        ours, *others = (values("requests_per_second", load, name) for name in ("Holdfast", *PEERS))
        rates.append([load, *(spread(rate / 1000 for rate in each) for each in (ours, *others)),
                      ratio(ours, max(others, key=statistics.median))])
    return "\n\n".join([
        table(["Proxy CPU per request, µs", "Holdfast", *PEERS, "Floor", "Ratio to best peer", "Ratio to floor"],
              costs),
        table(["Thousand requests/s", "Holdfast", *PEERS, "Ratio to best peer"], rates),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s. "
                  f"Peers: {', '.join(results['peers'])}.")])


CPU = Section(measure, markdown)

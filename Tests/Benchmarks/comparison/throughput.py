# SPDX-License-Identifier: Apache-2.0
"""The section `cpu`: each proxy's CPU time per request and its throughput, under redis-benchmark."""
import csv
import statistics
from pathlib import Path
from typing import Any, NamedTuple

import cpu
import resp
from process_lab import ProcessLab, Proxy

from . import peers, server_files
from .lab import Lab, ask, info
from .load import VALUE_BYTES
from .section import Options, Results, Section, paragraph, progress, spread, table

ROUNDS = 7
KEYS = 100_000
WARMUP_REQUESTS = 10_000
PEERS = ["nutcracker", "HAProxy"]
# Like the peers, this variation does not wait for the replicas.
VARIATION = "Holdfast, asynchronous"
NAMES = ["Holdfast", VARIATION, *PEERS]


class Workload(NamedTuple):
    command: str
    clients: int
    pipeline: int = 1

    @property
    def title(self) -> str:
        clients = "1 client" if self.clients == 1 else f"{self.clients} clients"
        return f"`{self.command}`, " + (f"pipeline of {self.pipeline}" if self.pipeline > 1 else clients)


class Target(NamedTuple):
    name: str
    lab: ProcessLab
    proxy: Proxy


WORKLOADS = [Workload("GET", 50), Workload("SETEX", 50), Workload("GET", 200), Workload("GET", 50, 16),
             Workload("SETEX", 50, 16)]


def fill(address: str | tuple[str, int]) -> None:
    """Creates every key that redis-benchmark can choose, so that each GET returns a value."""
    with resp.Connection(address) as redis:
        for first in range(0, KEYS, 100):
            redis.pipeline([("SETEX", f"key:{number:012}", 86400, "x" * VALUE_BYTES)
                            for number in range(first, first + 100)])


def benchmark(target: Target, workload: Workload, requests: int) -> dict[str, float]:
    name, lab, proxy = target
    command = ["redis-benchmark", "--csv", "-s", proxy.socket, "-n", str(requests), "-r", str(KEYS),
               "-c", str(workload.clients), "-P", str(workload.pipeline), workload.command,
               "counter:__rand_int__" if workload.command == "INCR" else "key:__rand_int__"]
    command += {"SET": ["x" * VALUE_BYTES], "SETEX": ["86400", "x" * VALUE_BYTES]}.get(workload.command, [])
    Path(lab.folder, "benchmark.log").unlink(missing_ok=True)
    ports = lab.master_ports if isinstance(lab, Lab) else []
    for port in ports:
        ask(port, "CONFIG", "RESETSTAT")
    masters = [lab.ports[port] for port in ports]
    before, masters_before = cpu.process_seconds(proxy.process), cpu.process_seconds(*masters)
    status = lab.run("benchmark", command[0], command).wait(600)
    seconds = cpu.process_seconds(proxy.process) - before
    masters_seconds = cpu.process_seconds(*masters) - masters_before
    if status != 0:
        raise RuntimeError(f"redis-benchmark failed on {name}:\n{lab.log_of('benchmark')}")
    executed = sum(int(info(port, "stats")["total_commands_processed"]) for port in ports)
    if ports and name != "Floor" and executed < requests:
        raise RuntimeError(f"{name} forwarded only {executed} of {requests} requests to Redis")
    *_, report = csv.DictReader(lab.log_of("benchmark", 2).splitlines())
    return {"cpu_microseconds": seconds * 1e6 / requests, "masters_microseconds": masters_seconds * 1e6 / requests,
            "requests_per_second": float(report["rps"])}


def interleave(targets: list[Target], workloads: list[Workload], rounds: int, seconds: float) -> list[dict[str, Any]]:
    """Runs every workload on every target in each round, and returns the runs."""
    runs = []
    # redis-benchmark takes a count, not a duration. Each run's rate sets the count of the next.
    rates = {(target.name, workload): benchmark(target, workload, WARMUP_REQUESTS)["requests_per_second"]
             for workload in workloads for target in targets}
    for number in range(rounds):
        for workload in workloads:
            for target in targets:
                batch = workload.clients * workload.pipeline
                requests = batch * max(10, round(rates[target.name, workload] * seconds / batch))
                run = benchmark(target, workload, requests)
                rates[target.name, workload] = run["requests_per_second"]
                runs.append({"round": number, "load": workload.title, "proxy": target.name, "requests": requests,
                             **run})
            progress(f"round {number + 1}, {workload.title}: " + "; ".join(
                f"{run['proxy']} {run['cpu_microseconds']:.2f} µs" for run in runs[-len(targets):]))
        # No proxy always runs first.
        targets = [*targets[1:], targets[0]]
    return runs


def measure(options: Options) -> Results:
    rounds = options.rounds or ROUNDS
    with Lab(server_files.minimal(30_000)) as lab:
        lab.start_replicated()
        fill(lab.master_address())
        proxies = [("Holdfast", lab.start_holdfastd()),
                   (VARIATION, lab.start_holdfastd("async", ["durability.mode=async"])),
                   ("nutcracker", peers.start_nutcracker(lab)),
                   ("HAProxy", peers.start_haproxy(lab, nodes=[lab.master_address()])),
                   ("Floor", peers.start_floor(lab))]
        runs = interleave([Target(name, lab, proxy) for name, proxy in proxies], WORKLOADS, rounds, options.seconds)
    return {"rounds": rounds, "seconds": options.seconds, "peers": peers.versions(*PEERS), "runs": runs}


def values(results: Results, key: str, load: str, proxy: str) -> list[float]:
    return [run[key] for run in results["runs"] if (run["load"], run["proxy"]) == (load, proxy)]


def ratio(ours: list[float], theirs: list[float]) -> str:
    return spread((one / other for one, other in zip(ours, theirs, strict=True)), 2)


def headline(results: Results) -> str:
    rows = []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        ours, _, *others, floor = columns = [values(results, "cpu_microseconds", load, name)
                                             for name in (*NAMES, "Floor")]
        rows.append([load, *(spread(each, 2) for each in columns),
                     ratio(ours, min(others, key=statistics.median)), ratio(ours, floor)])
    return table(["Proxy CPU per request, µs", *NAMES, "Floor", "Ratio to best peer", "Ratio to floor"], rows)


def markdown(results: Results) -> str:
    rows = []
    for load in dict.fromkeys(run["load"] for run in results["runs"]):
        ours, _, *others = columns = [values(results, "requests_per_second", load, name) for name in NAMES]
        rows.append([load, *(spread(rate / 1000 for rate in each) for each in columns),
                     ratio(ours, max(others, key=statistics.median))])
    return "\n\n".join([
        table(["Thousand requests/s", *NAMES, "Ratio to best peer"], rows),
        paragraph(f"Rounds: {results['rounds']}, with runs of about {results['seconds']:g} s. "
                  f"Peers: {', '.join(results['peers'])}.")])


CPU = Section(measure, markdown, headline=headline)

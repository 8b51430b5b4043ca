# SPDX-License-Identifier: Apache-2.0
"""The sections `failover`, `shipped` and `cluster-failover`: every client through every fault, several times."""
import dataclasses
import json
import statistics
import sys
from dataclasses import dataclass

from . import chart, peers
from .batch import Job, run_batch
from .host_trial import PARTITION_SECONDS, HostFault
from .section import Options, Results, Section, paragraph, spread, table
from .trial import FREEZE_SECONDS, Client, Fault, Trial
from .variations import ASYNCHRONOUS, OPTED_OUT

ROUNDS = 3
FAULT_TITLES = {"kill": "Master killed", "host loss": "Master's host lost", "switchover": "Switchover",
                "partition": f"Partition for {PARTITION_SECONDS} s",
                **{fault: f"Master frozen for {seconds} s" for fault, seconds in FREEZE_SECONDS.items()}}
COLUMNS = [chart.Column("pause", "Pause", 2, " s"), chart.Column("errors", "Errors"),
           chart.Column("lost", "Writes lost")]


@dataclass(frozen=True)
class Comparison:
    clients: dict[str, Client]
    # The slowest first, so that the last trials end at about the same time.
    faults: list[Fault | HostFault]
    peers: list[str]
    uses_examples: bool = True
    is_cluster: bool = False

    def command(self, client: Client, fault: Fault, number: int) -> list[str]:
        """The command that runs one trial and prints its result as JSON."""
        trial = Trial(client, fault, self.uses_examples, number, self.is_cluster)
        return [sys.executable, "-m", f"{__package__}.trial", json.dumps(dataclasses.asdict(trial))]

    def measure(self, options: Options) -> Results:
        rounds = options.rounds or ROUNDS
        batch = [Job(f"{name}, {fault}, round {number + 1}", {"client": name, "fault": fault, "round": number},
                     self.command(client, fault, number))
                 for number in range(rounds) for fault in self.faults for name, client in self.clients.items()]
        results = run_batch(batch, options.jobs,
                            lambda run: f"pause {run['pause']:.2f} s, {run['errors']} errors, {run['lost']} lost")
        return {"rounds": rounds, "peers": peers.versions(*self.peers), "clients": list(self.clients), **results}


def _grouped(results: Results) -> dict[str, dict[str, list[Results]]]:
    """The runs by the fault's title, then by client."""
    groups: dict[str, dict[str, list[Results]]] = {}
    for fault, title in FAULT_TITLES.items():
        for client in results["clients"]:
            if runs := [run for run in results["runs"] if (run["fault"], run["client"]) == (fault, client)]:
                groups.setdefault(title, {})[client] = runs
    return groups


def markdown(results: Results) -> str:
    rows = [[fault if index == 0 else "", client,
             *(spread((run[column.key] for run in runs), column.digits, column.unit) for column in COLUMNS)]
            for fault, clients in _grouped(results).items() for index, (client, runs) in enumerate(clients.items())]
    note = f"Runs per row: {results['rounds']}, with {results['jobs']} topologies at a time."
    if results["peers"]:
        note += f" Peers: {', '.join(results['peers'])}."
    if repeated := sum(run["promotions"] > 1 for run in results["runs"]):
        note += f" In {repeated} of the {len(results['runs'])} runs, there was more than one failover."
    return table(["Fault", "Client", *(column.title for column in COLUMNS)], rows, 2) + "\n\n" + paragraph(note)


def draw(results: Results) -> str:
    return chart.draw(COLUMNS, {
        fault: [chart.Row(client, {column.key: statistics.median(run[column.key] for run in runs)
                                   for column in COLUMNS}, is_highlighted=client.startswith("Holdfast"))
                for client, runs in clients.items()]
        for fault, clients in _grouped(results).items()})


HOLDFAST = {"Holdfast, recommended setup": Client(proxy="holdfastd"),
            "Holdfast, asynchronous durability": Client(proxy="holdfastd", init_options=ASYNCHRONOUS),
            "Holdfast, asynchronous, without fast failover": Client(proxy="holdfastd", init_options=OPTED_OUT)}

FAILOVER = Section(Comparison({
    **HOLDFAST,
    "redis-py with Sentinel": Client(),
    "redis-py with Sentinel and retries": Client("redis-py with retries"),
    "phpredis with Sentinel": Client("phpredis"),
    "HAProxy with role checks": Client(proxy="haproxy"),
}, ["freeze", "switchover", "kill"], ["redis-py", "phpredis", "HAProxy"], uses_examples=False).measure, markdown, draw)

SHIPPED = Section(Comparison({
    **HOLDFAST,
    "redis-py with Sentinel and retries": Client("redis-py with retries"),
}, ["long freeze", "switchover", "kill"], ["redis-py"], uses_examples=True).measure, markdown, draw)

CLUSTER_FAILOVER = Section(Comparison({
    **HOLDFAST,
    "redis-py in cluster mode": Client(),
    "redis-py in cluster mode with retries": Client("redis-py with retries"),
}, ["long freeze", "kill", "switchover"], ["redis-py"], uses_examples=False, is_cluster=True).measure, markdown, draw)

# SPDX-License-Identifier: Apache-2.0
"""The section `replicas`: how long writes pause while a replica fails, restarts, joins or is replaced."""
import itertools

from .batch import Job, run_batch
from .event_trial import TOPOLOGIES
from .host_loss import in_namespace
from .replica_trial import EVENTS
from .section import Options, Results, Section, paragraph, spread, table

ROUNDS = 3


def measure(options: Options) -> Results:
    if unknown := [name for name in options.events if name not in EVENTS]:
        raise RuntimeError(f"unknown event '{unknown[0]}'; choose from {'; '.join(EVENTS)}")
    rounds = options.rounds or ROUNDS
    trials = itertools.product(options.events or reversed(EVENTS), range(rounds), TOPOLOGIES)
    batch = [Job(f"{servers}, {event}, replicas: {count}, round {number + 1}",
                 {"topology": servers, "replicas": count, "event": event, "round": number},
                 in_namespace("replica_trial", servers, str(count), event, str(number)))
             for event, number, servers in trials for count in EVENTS[event].replica_counts]
    return {"rounds": rounds, **run_batch(batch, options.jobs, _summary)}


def _summary(run: Results) -> str:
    return "; ".join(f"{name}: pause {seen['pause']:.2f} s, {seen['errors']} errors, {seen['lost']} lost"
                     for name, seen in run["clients"].items())


def _pause(runs: list[Results], servers: str, client: str) -> str:
    pauses = [run["clients"][client]["pause"] for run in runs
              if run["topology"] == servers and client in run["clients"]]
    return spread(pauses, 2, " s") if pauses else "–"


def _worst(runs: list[Results], figure: str) -> str:
    return f"{max(run['clients']['holdfast'][figure] for run in runs):,}"


def markdown(results: Results) -> str:
    columns = list(itertools.product(TOPOLOGIES, ("holdfast", "plain")))
    rows = [[event.title, str(count), *(_pause(runs, *column) for column in columns), _worst(runs, "errors"),
             _worst(runs, "lost")]
            for name, event in EVENTS.items() for count in event.replica_counts
            if (runs := [run for run in results["runs"] if (run["event"], run["replicas"]) == (name, count)])]
    header = ["Event", "Replicas", *(servers + (", plain" if client == "plain" else "") for servers, client in columns)]
    return table([*header, "Errors", "Lost writes"], rows) + "\n\n" + paragraph(
        f"Runs per pause: {results['rounds']}, with {results['jobs']} topologies at a time. Errors and lost writes are "
        "Holdfast's, and the highest of any run.")


REPLICAS = Section(measure, markdown)

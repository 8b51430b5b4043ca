# SPDX-License-Identifier: Apache-2.0
"""The sections `events` and `guarded-events`: what apps see during crashes, restarts and other routine events."""
import itertools
from collections.abc import Collection

from hostlab.oracle import ANOMALIES
from routine_events import Event

from .batch import Job, run_batch
from .event_trial import TOPOLOGIES
from .guarded import EVENTS_WITH_GUARD, EVENTS_WITHOUT_GUARD
from .host_loss import in_namespace
from .section import Options, Results, Section, paragraph, spread, table

ROUNDS = 3
# The events of `events` that the manual shows.
HEADLINE_EVENTS = ("kill", "lost host", "switchover", "crash and restart", "rolling reboot", "replica stalls",
                   "full disk", "freeze")


def measure(options: Options, events: dict[str, Event], *flags: str) -> Results:
    if unknown := [name for name in options.events if name not in events]:
        raise RuntimeError(f"unknown event '{unknown[0]}'; choose from {'; '.join(events)}")
    rounds = options.rounds or ROUNDS
    # The slowest come first, so that the last trials end at about the same time.
    trials = itertools.product(options.events or reversed(events), range(rounds), TOPOLOGIES)
    batch = [Job(f"{servers}, {event}, round {number + 1}", {"topology": servers, "event": event, "round": number},
                 in_namespace("event_trial", servers, event, str(number), *flags)) for event, number, servers in trials]
    return {"rounds": rounds, **run_batch(batch, options.jobs, _summary)}


def _summary(run: Results) -> str:
    faults = run["errors"] | run["anomalies"]
    return f"pause {run['pause']:.2f} s" + "".join(f", {count} {name}" for name, count in faults.items())


def _pause(runs: list[Results], servers: str) -> str:
    pauses = [run["pause"] for run in runs if run["topology"] == servers]
    return spread(pauses, 2, " s") if pauses else "–"


def _faults(runs: list[Results]) -> list[str]:
    def worst(group: str, name: str) -> str:
        return f"{max(run[group].get(name, 0) for run in runs):,}"

    codes = sorted({code for run in runs for code in run["errors"]} - {"UNCERTAIN"})
    faults = [f"{worst('errors', code)} `{code}`" for code in codes]
    faults += [f"{count} {name}" for name in ANOMALIES if (count := worst("anomalies", name)) != "0"]
    return [worst("errors", "UNCERTAIN"), ", ".join(faults) or "0"]


def _table(results: Results, names: Collection[str]) -> str:
    rows = [[event.title, *(_pause(runs, servers) for servers in TOPOLOGIES), *_faults(runs)]
            for name, event in EVENTS_WITH_GUARD.items()
            if name in names and (runs := [run for run in results["runs"] if run["event"] == name])]
    return table(["Event", *(f"Pause, {servers}" for servers in TOPOLOGIES), "`UNCERTAIN`", "Other faults"], rows)


def markdown(results: Results, omitted: Collection[str] = ()) -> str:
    return _table(results, EVENTS_WITH_GUARD.keys() - omitted) + "\n\n" + paragraph(
        f"Runs per pause: {results['rounds']}, with {results['jobs']} topologies at a time. Each count is the highest "
        "of any run.")


ROUTINE_EVENTS = Section(lambda options: measure(options, EVENTS_WITHOUT_GUARD),
                         lambda results: markdown(results, HEADLINE_EVENTS),
                         headline=lambda results: _table(results, HEADLINE_EVENTS))
GUARDED_EVENTS = Section(lambda options: measure(options, EVENTS_WITH_GUARD, "--guard"), markdown)

# SPDX-License-Identifier: Apache-2.0
"""Judges the history of one app in cluster_apps.py.

All of an app's processes append to one file, which therefore orders their events without relying on Redis or a clock.
An operation is a job, or a round of cache calls. Each line is one of these:

    phase NAME      the test begins a phase
    begin N         the app is about to send operation N
    ack N           the job was enqueued, or the cache's write returned
    error N TEXT    a call raised an error
    done N          the job ran, or the cache returned what was written
"""
import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import StrEnum

# What the manual allows for a command that is in flight when its master crashes.
CRASH_ERROR = re.compile(r"UNCERTAIN|Connection (closed|lost|reset)")


class Phase(StrEnum):
    START = "start"
    GATHERING = "first resharding"
    CRASH = "crash"
    RECOVERY = "recovery"
    RESHARDING = "second resharding"
    END = "end"


@dataclass(frozen=True)
class Limits:
    """What the manual allows the faults to cost an app."""
    # The most operations that can be in flight at the crash. This bounds dropped jobs, repeats and errors, each.
    in_flight: int
    # A scan can miss keys during a failover or a resharding.
    scans: bool = False
    # Whether the promoted replica received this job, so that only its worker can have dropped it.
    was_replicated: Callable[[int], bool] = lambda _: False

    def may_lose(self, number: int, phase: Phase) -> bool:
        if self.scans:
            return phase in (Phase.GATHERING, Phase.CRASH, Phase.RESHARDING)
        return phase == Phase.CRASH and self.was_replicated(number)


@dataclass
class History:
    # The phase in which each operation began.
    phases: dict[int, Phase] = field(default_factory=dict)
    acknowledged: set[int] = field(default_factory=set)
    runs: Counter[int] = field(default_factory=Counter)
    errors: dict[int, str] = field(default_factory=dict)

    @classmethod
    def parse(cls, text: str) -> "History":
        history, phase = cls(), Phase.START
        # The last element is empty, or a line that is still being written.
        for line in text.split("\n")[:-1]:
            match line.split(" ", 2):
                case ["phase", *name]:
                    phase = Phase(" ".join(name))
                case ["begin", number]:
                    history.phases[int(number)] = phase
                case ["ack", number]:
                    history.acknowledged.add(int(number))
                case ["done", number]:
                    history.runs[int(number)] += 1
                case ["error", number, error]:
                    history.errors[int(number)] = error
                case _:
                    raise ValueError(f"not an event: {line!r}")
        return history

    @property
    def last(self) -> int:
        return max(self.phases, default=0)

    def done_after(self, number: int) -> int:
        return sum(each > number for each in self.runs)

    def lost(self) -> list[int]:
        return sorted(self.acknowledged - self.runs.keys() - self.errors.keys())

    def lost_without_excuse(self, limits: Limits) -> list[int]:
        return [number for number in self.lost() if not limits.may_lose(number, self.phases[number])]

    def repeated(self) -> list[int]:
        """Lists an operation once for each run after its first."""
        return sorted(number for number, count in self.runs.items() for _ in range(count - 1))

    def violations(self, limits: Limits) -> list[str]:
        found = []
        for phase in Phase:
            allowed = limits.in_flight if phase == Phase.CRASH else 0
            for what, numbers, limit in (("lost", self.lost_without_excuse(limits), 0),
                                         ("not done", [] if limits.scans else self.lost(), allowed),
                                         ("repeated", self.repeated(), allowed),
                                         ("failed", list(self.errors), allowed)):
                affected = [number for number in numbers if self.phases[number] == phase]
                if len(affected) > limit:
                    first = f"{affected[0]} {self.errors.get(affected[0], '')}".strip()
                    found.append(f"{phase}: {len(affected)} {what}, {limit} allowed; the first is {first}")
        unexpected = [error for error in self.errors.values() if not CRASH_ERROR.search(error)]
        return found + [f"an error that the manual does not allow: {error}" for error in unexpected[:1]]

    def summary(self) -> str:
        return (f"{len(self.phases)} operations, {len(self.lost())} lost, {len(self.repeated())} repeated, "
                f"{len(self.errors)} failed")

# SPDX-License-Identifier: Apache-2.0
"""The list of scenarios, and which drivers each one applies to."""
from collections.abc import Callable
from dataclasses import dataclass

SCENARIOS = []


@dataclass
class Scenario:
    run: Callable
    daemon: bool
    needs: str
    unless: str

    @property
    def name(self):
        return self.run.__name__.replace("_", " ")

    def applies_to(self, traits):
        return (not self.needs or self.needs in traits) and self.unless not in traits


def scenario(daemon=False, needs="", unless=""):
    """Registers a scenario. With `daemon`, it does not run on the in-memory backend. The others name traits."""
    def register(run):
        SCENARIOS.append(Scenario(run, daemon, needs, unless))
        return run
    return register

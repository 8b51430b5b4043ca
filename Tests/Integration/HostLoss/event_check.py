# SPDX-License-Identifier: Apache-2.0
"""Runs a routine event as a test, in which no timeout expires and no load ends while writes are waiting."""
import contextlib
import math
import time
from collections.abc import Iterator

from apps import INTERVAL_SECONDS, stop_and_check, wait_for_writes
from hostlab import oracle
from hostlab.lab import HostLab
from routine_events import Event, frozen
from stage import Stage

STALL = "stall"
# Some stalls begin only when a probe has timed out or a sentinel has reconnected, so earlier writes prove nothing.
OBSERVED_SECONDS = 3.0
# Several times a fast failover, and shorter than the sentinels' polling period.
RESUME_SECONDS = 6.0
# If Holdfast leaves a dead master in place, the servers get this timeout, so that the data can still be checked.
RECOVERY_TIMEOUT_MILLISECONDS = 2000


class Stalled(Exception):
    def __init__(self, detail: str) -> None:
        super().__init__(detail)
        self.moment = time.monotonic()


class TestStage(Stage):
    def hold(self, seconds: float = 0.0) -> None:
        moment = time.monotonic() + OBSERVED_SECONDS
        try:
            wait_for_writes([self.app], OBSERVED_SECONDS, RESUME_SECONDS - OBSERVED_SECONDS)
        except RuntimeError:
            waiting = sum(not client.has_written_since(moment) for client in self.app.clients)
            raise Stalled(f"{waiting} of {len(self.app.clients)} clients did not resume within "
                          f"{RESUME_SECONDS:g} s") from None

    def immediately(self) -> contextlib.AbstractContextManager[None]:
        # Freezing the daemon makes it lose this race on every machine.
        return frozen(self.app.daemon.process)

    @contextlib.contextmanager
    def before_sentinels_poll(self) -> Iterator[None]:
        self.lab.set_sentinel_polling(self.lab.setup.timeout_milliseconds)
        try:
            yield
        finally:
            self.lab.set_sentinel_polling()

    def recover(self) -> None:
        # Otherwise, most of a test would be spent waiting for the old master's demotion.
        self.lab.set_sentinel_polling(info_milliseconds=1000, hello_milliseconds=500)
        super().recover()
        self.lab.set_sentinel_polling()


def check(event: Event, lab: HostLab, settings: list[str]) -> oracle.Symptoms:
    lab.set_timeouts(lab.setup.timeout_milliseconds)
    stage = TestStage(lab, settings, INTERVAL_SECONDS, event.needs_ballast)
    symptoms, began, until = {}, time.monotonic(), math.inf
    try:
        event.run(stage)
    except Stalled as stall:
        # Later errors depend on how long the lab takes to end the stall.
        symptoms[STALL], until = str(stall), stall.moment
        if not lab.available([stage.master]):
            lab.set_timeouts(RECOVERY_TIMEOUT_MILLISECONDS)
    stage.recover()
    found = stop_and_check(lab, [stage.app])
    failovers = len(lab.promotions())
    return symptoms | oracle.symptoms(found, stage.app.clients, int(event.is_crash), began, until,
                                      failovers, stops=max(1, failovers) if event.is_abrupt else 0)

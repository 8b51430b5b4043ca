# SPDX-License-Identifier: Apache-2.0
"""Tells a detector that missed a lost host from one that had too little CPU time to decide."""
import contextlib
import os
import time
from pathlib import Path

from hostlab.lab import HostLab

from process_lab import poll

# The detector leaves the failover to the servers if it has not decided by then.
DECISION_SECONDS = 4.0
PROMOTION_SECONDS = 15.0
# The daemon's timeout for a query.
STARVED_SECONDS = 0.5
# About nine times the default share of the CPU.
LAB_NICENESS = -10


class Starved(RuntimeError):
    """A deadline was missed while the machine was overloaded. The case may be rerun."""


def raise_priority() -> None:
    """With autogrouping, Linux gives a whole lab the share of one compiler. Needs root and a session of its own."""
    if os.getsid(0) == os.getpid():
        with contextlib.suppress(OSError):
            Path("/proc/self/autogroup").write_text(str(LAB_NICENESS))


def _run_queue_seconds(lab: HostLab) -> dict[Path, float]:
    """How long each of the lab's threads has waited for a CPU so far."""
    waits = {}
    for process in lab.processes:
        with contextlib.suppress(OSError):
            for path in Path(f"/proc/{process.pid}/task").glob("*/schedstat"):
                waits[path] = int(path.read_text().split()[1]) / 1e9
    return waits


def was_starved(lab: HostLab, seconds: float) -> bool:
    """Whether, over the lab's lifetime of `seconds`, a thread waited for a CPU as often as a starved detector does."""
    # A pause of the whole machine shows only as a jump of the sentinels' clocks.
    if "+tilt" in lab.sentinel_logs():
        return True
    return max(_run_queue_seconds(lab).values(), default=0) / seconds >= STARVED_SECONDS / DECISION_SECONDS


def wait_for_promotion(lab: HostLab) -> None:
    """Call it right after the cut."""
    before, deadline = _run_queue_seconds(lab), time.monotonic() + DECISION_SECONDS
    while not lab.promotions() and time.monotonic() < deadline:
        time.sleep(0.05)
    waited = max((seconds - before.get(thread, 0) for thread, seconds in _run_queue_seconds(lab).items()), default=0)
    try:
        poll("a promotion", lab.promotions, 0.05, PROMOTION_SECONDS - DECISION_SECONDS)
    except RuntimeError:
        problem = f"no promotion within {PROMOTION_SECONDS:g} s; a thread waited {waited:.1f} s for a CPU after the cut"
        raise (Starved if waited >= STARVED_SECONDS else RuntimeError)(problem) from None

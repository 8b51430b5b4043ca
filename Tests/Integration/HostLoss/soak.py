# SPDX-License-Identifier: Apache-2.0
"""One false alarm per seed, under adverse conditions that the seed draws, and the summary of many such runs."""
import contextlib
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from apps import CALM_SECONDS, App, clients_of, stop_and_check, wait_for_writes
from cases import NO_DURABILITY, SERVER_TIMEOUT_MILLISECONDS
from false_alarms import FALSE_ALARMS
from host_checks import expect
from hostlab import oracle
from hostlab.lab import MASTER_HOST, HostLab, Setup

from process_lab import poll

TLS, ACLS, LOSS, LATENCY = "TLS", "ACLs", "2% packet loss", "20 ms latency with jitter"
FORK, BUSY, FLEET, ASYNC = "fork of a large data set", "busy app host", "20 daemons", "asynchronous durability"
# The share of the runs that has each condition.
CONDITIONS = {TLS: 0.5, ACLS: 0.5, LOSS: 0.4, LATENCY: 0.4, FORK: 0.25, BUSY: 0.25, FLEET: 0.2, ASYNC: 0.5}
MODES = ("sentinel", "cluster")
LARGE_KEYS, LARGE_VALUE_BYTES = 1_000_000, 500
CONTROL_SECONDS = 10.0


@dataclass(frozen=True)
class Plan:
    seed: int
    mode: str
    fault: str
    conditions: tuple[str, ...]

    @classmethod
    def draw(cls, seed: int) -> "Plan":
        """Any ten consecutive seeds cover every fault in both modes."""
        generator = random.Random(seed)
        return cls(seed, MODES[seed % len(MODES)], list(FALSE_ALARMS)[seed // len(MODES) % len(FALSE_ALARMS)],
                   tuple(name for name, share in CONDITIONS.items() if generator.random() < share))

    @property
    def labels(self) -> tuple[str, ...]:
        return self.mode, self.fault, *self.conditions

    @property
    def setup(self) -> Setup:
        is_cluster = self.mode == "cluster"
        return Setup(is_cluster, SERVER_TIMEOUT_MILLISECONDS, 1 if is_cluster and ASYNC in self.conditions else 2,
                     uses_tls=TLS in self.conditions, uses_acls=ACLS in self.conditions, seed=self.seed)


@contextlib.contextmanager
def overloaded(lab: HostLab, app: App, seed: int) -> Iterator[None]:
    """Makes the daemon share a core with a busy loop, and stops it at times, as a CPU quota or swapping would."""
    generator, ending, daemon = random.Random(seed), threading.Event(), app.daemon.process
    loop = lab.run("busy-loop", sys.executable, [sys.executable, "-c", "while True: pass"])
    core = generator.choice(sorted(os.sched_getaffinity(0)))
    for thread in (loop.pid, *map(int, os.listdir(f"/proc/{daemon.pid}/task"))):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(thread, {core})

    def stall() -> None:
        while not ending.wait(generator.uniform(0.05, 1.0)):
            daemon.send_signal(signal.SIGSTOP)
            ending.wait(generator.choice((0.02, 0.05, 0.1, 0.2, 0.4, 0.8)))
            daemon.send_signal(signal.SIGCONT)

    staller = threading.Thread(target=stall, daemon=True)
    staller.start()
    try:
        yield
    finally:
        ending.set()
        staller.join()
        loop.kill()


def run(lab: HostLab, plan: Plan, result: dict[str, Any]) -> None:
    """Adds its counts to `result`, where they remain if the run fails."""
    settings = lab.recommended_settings(NO_DURABILITY if ASYNC in plan.conditions else ())
    if FORK in plan.conditions:
        lab.first_master.ask("DEBUG", "POPULATE", LARGE_KEYS, f"{lab.key_prefix}large", LARGE_VALUE_BYTES)
    if LOSS in plan.conditions:
        lab.network.drop_packets(2)
    if LATENCY in plan.conditions:
        lab.delay_packets(0.020, jitter=0.005)
    apps = [App(lab, settings) for _ in range(20 if FLEET in plan.conditions else 1)]
    for app in apps:
        app.start_writing(1.0 if FLEET in plan.conditions else 0.1)
    began = time.monotonic()
    try:
        with overloaded(lab, apps[0], plan.seed) if BUSY in plan.conditions else contextlib.nullcontext():
            wait_for_writes(apps, CALM_SECONDS + random.Random(plan.seed).random())
            if FORK in plan.conditions:
                lab.first_master.ask("BGSAVE", "SCHEDULE")
            FALSE_ALARMS[plan.fault](lab)
            wait_for_writes(apps, CALM_SECONDS)
    finally:
        result.update(failovers=lab.failover_attempts(), errors=len(oracle.failures(clients_of(apps), began)))
    expect(not result["failovers"], "a false failover started")
    found = [anomaly for anomaly in stop_and_check(lab, apps) if anomaly.name in oracle.ANOMALIES]
    result["lost"] = sum(anomaly.name == oracle.LOST for anomaly in found)
    expect(not found, f"the data is wrong: {oracle.symptoms(found, [], crashes=0)}")
    result["detected"] = _detects_real_loss(lab, apps)
    expect(len(lab.promotions()) <= 1, "the real loss caused more than one promotion")


def _detects_real_loss(lab: HostLab, apps: list[App]) -> bool:
    """A control, because a detector that does not work under these conditions would also pass."""
    for app in apps:
        # The daemon probes only a master that has had recent requests.
        app.write_once()
    lab.isolate(MASTER_HOST)
    try:
        poll("a promotion", lab.promotions, 0.05, CONTROL_SECONDS)
    except RuntimeError:
        return False
    time.sleep(CALM_SECONDS)
    return True


def summary(results: dict[int, dict[str, Any]]) -> str:
    """A Markdown table of the results, which are given by seed."""
    columns = {"failovers": "False failovers", "lost": "Writes lost", "errors": "Errors", "problem": "Failed runs",
               "detected": "Real loss detected"}
    rows = [["Condition", "Runs", *columns.values()], ["---", *["--:"] * (1 + len(columns))]]
    for label in ("all", *MODES, *FALSE_ALARMS, *CONDITIONS):
        runs = [{**result, "problem": "problem" in result} for seed, result in results.items()
                if label in ("all", *Plan.draw(seed).labels)]
        rows.append([label, str(len(runs)), *(str(sum(run.get(key, 0) for run in runs)) for key in columns)])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)

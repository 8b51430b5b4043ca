# SPDX-License-Identifier: Apache-2.0
"""Faults that begin where earlier ones have ended, with the guard and the servers' recommended timeout.

The rule: trouble on one host loses no write, undoes no logout and grants no lock twice, wherever the masters are.
"""
import collections
import random
import re
import time
from dataclasses import dataclass
from typing import NamedTuple, Self

import host_faults
from apps import CALM_SECONDS, App, stop_and_check, wait_for_writes
from guards import Guards
from host_checks import expect
from host_faults import Fault, masters_on
from hostlab import oracle
from hostlab.lab import SERVER_HOSTS, HostLab
from hostlab.oracle import Symptoms

from process_lab import poll

NOT_SPREAD = "the masters were not spread"
SPREAD_SECONDS = 60
# The servers' elections can take several rounds.
RECOVERY_SECONDS = 90
# The first host has two masters, and so a majority.
CROWDED = (0, 0, 2)
FAULTS = (host_faults.outage, host_faults.outage, host_faults.crash, host_faults.power_cut, host_faults.slowness,
          host_faults.restart, host_faults.switchover)


class Step(NamedTuple):
    fault: Fault
    # None selects the host that has the most masters at that time.
    host: int | None
    seconds: float = 0
    # The time since the previous fault has ended.
    delay: float = 0

    def __str__(self) -> str:
        return self.fault.__name__.replace("_", " ")


@dataclass(frozen=True)
class Plan:
    # The host of each shard's master before the first fault. With Sentinel, all hosts are alike.
    placement: tuple[int, ...]
    steps: tuple[Step, ...]
    spreads_masters: bool = True

    @classmethod
    def draw(cls, seed: int) -> Self:
        """Any 27 consecutive seeds cover all placements, and any 49 all pairs of faults."""
        generator = random.Random(seed)

        def step(number: int, delay: int) -> Step:
            # Short outages and gaps have the most timers running, so they are drawn more often.
            seconds = round(30 ** generator.random(), 1)
            return Step(FAULTS[number % len(FAULTS)], generator.choice((0, 1, 2, None, None)), seconds, delay)

        gap = round(5 * 12 ** generator.random())
        return cls((seed % 3, seed // 3 % 3, seed // 9 % 3), (step(seed, 0), step(seed // len(FAULTS), gap)))


def _place(lab: HostLab, placement: tuple[int, ...]) -> None:
    for shard, host in zip(lab.shards, placement, strict=True):
        node = next(node for node in shard if node.host == SERVER_HOSTS[host])
        if node is not shard[0]:
            node.ask("CLUSTER", "FAILOVER")
            node.wait_for_info("role:master")
            lab.settled_masters()


def _start_apps(lab: HostLab, settings: list[str], plan: Plan) -> list[App]:
    if lab.setup.is_cluster:
        _place(lab, plan.placement)
        settings = [*settings, f"failover.spreadMasters={str(plan.spreads_masters).lower()}"]
    apps = [App(lab, settings) for _ in range(2)]
    for app, neighbor in zip(apps, reversed(apps), strict=True):
        app.publish_to(neighbor)
        app.start_writing()
    wait_for_writes(apps, CALM_SECONDS)
    return apps


def _master_counts(lab: HostLab) -> collections.Counter[str]:
    return collections.Counter({host: len(masters_on(lab, host)) for host in SERVER_HOSTS})


def _wrong_data(lab: HostLab, apps: list[App]) -> Symptoms:
    """Errors and redelivered jobs are no symptoms here, because a fault can stop the whole cluster."""
    wait_for_writes(apps, CALM_SECONDS, RECOVERY_SECONDS)
    found = [anomaly for anomaly in stop_and_check(lab, apps) if anomaly.name != oracle.REDELIVERED]
    return oracle.symptoms(found, [], crashes=0)


def check(plan: Plan, lab: HostLab, settings: list[str]) -> Symptoms:
    guards, apps, symptoms = Guards(lab), _start_apps(lab, settings, plan), {}
    for step in plan.steps:
        time.sleep(step.delay)
        host = _master_counts(lab).most_common(1)[0][0] if step.host is None else SERVER_HOSTS[step.host]
        step.fault(guards, host, step.seconds)
    # An operator's switchover stands for ten minutes.
    is_spread_due = plan.spreads_masters and all(step.fault is not host_faults.switchover for step in plan.steps)
    if lab.setup.is_cluster and is_spread_due:
        ended = time.monotonic()
        try:
            poll("spread masters", lambda: len({master.host for master in lab.settled_masters()}) == len(SERVER_HOSTS),
                 0.5, SPREAD_SECONDS)
        except RuntimeError:
            symptoms[NOT_SPREAD] = f"{dict(_master_counts(lab))} after {time.monotonic() - ended:.0f} s"
    return symptoms | _wrong_data(lab, apps)


def restart_without_a_majority(lab: HostLab, settings: list[str]) -> Symptoms:
    """The crowded host is off the network and has elected a third master. A surviving replica then restarts."""
    for node in lab.nodes:
        node.configure({"repl-timeout": 15})
    guards, apps = Guards(lab), _start_apps(lab, settings, Plan(CROWDED, (), spreads_masters=False))
    lab.isolate(SERVER_HOSTS[0])
    poll("an election on the crowded host", lambda: _master_counts(lab)[SERVER_HOSTS[0]] == len(lab.shards))
    replica, sibling = lab.shards[0][1:]
    guards.stop(replica)
    waiting = guards.begin("start", replica)

    def is_promoted() -> bool:
        return sibling in masters_on(lab, sibling.host)

    # The sibling's link lasts until repl-timeout, and the guard waits for an election after that.
    poll("the guard's decision", lambda: "TAKEOVER" in guards.log_of(replica) or is_promoted(), 0.5, RECOVERY_SECONDS)
    if is_promoted():
        guards.finish(waiting)
        lab.launch(replica)
        wait_for_writes(apps, CALM_SECONDS, RECOVERY_SECONDS)
        lab.heal()
        return _wrong_data(lab, apps)
    expect("TAKEOVER" in str(apps[0].call("HOLDFAST.STATUS")), "status does not name the operator's command")
    lab.heal()
    guards.finish(waiting)
    lab.launch(replica)
    return _wrong_data(lab, apps)


def unannounced_winner(lab: HostLab, settings: list[str]) -> Symptoms:
    """As the masters are being spread, the successor's host is cut off between its election and the announcement."""
    apps, (master, winner, _) = _start_apps(lab, settings, Plan(CROWDED, (), spreads_masters=False)), lab.shards[0]
    epoch = re.findall(rb"cluster_current_epoch:(\d+)", master.ask("CLUSTER", "INFO"))[0]
    lab.network.cut_at_announcement(winner.host, int(epoch) + 1)
    apps[0].call("HOLDFAST.DRILL", "PLANNED", master.address, "TO", winner.address)
    winner.wait_for_info("role:master")
    lab.isolate(winner.host)
    lab.network.end_drops()
    expect(master.ask("ROLE")[0] == b"master", "the announcement got through")
    for _ in range(2):
        wait_for_writes(apps, CALM_SECONDS, RECOVERY_SECONDS)
    lab.heal()
    return _wrong_data(lab, apps)

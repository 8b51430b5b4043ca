# SPDX-License-Identifier: Apache-2.0
"""The list of test cases. All use what `holdfast init` writes, unless their name says otherwise."""
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial

import absent_replicas
import cut_off_logout
import damaged_starts
import event_check
import exactly_once
import fault_pairs
import guarded_starts
import host_faults
import slow_replicas
import switchovers
import traffic_peaks
import unsaved_role
from guarded_events import GUARDED_EVENTS, LOST_MAJORITY
from host_checks import SPLIT_BRAIN, false_alarms, lost_master, lost_replica, partial_partition, partition
from hostlab.lab import HostLab, Setup
from hostlab.oracle import LOCKED_TWICE, LOST, NOT_RESENT, REPEATED, Symptoms
from replica_listings import returned_replica, shared_address
from routine_events import EVENTS, kill_without_stale_reads

import topology

# Longer than any case, so that only Holdfast can cause a failover.
SERVER_TIMEOUT_MILLISECONDS = 600_000
PAIR_COUNT = 60
NO_DURABILITY = ("--no-durability",)
NO_REPOINTING = ("--no-repoint-replicas",)


@dataclass(frozen=True)
class Case:
    check: Callable[[HostLab, list[str]], Symptoms]
    setup: Setup
    # With None, the daemons get only the servers' addresses.
    init_options: tuple[str, ...] | None = ()
    # A control repeats a case with one feature off, and passes only if the check then reports this symptom.
    control_symptom: str | None = None


def _starts(plain: Setup) -> Iterator[tuple[str, Case]]:
    # The servers' own elections are what the guard must keep from losing data.
    timed = replace(plain, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS, uses_acls=True)
    two_hosts, broken_link = guarded_starts.two_hosts_return, guarded_starts.broken_link
    yield "late replica after a shutdown", Case(partial(two_hosts, late=2, is_clean=True), timed)
    yield "late replica after a power cut", Case(partial(two_hosts, late=2), timed)
    yield "late master after a shutdown", Case(partial(two_hosts, late=0, is_clean=True), timed)
    yield "late master after a power cut", Case(partial(two_hosts, late=0), timed)
    yield "lost tail, TLS", Case(guarded_starts.lost_tail, replace(timed, uses_tls=True))
    yield "lost tail, unverified ACL", Case(partial(guarded_starts.lost_tail, is_acl_verified=False), timed)
    for name, is_clean in ("restart", True), ("crash", False):
        yield f"broken link and {name}", Case(
            partial(broken_link, is_clean=is_clean), replace(timed, replicas=1), NO_DURABILITY)
    yield "override", Case(guarded_starts.forced_start, timed)
    yield "empty master", Case(guarded_starts.empty_master, plain)
    yield "broken password file", Case(guarded_starts.broken_password_file, replace(plain, uses_acls=True))
    damages = {"zeros": damaged_starts.zeros_at_end, "garbage": damaged_starts.garbage_in_middle,
               "wrong checksum": damaged_starts.wrong_checksum, "unknown command": damaged_starts.unknown_command,
               "lost manifest": damaged_starts.lost_manifest}
    if plain.is_cluster:
        damages["empty nodes.conf"] = damaged_starts.empty_cluster_state
    for name, damage in damages.items():
        yield f"damaged master, {name}", Case(partial(damaged_starts.check, damage=damage, rank=0), timed)
    yield "damaged replica", Case(partial(damaged_starts.check, damage=damaged_starts.zeros_at_end, rank=1), timed)
    if not plain.is_cluster:
        yield "late address", Case(guarded_starts.late_address, plain)
        yield "outdated replicaof", Case(guarded_starts.outdated_replicaof, plain)
        yield "foreign master", Case(guarded_starts.foreign_master, plain)


def _switchovers(plain: Setup) -> Iterator[tuple[str, Case]]:
    setup, manual = replace(plain, uses_acls=True), ("--no-avoid-slow-nodes",)
    yield "stuttering master", Case(switchovers.stuttering_master, setup, manual)
    yield "slow scripts", Case(switchovers.slow_scripts, setup)
    yield "full memory", Case(switchovers.full_memory, setup)
    yield "slow master", Case(switchovers.slow_master, setup)
    yield "ten daemons", Case(
        partial(switchovers.slow_master, daemon_count=10, observed_seconds=switchovers.OBSERVED_SECONDS), setup)
    yield "control without avoidance", Case(switchovers.slow_master, setup, manual, switchovers.NOT_MOVED)
    timed = replace(setup, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS)
    yield "publishers", Case(switchovers.publishers, timed)
    yield "fifty with publishers", Case(partial(switchovers.publishers, rounds=25), timed)
    yield "publishers and a slow master", Case(switchovers.publishers_and_slow_master, setup)
    yield "killed new master", Case(switchovers.lost_successor, timed)
    if plain.is_cluster:
        yield "reconnecting replicas", Case(switchovers.guard_with_reconnecting_replicas, setup)
        yield "barred replica", Case(switchovers.guard_with_barred_replica, timed)
        yield "unannounced winner", Case(fault_pairs.unannounced_winner, timed)
        yield "spread", Case(switchovers.spread, setup)
        yield "late stop and spread", Case(
            partial(switchovers.spread, observed_seconds=switchovers.OBSERVED_SECONDS), setup)
        yield "control without spreading", Case(
            partial(switchovers.spread, is_on=False), setup, control_symptom=switchovers.NOT_MOVED)
        return
    yield "busy stream", Case(switchovers.busy_stream, setup)
    yield "saved role", Case(unsaved_role.after_switchover, plain)
    yield "late ping", Case(switchovers.late_ping, setup)
    yield "no stamps", Case(switchovers.busy_stream, setup, ("--no-exactly-once",))
    yield "asynchronous", Case(switchovers.busy_stream, setup, NO_DURABILITY)
    yield "control without the pause", Case(
        partial(switchovers.busy_stream, may_pause=False), setup, control_symptom=switchovers.FULL_RESYNC)
    yield "older ACL and full memory", Case(partial(switchovers.full_memory, may_pause=False), setup)
    yield "older ACL and the guard", Case(switchovers.guard_without_unpause, setup)
    yield "lagging replica", Case(switchovers.lagging_replica, setup)
    yield "killed selected replica", Case(partial(switchovers.lost_successor, is_promoted=False), timed)
    yield "returning leader", Case(switchovers.returning_leader, timed)
    for name, loses_host in ("killed leader", False), ("lost host of the leader", True):
        yield name, Case(partial(switchovers.lost_leader, loses_host=loses_host), timed)
    for name, kills_master in ("master", True), ("daemon", False):
        yield f"killed {name}", Case(partial(switchovers.interrupted, kills_master=kills_master), setup)


def _consecutive_faults(plain: Setup) -> Iterator[tuple[str, Case]]:
    setup = replace(plain, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS, uses_acls=True)
    plans = {}
    if plain.is_cluster:
        yield "crowded host, restart without a majority", Case(fault_pairs.restart_without_a_majority, setup)
        plans["crowded host, outage"] = fault_pairs.Plan(
            fault_pairs.CROWDED, (fault_pairs.Step(host_faults.outage, 0, 8),), spreads_masters=False)
        for fault in host_faults.brief_outage, host_faults.slowness:
            step = fault_pairs.Step(fault, 0, seconds=8, delay=12)
            plans[f"spread after {step}"] = fault_pairs.Plan((0, 1, 2), (step,))
    for name, plan in plans.items():
        yield name, Case(partial(fault_pairs.check, plan), setup)
    for seed in range(PAIR_COUNT):
        plan = fault_pairs.Plan.draw(seed)
        yield f"pair {seed:02}, {plan.steps[0]} and {plan.steps[1]}", Case(
            partial(fault_pairs.check, plan), replace(setup, seed=seed, has_lowest_sentinel_on_master=seed % 3 == 2))


def _only_addresses(plain: Setup) -> Iterator[tuple[str, Case]]:
    faults = (host_faults.outage, host_faults.crash, host_faults.power_cut, host_faults.slowness, host_faults.restart)
    for replicas, name in (2, "two replicas"), (1, "one replica"):
        setup = replace(plain, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS, replicas=replicas)
        steps = {f"{step} of host {step.host}": step
                 for step in (fault_pairs.Step(fault, host, 8) for fault in faults for host in (0, 1))}
        for title, step in {**steps, "switchover": fault_pairs.Step(host_faults.switchover, 0)}.items():
            plan = fault_pairs.Plan((0, 1, 2), (step,), spreads_masters=False)
            yield f"only addresses, {name}, {title}", Case(partial(fault_pairs.check, plan), setup, None)
        yield f"only addresses, {name}, cut link", Case(
            absent_replicas.cut_link, replace(plain, replicas=replicas), None)
        if not plain.is_cluster:
            yield f"{name} and a quorum of one", Case(absent_replicas.low_quorum, setup, None)
        for title in "kill", "crash and restart, busy disk":
            yield f"only addresses, {name}, unguarded {title}", Case(
                partial(event_check.check, EVENTS[title]), replace(plain, replicas=replicas), None)


def _cases(mode: str) -> Iterator[tuple[str, Case]]:
    plain = Setup(mode == "cluster", SERVER_TIMEOUT_MILLISECONDS)
    secured = replace(plain, uses_tls=True, uses_acls=True)
    # A cluster with one replica per shard is common.
    small = replace(plain, replicas=1) if plain.is_cluster else plain
    events = {name: Case(partial(event_check.check, event), replace(plain, has_small_disk=event.needs_small_disk))
              for name, event in reversed(EVENTS.items())}
    yield "control, slow save without the guard", replace(
        events.pop("stop with a slow save"), control_symptom=event_check.STALL)
    yield from events.items()
    yield "clean restart, ACLs", Case(events["clean restart"].check, replace(plain, uses_acls=True))
    yield "kill, replicas serve no stale data", Case(
        partial(event_check.check, replace(EVENTS["kill"], run=kill_without_stale_reads)), plain)
    for name, event in GUARDED_EVENTS.items():
        yield f"guarded {name}", Case(partial(event_check.check, event), plain)
    yield "guarded clean restart, TLS and ACLs", Case(
        partial(event_check.check, GUARDED_EVENTS["clean restart"]), secured)
    yield from ((f"guarded start, {name}", case) for name, case in _starts(plain))
    yield from ((f"handover, {name}", case) for name, case in _switchovers(plain))
    yield from _consecutive_faults(plain)
    yield from _only_addresses(plain)
    if plain.is_cluster:
        yield "guarded crash of two masters", Case(partial(event_check.check, LOST_MAJORITY), plain)
    yield "false alarms", Case(false_alarms, plain)
    yield "false alarms, TLS and ACLs", Case(false_alarms, secured)
    yield "false alarms, asynchronous", Case(partial(false_alarms, is_durable=False), small, NO_DURABILITY)
    yield "partition", Case(partition, plain)
    yield "partition, asynchronous", Case(partial(partition, is_durable=False), small, NO_DURABILITY)
    yield "partial partition", Case(partial_partition, plain)
    yield "lost replica", Case(lost_replica, plain)
    yield "returned replica", Case(returned_replica, plain)
    slow = Case(slow_replicas.throttled, replace(plain, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS))
    if plain.is_cluster:
        yield "barred sibling", Case(slow_replicas.barred_sibling, slow.setup)
    else:
        yield "shared address", Case(shared_address, plain)
        yield "shared address, late", Case(partial(shared_address, joins_late=True), plain)
        yield "replica restarts as a master", Case(unsaved_role.from_append_only_file, slow.setup, NO_REPOINTING)
        yield "replica restarts as a master, snapshot", Case(unsaved_role.from_snapshot, plain, NO_REPOINTING)
        yield "replica restarts as a master, repointed", Case(unsaved_role.repointed, plain)
        yield "replica cut from its master", Case(slow_replicas.cut_from_master, plain)
        for name, lossy in ("leader", slow_replicas.lossy_leader), ("voter", slow_replicas.lossy_voter):
            yield f"lossy {name}", Case(lossy, replace(slow.setup, uses_acls=True))
    yield "slow replica", slow
    yield "control, slow replica without avoidance", replace(
        slow, init_options=("--no-avoid-slow-nodes",), control_symptom=slow_replicas.AWAITED)
    for load in traffic_peaks.LOADS:
        yield f"traffic peak, {load}", Case(partial(traffic_peaks.check, load), plain)
    yield "lost master", Case(lost_master, plain)
    yield "lost master, TLS and ACLs", Case(lost_master, secured)
    yield "lost master, asynchronous", Case(partial(lost_master, is_durable=False), small, NO_DURABILITY)
    if not plain.is_cluster:
        yield "lost master and lowest sentinel", Case(lost_master, replace(plain, has_lowest_sentinel_on_master=True))
    yield "logout during a partition", Case(
        cut_off_logout.check, replace(plain, timeout_milliseconds=topology.SERVER_TIMEOUT_MILLISECONDS))
    yield "paused daemon", Case(exactly_once.paused_daemon, plain)
    for name, is_in_flight in ("during", True), ("after", False):
        yield f"discarded version {name} a failover", Case(
            partial(exactly_once.discarded_version, is_in_flight=is_in_flight), replace(plain, uses_acls=True))
    yield "discarded job", Case(exactly_once.discarded_job, plain)
    for name, check, symptom in (("discarded increment", exactly_once.discarded_increment, NOT_RESENT),
                                 ("unanswered DEL", exactly_once.unanswered_delete, LOCKED_TWICE),
                                 ("unanswered SET", exactly_once.unanswered_set, REPEATED)):
        yield name, Case(check, plain)
        yield f"control, {name} without exactly-once writes", Case(check, plain, ("--no-exactly-once",), symptom)

    for name, check in {"lost master": lost_master, "partition": partition,
                        "partial partition": partial_partition}.items():
        yield f"control, {name} without durability", Case(check, plain, NO_DURABILITY, LOST)
    yield "control, partition without the write lease", Case(
        partial(partition, is_durable=False, has_lease=False), small, NO_DURABILITY, SPLIT_BRAIN)
    yield "control, kill without fast failover", Case(
        events["kill"].check, plain, ("--no-fast-failover",), event_check.STALL)
    yield "control, lost host without detection", Case(
        events["lost host"].check, plain, ("--no-host-loss",), event_check.STALL)


CASES = {f"{mode}: {name}": case for mode in ("sentinel", "cluster") for name, case in _cases(mode)}
# The full tier's selection: each kind of event and control on at least one topology. The slowest come first.
QUICK = (
    "sentinel: lossy voter",
    "sentinel: rolling reboot",
    "cluster: crowded host, outage",
    "sentinel: guarded clean restart, TLS and ACLs",
    "cluster: guarded crash and restart, busy disk",
    "sentinel: guarded start, late replica after a shutdown",
    "cluster: guarded start, lost tail, TLS",
    "sentinel: guarded start, lost tail, unverified ACL",
    "sentinel: false alarms",
    "cluster: false alarms, asynchronous",
    "sentinel: partition, asynchronous",
    "cluster: partition, asynchronous",
    "cluster: partition",
    "sentinel: lossy leader",
    "sentinel: replica restarts as a master",
    "sentinel: replica restarts as a master, snapshot",
    "sentinel: replica restarts as a master, repointed",
    "cluster: slow replica",
    "sentinel: slow replica",
    "cluster: handover, spread",
    "sentinel: handover, slow master",
    "sentinel: handover, publishers",
    "cluster: reboot",
    "cluster: replica restarts",
    "sentinel: clean restart, ACLs",
    "cluster: full disk",
    "sentinel: replica joins",
    "sentinel: crash and restart, busy disk",
    "cluster: control, kill without fast failover",
    "sentinel: control, lost host without detection",
    "cluster: unanswered SET",
    "sentinel: unanswered DEL",
    "sentinel: only addresses, one replica, unguarded kill",
    "cluster: only addresses, one replica, unguarded kill",
    "sentinel: only addresses, one replica, cut link",
    "cluster: only addresses, one replica, cut link",
    "sentinel: two replicas and a quorum of one",
    "cluster: lost replica",
    "sentinel: returned replica",
    "sentinel: shared address",
    "sentinel: shared address, late",
    "cluster: lost master, TLS and ACLs",
    "sentinel: lost master and lowest sentinel",
    "sentinel: control, lost master without durability",
    "cluster: control, lost master without durability",
    "sentinel: control, partition without the write lease",
    "sentinel: replica cut from its master",
    "cluster: kill",
    "sentinel: lost host",
    "sentinel: switchover",
    "sentinel: handover, busy stream",
    "sentinel: handover, full memory",
    "sentinel: clean stop",
    "cluster: failover and stop",
    "sentinel: both replicas stall",
    "sentinel: replica stalls",
    "sentinel: lost replica",
    "sentinel: lost master, TLS and ACLs",
    "sentinel: discarded job",
    "sentinel: discarded version after a failover",
    "sentinel: control, discarded increment without exactly-once writes",
)

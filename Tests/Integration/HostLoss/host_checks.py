# SPDX-License-Identifier: Apache-2.0
"""Checks of lost hosts and partitions. Each returns its symptoms, or raises RuntimeError if it cannot continue."""
import socket
import time

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from false_alarms import FALSE_ALARMS
from hostlab import oracle
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab
from hostlab.oracle import Anomaly, Symptoms
from starvation import wait_for_promotion

from process_lab import poll

SPLIT_BRAIN = "write acknowledged by a replaced master"
# Long enough for a reply that does not wait for the replicas, and shorter than the detection of a lost host.
LAST_WRITE_SECONDS = 0.2


def expect(condition: object, problem: str) -> None:
    if not condition:
        raise RuntimeError(problem)


def _cut_master(lab: HostLab, writer: App, *also_lost: str) -> None:
    """Cuts off the master from all hosts but the writer's, and gives it writes that no replica will ever have."""
    # A cut between the master's writes to its two replicas leaves one of them behind, and Holdfast may then leave the
    # failover to the servers. The pause rules that out here; the event "lost host" has none.
    lab.first_master.ask("CLIENT", "PAUSE", 60_000, "WRITE")
    poll("replicas that have caught up", lambda: _has_equal_offsets(lab), 0.005)
    write = writer.write_in_background()
    lab.isolate(MASTER_HOST, *also_lost,
                others=[host for host in (*SERVER_HOSTS, *lab.app_hosts) if host != writer.host])
    lab.first_master.ask("CLIENT", "UNPAUSE")
    write.join(LAST_WRITE_SECONDS)


def _has_equal_offsets(lab: HostLab) -> bool:
    master, *replicas = (node.ask("ROLE") for node in lab.shards[0])
    return all(replica[4] == master[1] for replica in replicas)


def _check_after_promotion(lab: HostLab, apps: list[App]) -> list[Anomaly]:
    wait_for_writes(apps, CALM_SECONDS)
    found = stop_and_check(lab, apps)
    promoted, master = lab.promotions(), lab.settled_masters()[0]
    expect(promoted == [master], f"{master.name} is the master, after promotions of {[n.name for n in promoted]}")
    return found


def _lose_master(lab: HostLab, apps: list[App], is_durable: bool) -> Symptoms:
    began = time.monotonic()
    _cut_master(lab, apps[-1])
    lab.isolate(MASTER_HOST, others=[apps[-1].host])
    cut = time.monotonic()
    wait_for_promotion(lab)
    found = [each for each in _check_after_promotion(lab, apps)
             if is_durable or not _is_asynchronous_loss(each, began, cut)]
    return oracle.symptoms(found, clients_of(apps), crashes=1, since=began)


def _is_asynchronous_loss(anomaly: Anomaly, began: float, ended: float) -> bool:
    """Whether the anomaly follows from losing a write that the old master received in this period."""
    return (anomaly.name in (oracle.LOST, oracle.REDELIVERED, oracle.LOCKED_TWICE)
            and began < anomaly.request.answered and anomaly.request.sent < ended)


def lost_master(lab: HostLab, settings: list[str], is_durable: bool = True) -> Symptoms:
    """Two daemons detect the loss, and together cause one failover."""
    return _lose_master(lab, start_apps(lab, settings, settings), is_durable)


def lost_replica(lab: HostLab, settings: list[str]) -> Symptoms:
    """The replica leaves the in-sync set. On a cluster, its host also has another shard's master."""
    apps = start_apps(lab, settings)
    began = time.monotonic()
    lab.isolate(SERVER_HOSTS[1])
    if lab.setup.is_cluster:
        wait_for_promotion(lab)
    wait_for_writes(apps, CALM_SECONDS)
    found = stop_and_check(lab, apps)
    expect(not set(lab.promotions()) & set(lab.shards[0]), "the master was replaced, although only its replica is lost")
    return oracle.symptoms(found, clients_of(apps), crashes=len(lab.promotions()), since=began)


def partition(lab: HostLab, settings: list[str], is_durable: bool = True, has_lease: bool = True) -> Symptoms:
    """An app host that is cut off together with the master stops acknowledging writes before another master starts."""
    # The short wait ends the write that must fail.
    variation = ["failover.waitMilliseconds=2000", *([] if has_lease else ["failover.hostLossMilliseconds=0"])]
    apps = majority, minority = start_apps(lab, settings, [*settings, *variation])
    began = time.monotonic()
    _cut_master(lab, minority, minority.host)
    wait_for_promotion(lab)
    replaced = time.monotonic()
    if minority.write_once().is_acknowledged:
        return {SPLIT_BRAIN: "on the app host that is cut off"}
    wait_for_writes([majority])
    healed = time.monotonic()
    lab.heal()
    # Without replicated durability, the old master's writes are lost until the lease expires. A reply that was held
    # until the partition healed must not acknowledge one.
    found = [each for each in _check_after_promotion(lab, apps)
             if is_durable or each.request.answered > healed or not _is_asynchronous_loss(each, began, replaced)]
    return oracle.symptoms(found, majority.clients, crashes=1, since=began)


def partial_partition(lab: HostLab, settings: list[str]) -> Symptoms:
    """One app host keeps writing to a master that all other hosts have lost."""
    apps = detecting, writing = start_apps(lab, settings, settings)
    began = time.monotonic()
    _cut_master(lab, writing)
    wait_for_promotion(lab)
    found = _check_after_promotion(lab, apps)
    # Raises an error if this host has lost the old master too.
    with lab.network.inside(writing.host):
        socket.create_connection((MASTER_HOST, lab.first_master.port), timeout=10).close()
    return oracle.symptoms(found, detecting.clients, crashes=1, since=began)


def false_alarms(lab: HostLab, settings: list[str], is_durable: bool = True) -> Symptoms:
    """No false alarm starts a failover. A real loss at the end shows that the detector was running."""
    apps = start_apps(lab, settings)
    for name, inject in FALSE_ALARMS.items():
        inject(lab)
        wait_for_writes(apps, CALM_SECONDS)
        expect(not lab.failover_attempts(), f"a failover started after the fault '{name}'")
    return _lose_master(lab, apps + start_apps(lab, settings), is_durable)

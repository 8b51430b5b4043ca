# SPDX-License-Identifier: Apache-2.0
"""Checks of a replica that is sick, but not dead."""
import signal
import time

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from host_checks import LAST_WRITE_SECONDS, expect
from hostlab import oracle
from hostlab.lab import MASTER_HOST, HostLab
from hostlab.oracle import Symptoms
from hostlab.server import Server

import topology
from process_lab import poll

AWAITED = "writes wait for the sick replica"
WRITE_COUNT = 20
# A throttled replica keeps up for 40 ms at a time, which is long enough for all the writes unless they are spread out.
WRITE_GAP_SECONDS = 0.05
# Longer than any case, so that the sentinels never record the lag.
INFO_MILLISECONDS = 600_000
# A cluster's replica stands for election once in this time. A new daemon cannot know whether it just has.
BARRED_SECONDS = 4 * topology.SERVER_TIMEOUT_MILLISECONDS / 1000
# Less than the lag at which any replica leaves a cluster's in-sync set.
BRIEF_LAG_SECONDS = 0.1


def _wait_until_named(app: App, node: Server) -> None:
    address = f"{node.host}:{node.port}"
    sample = f'holdfast_node_slow{{node="{address}"}} 1'.encode()
    poll("the slow node's metric", lambda: sample in app.call("HOLDFAST.METRICS"), 0.5, 90)
    for command in "HOLDFAST.STATUS", "HOLDFAST.DOCTOR":
        reply = str(app.call(command))
        expect(f"{address} is much slower" in reply and "at-risk" in reply, f"{command} does not name {address}")


def _is_acknowledged_without(replica: Server, lab: HostLab, app: App) -> bool:
    """Whether a write's reply comes before the master has heard that the replica has the write."""
    before = lab.first_master.ask("ROLE")[1]
    expect(app.write_once().is_acknowledged, "a write failed")
    listed = {host.decode(): int(offset) for host, _, offset in lab.first_master.ask("ROLE")[2]}
    return bool(listed[replica.host] <= before)


def _quorum(lab: HostLab, host: str) -> int:
    sentinel, = (each for each in lab.seeds if each.host == host)
    fields = sentinel.ask("SENTINEL", "MASTER", topology.MASTER_NAME)
    return int(fields[fields.index(b"quorum") + 1])


def throttled(lab: HostLab, settings: list[str]) -> Symptoms:
    """Two daemons name the replica and stop waiting for it. The master then dies, and no write is lost."""
    apps, replica = start_apps(lab, settings, settings), lab.shards[0][1]
    began = time.monotonic()
    with replica.throttled():
        for app in apps:
            _wait_until_named(app, replica)
        barred = began + BARRED_SECONDS - time.monotonic() if lab.setup.is_cluster else 0
        wait_for_writes(apps, max(barred, 2 * CALM_SECONDS))
        overtaking = 0
        for _ in range(WRITE_COUNT):
            overtaking += _is_acknowledged_without(replica, lab, apps[0])
            time.sleep(WRITE_GAP_SECONDS)
        # Without the setting, a write can still overtake the replica right after the servers have seen it lag.
        if overtaking < WRITE_COUNT / 2:
            return {AWAITED: replica.name}
        lab.first_master.kill()
        wait_for_writes(apps, CALM_SECONDS)
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=1, since=began)


def barred_sibling(lab: HostLab, settings: list[str]) -> Symptoms:
    """A cluster's healthy replica has just stood for election, so the slow one wins, and needs every write."""
    apps, (master, slow, healthy) = start_apps(lab, settings), lab.shards[0]
    began = time.monotonic()
    with slow.throttled():
        wait_for_writes(apps, BARRED_SECONDS)
        _wait_until_named(apps[0], slow)
    for node, other in (healthy, master), (master, healthy):
        node.ask("CLUSTER", "FAILOVER")
        other.wait_for_info("role:slave", "master_link_status:up")
        wait_for_writes(apps, 2 * CALM_SECONDS)
    apps[0].stop_writing()
    lab.network.cut([slow.host], [MASTER_HOST])
    apps[0].write_in_background().join(BRIEF_LAG_SECONDS)
    master.process.send_signal(signal.SIGSTOP)
    lab.isolate(MASTER_HOST)
    poll("a promotion", lambda: b"master" in (slow.ask("ROLE")[0], healthy.ask("ROLE")[0]), 0.1, 60)
    master.kill()
    # The last write may time out during the election, so only the data is judged.
    return oracle.symptoms(stop_and_check(lab, apps), [], crashes=1, since=began)


def lossy_leader(lab: HostLab, settings: list[str]) -> Symptoms:
    """A lossy sentinel that cannot be restricted leads, misses the healthy replica, and promotes the lossy one."""
    apps, (_, lossy, healthy) = start_apps(lab, settings, interval=0.05), lab.shards[0]
    for sentinel in lab.seeds:
        sentinel.ask("ACL", "SETUSER", "holdfast", "-sentinel|set")
        if sentinel.host != lossy.host:
            sentinel.ask("SENTINEL", "SET", topology.MASTER_NAME, "quorum", len(lab.seeds))
    began = time.monotonic()
    lab.network.drop_packets(10, f"ip daddr {lossy.host}")
    _wait_until_named(apps[0], lossy)
    lab.network.end_drops()
    wait_for_writes(apps, 2 * CALM_SECONDS)
    # A sentinel that recorded the lag would take the replica out of the in-sync set.
    lab.set_sentinel_polling(info_milliseconds=INFO_MILLISECONDS)
    lab.network.cut([lossy.host], [MASTER_HOST])
    apps[0].write_in_background().join(LAST_WRITE_SECONDS)
    lab.isolate(MASTER_HOST)
    lab.network.drop_packets(100, f"ip saddr {lossy.host} tcp dport {healthy.port}")
    poll("the lossy replica's promotion", lambda: lossy.ask("ROLE")[0] == b"master", 0.05)
    lab.network.end_drops()
    lab.set_sentinel_polling()
    wait_for_writes(apps, CALM_SECONDS)
    # Writes may time out during the healthy replica's full resync, so only the data is judged.
    return oracle.symptoms(stop_and_check(lab, apps), [], crashes=1, since=began)


def lossy_voter(lab: HostLab, settings: list[str]) -> Symptoms:
    """The lossy sentinel only votes, so writes can skip its replica. It gets its quorum back when its host recovers."""
    apps, (_, lossy, healthy) = start_apps(lab, settings, settings, interval=0.1), lab.shards[0]
    began, configured = time.monotonic(), _quorum(lab, lossy.host)
    lab.network.drop_packets(10, f"ip daddr {lossy.host}")
    _wait_until_named(apps[0], lossy)
    poll("a quorum that the sentinel cannot reach", lambda: _quorum(lab, lossy.host) > len(lab.seeds), 0.2)
    lab.network.end_drops()
    wait_for_writes(apps, 2 * CALM_SECONDS)
    expect("quorum" not in str(apps[0].call("HOLDFAST.DOCTOR")), "doctor objects to the raised quorum")
    lab.set_sentinel_polling(info_milliseconds=INFO_MILLISECONDS)
    lab.network.drop_packets(100, f"ip saddr {MASTER_HOST} ip daddr {lossy.host}")
    if not _is_acknowledged_without(lossy, lab, apps[0]):
        return {AWAITED: lossy.name}
    lab.isolate(MASTER_HOST)
    lab.network.drop_packets(100, f"ip saddr {lossy.host} tcp dport {healthy.port}")
    poll("the healthy replica's promotion", lambda: healthy.ask("ROLE")[0] == b"master", 0.05)
    lab.network.end_drops()
    lab.set_sentinel_polling()
    poll("the configured quorum", lambda: _quorum(lab, lossy.host) == configured, 0.5, 120)
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=1, since=began)


def cut_from_master(lab: HostLab, settings: list[str]) -> Symptoms:
    """Only the path between the master and one replica fails. Its sentinel must not lead once writes skip it."""
    apps, replica = start_apps(lab, settings), lab.shards[0][1]
    lab.set_sentinel_polling(info_milliseconds=INFO_MILLISECONDS)
    began = time.monotonic()
    lab.network.cut([replica.host], [MASTER_HOST])
    if not apps[0].write_once().is_acknowledged:
        return {AWAITED: replica.name}
    expect(_quorum(lab, replica.host) > len(lab.seeds), "writes skip a replica whose sentinel can lead")
    _wait_until_named(apps[0], replica)
    lab.network.heal()
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began)

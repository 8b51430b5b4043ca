# SPDX-License-Identifier: Apache-2.0
"""Checks of switchovers: an operator's in adverse conditions, and those that the daemons start themselves."""
import contextlib
import threading
import time
from collections.abc import Callable, Iterator

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from guards import Guards
from host_checks import expect
from hostlab import oracle
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab
from hostlab.oracle import Symptoms
from routine_events import frozen

import resp
from process_lab import poll

FULL_RESYNC = "full resync"
NOT_MOVED = "the master was not moved"
# Longer than a daemon waits before it spreads the masters, and than its turn lasts.
OBSERVED_SECONDS = 20
MOVE_SECONDS = 45


@contextlib.contextmanager
def _repeating(step: Callable[[], object], interval: float) -> Iterator[None]:
    ended = threading.Event()

    def repeat() -> None:
        while not ended.wait(interval):
            with contextlib.suppress(OSError, resp.ErrorReply):
                step()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def _switch(lab: HostLab, *options: str) -> None:
    status = lab.start_switchover(*lab.switchover_options, *options).wait(90)
    expect(status == 0, f"holdfast switchover failed:\n{lab.log_of('switchover')}")


def _symptoms(lab: HostLab, apps: list[App], since: float, failovers: int = 1, crashes: int = 0) -> Symptoms:
    wait_for_writes(apps, CALM_SECONDS)
    found = stop_and_check(lab, apps)
    expect(len(lab.promotions()) == failovers, f"{len(lab.promotions())} promotions instead of {failovers}")
    return oracle.symptoms(found, clients_of(apps), crashes=crashes, since=since, failovers=failovers)


def _started_count(apps: list[App]) -> int:
    return sum(str(app.call("HOLDFAST.EVENTS")).count("started a switchover") for app in apps)


def _deny(lab: HostLab, command: str) -> None:
    for node in lab.nodes:
        node.ask("ACL", "SETUSER", "holdfast", f"-{command}")


def busy_stream(lab: HostLab, settings: list[str], may_pause: bool = True) -> Symptoms:
    """Like a sentinel's hello, a message that bypasses the daemons can put a node ahead of the promoted one."""
    apps, began = start_apps(lab, settings, settings, interval=0.05), time.monotonic()
    if not may_pause:
        _deny(lab, "client|unpause")
    with lab.first_master.connect() as direct:
        client_id = direct.call("CLIENT", "ID")
        with _repeating(lambda: direct.call("PUBLISH", "hello", ""), 0.002):
            _switch(lab, "--now")
        poll("the end of a direct connection", lambda: not lab.first_master.ask("CLIENT", "LIST", "ID", client_id))
    symptoms = _symptoms(lab, apps, began)
    master = lab.settled_masters()[0]
    return symptoms if b"sync_full:0" in master.ask("INFO", "stats") else symptoms | {FULL_RESYNC: master.name}


def late_ping(lab: HostLab, settings: list[str]) -> Symptoms:
    """A paused master still pings its replicas. After the promotion, that may cost only the master a full resync."""
    apps, began = start_apps(lab, settings), time.monotonic()
    switchover, (master, *replicas) = lab.start_switchover("--now"), lab.shards[0]
    with master.connect() as direct:
        poll("a promotion", lambda: any(each.ask("ROLE")[0] == b"master" for each in replicas), 0.001)
        direct.call("DEBUG", "REPLICATE", "PING")
    expect(switchover.wait(60) == 0, lab.log_of("switchover"))
    symptoms = _symptoms(lab, apps, began)
    promoted = lab.settled_masters()[0]
    return symptoms | {FULL_RESYNC: promoted.name} if b"sync_full:2" in promoted.ask("INFO", "stats") else symptoms


def lagging_replica(lab: HostLab, settings: list[str]) -> Symptoms:
    """A replica that answers but lacks writes stops the switchover."""
    apps, began = start_apps(lab, settings), time.monotonic()
    lab.network.cut([lab.shards[0][1].host], [MASTER_HOST])
    status, output = lab.start_switchover("--now").wait(60), lab.log_of("switchover")
    expect(status == 1 and "--force" in output, f"the switchover was not refused:\n{output}")
    lab.network.heal()
    return _symptoms(lab, apps, began, failovers=0)


def slow_scripts(lab: HostLab, settings: list[str]) -> Symptoms:
    """Slow commands cause no switchover, even if they get only a part of a core."""
    apps, began = start_apps(lab, settings), time.monotonic()
    script = "for i = 1, 5e7 do end"
    with lab.first_master.connect() as direct:
        for _ in range(12):
            direct.send(resp.encode("EVAL_RO", script, 0))
            with lab.first_master.throttled():
                direct.reply()
            wait_for_writes(apps)
    return _symptoms(lab, apps, began, failovers=0)


def stuttering_master(lab: HostLab, settings: list[str]) -> Symptoms:
    apps, began = start_apps(lab, settings), time.monotonic()

    def stall() -> None:
        with frozen(lab.first_master.process):
            time.sleep(2.5)

    with _repeating(stall, 2):
        poll("a silent master", lambda: apps[0].call("HOLDFAST.PING") == b"WAITING", 0.02)
        _switch(lab)
    return _symptoms(lab, apps, began)


def full_memory(lab: HostLab, settings: list[str], may_pause: bool = True) -> Symptoms:
    app, key = App(lab, settings), f"{lab.key_prefix}kept"
    app.call("SET", key, "1")
    if not may_pause:
        _deny(lab, "client|unpause")
    for node in lab.shards[0]:
        node.configure({"maxmemory": 1})
    _switch(lab, "--now")
    expect(len(lab.promotions()) == 1 and app.call("GET", key) == b"1", "the new master lacks the key")
    return {}


def interrupted(lab: HostLab, settings: list[str], kills_master: bool) -> Symptoms:
    """The master, or the daemon that has paused it, dies before the promotion."""
    actor = App(lab, settings)
    apps, began = start_apps(lab, settings, interval=0.05), time.monotonic()
    actor.call("HOLDFAST.DRILL", "PLANNED", "SYNCED")
    (lab.first_master if kills_master else actor.daemon.process).kill()
    return _symptoms(lab, apps, began, crashes=1)


def guard_without_unpause(lab: HostLab, settings: list[str]) -> Symptoms:
    apps, began, guards = start_apps(lab, settings), time.monotonic(), Guards(lab)
    _deny(lab, "client|unpause")
    guards.stop(lab.first_master)
    return _symptoms(lab, apps, began)


def slow_master(lab: HostLab, settings: list[str], daemon_count: int = 2, observed_seconds: float = 0) -> Symptoms:
    apps = start_apps(lab, *[settings] * daemon_count, interval=0.15 * daemon_count)
    began = time.monotonic()
    with lab.first_master.throttled():
        try:
            poll("a promotion", lab.promotions, seconds=MOVE_SECONDS)
        except RuntimeError:
            return {NOT_MOVED: lab.first_master.name}
        wait_for_writes(apps, CALM_SECONDS + observed_seconds)
    expect(_started_count(apps) == 1, f"{_started_count(apps)} daemons started a switchover")
    return _symptoms(lab, apps, began)


def spread(lab: HostLab, settings: list[str], is_on: bool = True, observed_seconds: float = 0) -> Symptoms:
    """A host gets a master back after its restart, but not between its guard's handover and the stop."""
    settings = [*settings, f"failover.spreadMasters={str(is_on).lower()}"]
    apps, began, guards = start_apps(lab, settings, settings), time.monotonic(), Guards(lab)
    guards.finish(guards.begin("stop", lab.first_master))
    wait_for_writes(apps, observed_seconds)
    expect(_started_count(apps) == 0, "a daemon has undone the guard's handover")
    nodes = [node for node in lab.nodes if node.host == MASTER_HOST]
    guards.stop(*nodes)
    guards.start(*nodes)
    try:
        poll("a second promotion", lambda: len(lab.promotions()) > 1, seconds=MOVE_SECONDS)
    except RuntimeError:
        return {NOT_MOVED: MASTER_HOST}
    wait_for_writes(apps, observed_seconds)
    expect({master.host for master in lab.settled_masters()} == set(SERVER_HOSTS), "a host has no master")
    return _symptoms(lab, apps, began, failovers=2)

# SPDX-License-Identifier: Apache-2.0
"""Checks of switchovers: an operator's in adverse conditions, and those that the daemons start themselves."""
import contextlib
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import partial

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from event_check import STALL
from guards import Guards
from host_checks import expect
from hostlab import oracle
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab
from hostlab.oracle import Symptoms
from hostlab.server import Server
from routine_events import frozen

import resp
from process_lab import poll
from topology import MASTER_NAME, SERVER_TIMEOUT_MILLISECONDS

FULL_RESYNC = "full resync"
NOT_MOVED = "the master was not moved"
# Longer than a daemon waits before it spreads the masters, and than its turn lasts.
OBSERVED_SECONDS = 20
MOVE_SECONDS = 45
# Just below failover.waitMilliseconds.
WAIT_SECONDS = 14
BUS_PORT_OFFSET = 10_000
# A cluster's replica stands for election only once in four times the servers' timeout.
BARRED_SECONDS = 4 * SERVER_TIMEOUT_MILLISECONDS / 1000
LIBRARY = "#!lua name=lab\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"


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


def _promoted(replicas: list[Server]) -> Server:
    return poll("a promotion", lambda: next((each for each in replicas if each.ask("ROLE")[0] == b"master"), None),
                0.001, MOVE_SECONDS)


@contextlib.contextmanager
def _pausable_commands(lab: HostLab, apps: list[App]) -> Iterator[Symptoms]:
    """Keeps sending each kind of command that a pause blocks. Yields the errors, by command."""
    key, errors = f"{lab.key_prefix}busy", {}
    publish = ("PUBLISH", "chat", "text")
    pipelines = [[publish], [("SPUBLISH", key, "text")], [("PFCOUNT", f"{key}:visitors")],
                 [("EVAL", "return redis.call('PUBLISH', 'chat', 'text')", 1, key)], [("FCALL", "count", 1, key)],
                 [("MULTI",), ("INCR", key), publish, ("EXEC",)], [("SESSION.CREATE", "{}")],
                 [("HOLDFAST.DURABILITY", "ASYNC"), ("INCR", key)]]

    def send(connection: resp.Connection, commands: list[tuple[object, ...]]) -> None:
        try:
            for command in commands:
                connection.call(*command)
        except (OSError, resp.ErrorReply) as error:
            errors.setdefault(f"error for {commands[0][0]}", repr(error))

    for shard in lab.shards:
        shard[0].ask("FUNCTION", "LOAD", LIBRARY)
    with contextlib.ExitStack() as stack:
        for app in apps:
            for commands in pipelines:
                stack.enter_context(_repeating(partial(send, stack.enter_context(app.connect()), commands), 0.02))
        yield errors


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
        _promoted(replicas)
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


def publishers(lab: HostLab, settings: list[str], rounds: int = 1) -> Symptoms:
    """No command fails in an operator's switchover or a guarded restart, whichever daemon it goes through."""
    apps, began, guards = start_apps(lab, settings, settings), time.monotonic(), Guards(lab)
    # Otherwise, each handover would wait until the sentinels have seen the previous one.
    lab.set_sentinel_polling(info_milliseconds=1000)
    with _pausable_commands(lab, apps) as errors:
        for number in range(rounds):
            if number and lab.setup.is_cluster:
                wait_for_writes(apps, BARRED_SECONDS)
            lab.wait_until_ready()
            _switch(lab, "--now")
            master = lab.settled_masters()[0]
            # A short timeout leaves no time to wait for the shortest pause.
            guards.finish(guards.begin("stop", master, "--timeout", "5s"))
            lab.shut_down(master)
            guards.start(master)
            lab.settled_masters()
    return errors | _symptoms(lab, apps, began, failovers=2 * rounds)


def publishers_and_slow_master(lab: HostLab, settings: list[str]) -> Symptoms:
    apps, began = start_apps(lab, settings, settings), time.monotonic()
    with _pausable_commands(lab, apps) as errors, lab.first_master.throttled():
        poll("a promotion", lab.promotions, seconds=MOVE_SECONDS)
        wait_for_writes(apps, CALM_SECONDS)
    return errors | _symptoms(lab, apps, began)


def _resumes(lab: HostLab, apps: list[App], since: float, seconds: float) -> Symptoms:
    """Writes must resume this soon. Only requests that have waited for their whole deadline may fail."""
    fault = time.monotonic()
    try:
        wait_for_writes(apps, seconds=seconds)
    except RuntimeError:
        return {STALL: f"writes did not resume within {seconds:g} s"}
    if time.monotonic() - fault > WAIT_SECONDS:
        since = time.monotonic()
    lab.set_sentinel_polling(info_milliseconds=1000, hello_milliseconds=500)
    wait_for_writes(apps, CALM_SECONDS)
    anomalies = stop_and_check(lab, apps)
    # No replica has the stamps of an abandoned promotion, so they cannot show that its writes took no effect.
    excused = [request for app in apps for request in oracle.failures(app.clients)
               if request.code == "UNCERTAIN" and request.sent < _abandonment_time(lab, app)]
    return oracle.symptoms(anomalies, clients_of(apps), crashes=1, since=since, failovers=2, excused=excused)


def _abandonment_time(lab: HostLab, app: App) -> float:
    """When the app's daemon abandoned a promotion, on the monotonic clock; 0 if it did not."""
    line = re.search(r"(?m)^(\S+) .*the promotion of \S+ was abandoned", lab.log_of(app.name, 1000))
    return datetime.fromisoformat(line[1]).timestamp() - time.time() + time.monotonic() if line else 0.0


def lost_successor(lab: HostLab, settings: list[str], is_promoted: bool = True) -> Symptoms:
    """The selected replica crashes, just before or after its promotion. Sentinel alone would wait for 15 s."""
    apps, began = start_apps(lab, settings, settings), time.monotonic()
    replicas, timeouts = lab.shards[0][1:], _failover_timeouts(lab)
    lab.start_switchover(*lab.switchover_options, "--now")
    (_promoted(replicas) if is_promoted else _selected(lab)).kill()
    symptoms = _resumes(lab, apps, began, 12)
    poll("the sentinels' own failover-timeout", lambda: _failover_timeouts(lab) == timeouts)
    return symptoms


def lost_leader(lab: HostLab, settings: list[str], loses_host: bool) -> Symptoms:
    """The leader dies between the daemons' early cutover and its announcement of the promotion.

    As after a plain failover, writes wait until the other sentinels revert that promotion, within two polls of 10 s.
    They would take at least 25 s to replace an old master that had been demoted.
    """
    apps, began = start_apps(lab, settings, settings), time.monotonic()
    lab.start_switchover("--now")
    leader = _leader(lab)
    poll("the early cutover", lambda: all("(generation 2)" in lab.log_of(app.name) for app in apps), 0.005)
    leader.process.send_signal(signal.SIGSTOP)
    if loses_host:
        lab.isolate(leader.host)
    leader.kill()
    return _resumes(lab, apps, began, 24)


def returning_leader(lab: HostLab, settings: list[str]) -> Symptoms:
    """The leader's host leaves the network and keeps running. It must not complete its failover alone."""
    # Of the replicas' hosts, the last has the sentinel with the lowest ID.
    lab.nodes[-1].configure({"replica-priority": 1})
    lab.set_sentinel_polling(info_milliseconds=1000)
    apps = start_apps(lab, settings, settings)
    lab.set_sentinel_polling()
    lab.start_switchover("--now")
    lab.isolate(_leader(lab).host)
    wait_for_writes(apps, CALM_SECONDS, 90)
    wait_for_writes(apps, CALM_SECONDS)
    lab.heal()
    lab.settled_masters()
    wait_for_writes(apps, CALM_SECONDS)
    return oracle.symptoms(stop_and_check(lab, apps), [], crashes=1)


def _leader(lab: HostLab) -> Server:
    return poll("a leader", lambda: next(
        (each for each in lab.sentinels if "+try-failover" in lab.log_of(each.name, 100)), None), 0.005)


def _selected(lab: HostLab) -> Server:
    def find() -> Server | None:
        logs = lab.sentinel_logs()
        return next((node for node in lab.nodes if f"+selected-slave slave {node.address}" in logs), None)

    return poll("a selected replica", find, 0.005)


def _failover_timeouts(lab: HostLab) -> list[bytes]:
    records = [sentinel.ask("SENTINEL", "MASTER", MASTER_NAME) for sentinel in lab.sentinels]
    return [record[record.index(b"failover-timeout") + 1] for record in records]


def guard_with_reconnecting_replicas(lab: HostLab, settings: list[str]) -> Symptoms:
    """As after a stall of their master, the replicas briefly lack their link to it on the cluster bus."""
    apps, began, guards = start_apps(lab, settings), time.monotonic(), Guards(lab)
    master, *replicas = lab.shards[0]
    lab.network.reset_connections(master.host, master.port + BUS_PORT_OFFSET)
    for replica in replicas:
        replica.ask("PUBLISH", "chat", "")
    guard = guards.begin("stop", master)
    poll("a rejected CLUSTER FAILOVER", lambda: any(
        re.search(rb"cluster\|failover:.*failed_calls=[1-9]", each.ask("INFO", "commandstats")) for each in replicas))
    lab.network.end_drops()
    guards.finish(guard)
    return _symptoms(lab, apps, began)


def guard_with_barred_replica(lab: HostLab, settings: list[str]) -> Symptoms:
    """The guard's first choice, on the host without a master, has just won an election and cannot stand again."""
    apps, began, guards = start_apps(lab, settings), time.monotonic(), Guards(lab)
    barred, other, last = lab.shards[0]
    for node, seconds in (other, BARRED_SECONDS - 4), (barred, CALM_SECONDS), (last, CALM_SECONDS):
        apps[0].call("HOLDFAST.DRILL", "PLANNED", lab.settled_masters()[0].address, "TO", node.address)
        node.wait_for_info("role:master")
        wait_for_writes(apps, seconds)
    guards.finish(guards.begin("stop", last, "--timeout", "10s"))
    wait_for_writes(apps, CALM_SECONDS)
    # Promotions are not counted: Redis 7.0 may reuse the barred replica's votes for a claim that all nodes ignore.
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began, failovers=4)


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

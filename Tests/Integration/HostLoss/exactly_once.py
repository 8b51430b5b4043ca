# SPDX-License-Identifier: Apache-2.0
"""Checks that interrupt a write at a chosen point. No other traffic runs, so the order of events is fixed."""
import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace

from apps import App, stop_and_check
from host_checks import expect
from hostlab import oracle
from hostlab.cluster_lab import HASH_TAGS
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab
from hostlab.oracle import LOCKED_TWICE, LOST, REDELIVERED, REPEATED, Symptoms
from routine_events import frozen
from starvation import Starved, wait_for_promotion

import resp
from process_lab import poll

KEY = f"{HASH_TAGS[0]}contended"
WRONG_REPLY = "wrong reply"
# Longer than the default of redis.commandTimeoutMilliseconds.
PAUSE_SECONDS = 6.0


def _warm_up(*apps: App) -> None:
    """Lets each daemon open its connections and register for stamps, and the replicas confirm that."""
    for app in apps * 10:
        expect(app.write_once().is_acknowledged, "a write failed before any fault")


def _wait_for_write(has_run: Callable[[], object]) -> None:
    try:
        poll("the write on the master", has_run, 0.005, 3.0)
    except RuntimeError:
        raise Starved("the daemon noticed the fault before it had sent the write") from None


@contextlib.contextmanager
def _unanswered(lab: HostLab, app: App, *command: object) -> Iterator[tuple[resp.Connection, str]]:
    """The master runs a command that changes KEY, but its reply cannot reach the daemon until the lab heals.

    Yields the app's connection, and the address from which the daemon has sent the command.
    """
    before = lab.first_master.ask("GET", KEY)
    with app.connect() as connection, lab.first_master.connect() as monitor:
        _warm_up(app)
        monitor.call("MONITOR")
        lab.network.cut_one_way(MASTER_HOST, app.host)
        connection.send(resp.encode(*command))
        _wait_for_write(lambda: lab.first_master.ask("GET", KEY) != before)
        line = next(line for line in map(bytes.decode, iter(monitor.reply, None)) if app.host in line and KEY in line)
        yield connection, line.split()[2].rstrip("]")


def _heal_after_timeout(lab: HostLab, app: App, sender: str) -> None:
    with lab.network.inside(app.host):
        poll("the daemon's timeout",
             lambda: not subprocess.check_output(["ss", "-Htn", "state", "established", "src", sender]))
    lab.heal()


def _check_reply(connection: resp.Connection, *allowed: object) -> Symptoms:
    reply = connection.reply()
    return {} if reply in allowed else {WRONG_REPLY: repr(reply)}


def unanswered_delete(lab: HostLab, settings: list[str]) -> Symptoms:
    """A DEL that has released a lock does not also release the next holder's."""
    # By default, no DEL is retried, whatever its stamp says.
    settings = [*settings, "replay=standard"]
    first, second = App(lab, settings), App(lab, settings)
    expect(first.call("SET", KEY, "first", "NX"), "the free lock was refused")
    with _unanswered(lab, first, "DEL", KEY) as (connection, sender):
        expect(second.call("SET", KEY, "second", "NX"), "the released lock was refused")
        _heal_after_timeout(lab, first, sender)
        symptoms = _check_reply(connection, 0, 1)
    if first.call("SET", KEY, "third", "NX"):
        symptoms[LOCKED_TWICE] = "DEL also removed another host's lock"
    return symptoms


def unanswered_set(lab: HostLab, settings: list[str]) -> Symptoms:
    """A SET does not overwrite what another host has made of its value."""
    first, second = App(lab, settings), App(lab, settings)
    with _unanswered(lab, first, "SET", KEY, 10) as (connection, sender):
        expect(second.call("INCR", KEY) == 11, "the increment did not follow the SET")
        _heal_after_timeout(lab, first, sender)
        symptoms = _check_reply(connection, b"OK")
    if (value := lab.first_master.ask("GET", KEY)) != b"11":
        symptoms[REPEATED] = f"the value is {value} after SET 10 and another host's INCR"
    return symptoms


def paused_daemon(lab: HostLab, settings: list[str]) -> Symptoms:
    """A reply that arrives while the daemon is stopped has not timed out."""
    app = App(lab, settings)
    with _unanswered(lab, app, "INCR", KEY) as (connection, _):
        with frozen(app.daemon.process):
            lab.heal()
            time.sleep(PAUSE_SECONDS)
        return _check_reply(connection, 1)


def _discard(lab: HostLab, write: Callable[[], object], has_run: Callable[[], object]) -> None:
    """Loses the master's host after a write that no replica has received."""
    lab.network.cut([MASTER_HOST], SERVER_HOSTS)
    write()
    _wait_for_write(has_run)
    lab.isolate(MASTER_HOST)
    wait_for_promotion(lab)


def discarded_increment(lab: HostLab, settings: list[str]) -> Symptoms:
    """The write is sent again. The oracle demands that whatever the settings are, so that a control fails."""
    app = App(lab, settings)
    app.guarantees = replace(app.guarantees, is_exactly_once=True)
    _warm_up(app)
    _discard(lab, lambda: app.write_in_background("counter"), lambda: lab.first_master.ask("GET", app.clients[-1].key))
    return oracle.symptoms(stop_and_check(lab, [app]), app.clients, crashes=1)


def discarded_version(lab: HostLab, settings: list[str], is_in_flight: bool) -> Symptoms:
    """A host reads a session version that the failover discards, and that another host's write then reuses."""
    reader, writer, lost = (App(lab, [*settings, "sessions.database=0"]) for _ in range(3))
    _warm_up(reader, writer, lost)

    def create() -> list[tuple[bytes, bytes]]:
        created = writer.call("SESSION.CREATE", "first")[0]
        return [(created, key) for key in lab.first_master.ask("KEYS", "session:*")]

    session, key = poll("a session on the first shard", create, 0.01)[0]
    stale_write = resp.encode("SESSION.SET", session, "stale", "VERSION", 2)
    with lost.connect() as doomed, reader.connect() as connection:
        lab.network.cut([MASTER_HOST], SERVER_HOSTS)
        doomed.send(resp.encode("SESSION.SET", session, "discarded"))
        _wait_for_write(lambda: reader.call("SESSION.GET", session)[1] == 2)
        lost.daemon.process.kill()
        if is_in_flight:
            connection.send(stale_write)
            _wait_for_write(lambda: lab.first_master.ask("HGET", key, "data") == b"stale")
        lab.isolate(MASTER_HOST)
        with frozen(reader.daemon.process):
            wait_for_promotion(lab)
            expect(writer.call("SESSION.SET", session, "kept", "VERSION", 1) == 2, "the version was not reused")
        if not is_in_flight:
            _warm_up(reader)
            connection.send(stale_write)
        reply = connection.reply()
    if writer.call("SESSION.GET", session)[0] != b"kept":
        return {LOST: "a write with a discarded version replaced an acknowledged one"}
    return {} if str(reply).startswith("CONFLICT") else {WRONG_REPLY: repr(reply)}


def discarded_job(lab: HostLab, settings: list[str]) -> Symptoms:
    """A failover discards a push and the blocked worker's pop. The worker gets the job once."""
    web, workers = App(lab, settings), App(lab, settings)

    def is_blocked() -> bool:
        clients = lab.first_master.ask("CLIENT", "LIST").splitlines()
        return any(b" flags=b " in client and b" cmd=brpop " in client for client in clients)

    with web.connect() as producer, workers.connect() as worker:
        worker.send(resp.encode("BRPOP", KEY, 30))
        poll("a blocked worker", is_blocked, 0.02)
        _warm_up(web, workers)
        _discard(lab, lambda: producer.send(resp.encode("LPUSH", KEY, "job")), lambda: not is_blocked())
        symptoms, deliveries = _check_reply(producer, 1), 0
        # Workers reconnect if their connection is closed.
        with contextlib.suppress(ConnectionError):
            reply = worker.reply()
            expect(not isinstance(reply, resp.ErrorReply), f"the worker got {reply}")
            deliveries += reply is not None
    deliveries += len(workers.call("RPOP", KEY, 10) or [])
    if deliveries != 1:
        symptoms[REDELIVERED if deliveries else LOST] = f"one job was delivered {deliveries} times"
    return symptoms

# SPDX-License-Identifier: Apache-2.0
"""An app host that is cut off together with the master must stop admitting sessions, because it misses logouts."""
import contextlib
import time
from typing import Any

from apps import App
from host_checks import expect
from hostlab.lab import MASTER_HOST, HostLab
from hostlab.oracle import REVIVED, Symptoms

import resp
from process_lab import poll

# Enough for each of a cluster's shards to have one.
SESSIONS = [f"session-of-a-cut-off-host-{number}" for number in range(12)]
READS_STOPPED = "plain reads stopped"
OBSERVED_SECONDS = 3.0


def _read_sessions(app: App) -> list[Any]:
    """Each read has its own connection, so that none waits behind another."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(app.connect()) for _ in SESSIONS]
        for connection, session in zip(connections, SESSIONS, strict=True):
            connection.send(resp.encode("SESSION.GET", session))
        return [connection.reply() for connection in connections]


def _admitted(app: App) -> int:
    return sum(isinstance(reply, list) for reply in _read_sessions(app))


def check(lab: HostLab, settings: list[str]) -> Symptoms:
    # The short wait ends the reads that must fail.
    majority, minority = App(lab, settings), App(lab, [*settings, "failover.waitMilliseconds=2000"])
    key, symptoms = f"{lab.key_prefix}plain", {}
    majority.call("SET", key, "value")
    for session in SESSIONS:
        majority.call("SESSION.CREATE", "data", "ID", session, "USER", "user")
    poll("readable sessions", lambda: _admitted(minority) == len(SESSIONS))

    lab.isolate(MASTER_HOST, minority.host)
    # A cluster's master can take one and a half timeouts to notice that it is alone.
    limit = time.monotonic() + 2 * lab.setup.timeout_milliseconds / 1000
    poll("a write after the failover", lambda: majority.write_once().is_acknowledged)
    poll("a confirmed logout", lambda: majority.call("SESSION.LOGOUTALL", "user")[1] == b"confirmed")
    end = max(limit, time.monotonic()) + OBSERVED_SECONDS
    while (sent := time.monotonic()) < end:
        if (count := _admitted(minority)) and sent > limit:
            symptoms[REVIVED] = f"{count} sessions were still admitted after twice the servers' timeout"
        time.sleep(0.2)
    # A cluster's master refuses all reads by now.
    if not lab.setup.is_cluster:
        try:
            expect(minority.call("GET", key) == b"value", "a plain read returned the wrong value")
        except resp.ErrorReply as error:
            symptoms[READS_STOPPED] = str(error)

    lab.heal()

    def has_recovered() -> bool:
        replies = _read_sessions(minority)
        if any(isinstance(reply, list) for reply in replies):
            symptoms.setdefault(REVIVED, "a session was admitted again when the partition healed")
        return all(reply is None for reply in replies)

    poll("session reads after the partition", has_recovered, 0.05)
    return symptoms

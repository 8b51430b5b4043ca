# SPDX-License-Identifier: Apache-2.0
"""The cases that Holdfast fails today. Remove an entry together with its fault."""
from dataclasses import dataclass

from event_check import FLAPPING_STALL, STALL, UNEVEN_STALL
from hostlab.oracle import LOCKED_TWICE, LOST, REDELIVERED, REVIVED


@dataclass(frozen=True)
class KnownIssue:
    fault: str
    cases: tuple[str, ...]
    # The case fails if one of these symptoms is absent.
    always: tuple[str, ...] = ()
    # These depend on a race, or on the server's version.
    intermittent: tuple[str, ...] = ()


def _sentinel(*events: str) -> tuple[str, ...]:
    return tuple(f"sentinel: {event}" for event in events)


def _cluster(*events: str) -> tuple[str, ...]:
    return tuple(f"cluster: {event}" for event in events)


def _both(*events: str) -> tuple[str, ...]:
    return _sentinel(*events) + _cluster(*events)


KNOWN_ISSUES = (
    KnownIssue("A master that restarts before it is replaced makes its replicas discard their newer data.",
               _both("crash and restart, busy disk"), always=(LOST,),
               intermittent=(REDELIVERED, REVIVED, LOCKED_TWICE)),
    KnownIssue("A restarted master loses writes if the test machine's own disk was busy.",
               _both("crash and restart"), intermittent=(LOST, REDELIVERED, REVIVED, LOCKED_TWICE)),
    KnownIssue("A transaction fails if its connection is lost before EXEC is sent, although nothing has run.",
               _both("kill", "crash and restart", "crash and restart, busy disk", "crash and delayed restart",
                     "guarded crash and restart, busy disk") + _cluster("guarded crash of two masters"),
               intermittent=("EXECABORT",)),
    KnownIssue("After a master's restart, writes wait for repl-diskless-sync-delay and a full resync.",
               _cluster("crash and restart", "crash and restart, busy disk"), intermittent=(STALL,)),
    KnownIssue("A master is not replaced while it loads its data.",
               _both("clean restart", "clean restart, ACLs"), always=(STALL,)),
    KnownIssue("A master is not replaced while it saves its data.", _both("stop with a slow save"), always=(STALL,)),
    KnownIssue("A master is not replaced when its disk is full.", _both("full disk"), always=(STALL,)),
    KnownIssue("A write in flight cannot be confirmed once a full disk rejects the barrier's own write.",
               _cluster("full disk"), intermittent=("UNREPLICATED",)),
    KnownIssue("Writes are still sent to a master that is shutting down.",
               _both("clean stop", "stop with a slow save", "clean restart", "reboot", "rolling reboot")
               + _both("clean restart, ACLs") + _cluster("failover and stop"), intermittent=("UNCERTAIN",)),
    KnownIssue("After another client's SENTINEL FAILOVER, the other replica is not repointed and needs a full resync.",
               _sentinel("failover and stop"), intermittent=(STALL,)),
    KnownIssue("Two masters end up on one host, whose reboot leaves no majority.",
               _cluster("rolling reboot"), intermittent=(STALL,)),
    KnownIssue("There is no fast failover if the master's last write reached only one replica.",
               _sentinel("kill", "lost host", "crash and delayed restart", "guarded crash and restart, busy disk"),
               intermittent=(UNEVEN_STALL,)),
    KnownIssue("The third failover in ten minutes is left to Sentinel.",
               _sentinel("rolling reboot"), intermittent=(FLAPPING_STALL,)),
)

# SPDX-License-Identifier: Apache-2.0
"""The cases that Holdfast fails today. Remove an entry together with its fault."""
from dataclasses import dataclass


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
    KnownIssue("Writes are still sent to a master that is shutting down.",
               _both("clean stop", "clean restart", "reboot", "rolling reboot")
               + _both("clean restart, ACLs") + _cluster("failover and stop"), intermittent=("UNCERTAIN",)),
)

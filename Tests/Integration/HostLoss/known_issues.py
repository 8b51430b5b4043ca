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


def _cluster(*events: str) -> tuple[str, ...]:
    return tuple(f"cluster: {event}" for event in events)


KNOWN_ISSUES = (
    KnownIssue("A cluster has no exactly-once writes, so those in flight at an unguarded shutdown are uncertain.",
               _cluster("clean stop", "clean restart", "clean restart, ACLs", "reboot", "rolling reboot",
                        "failover and stop"), intermittent=("UNCERTAIN",)),
)

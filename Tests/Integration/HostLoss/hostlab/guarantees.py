# SPDX-License-Identifier: Apache-2.0
"""What a daemon's settings promise. The oracle derives its allowances from it."""
from dataclasses import dataclass
from typing import Self

import resp

# How much earlier than the daemon's clock a client's may show a timeout.
TOLERANCE_SECONDS = 0.12
# With `failover.slowReads: fail`, a script is not retried after this much silence, which it may have caused.
HANG_SECONDS = 2.0


@dataclass(frozen=True)
class Guarantees:
    is_exactly_once: bool
    wait_seconds: float
    retries_slow_scripts: bool
    closes_subscribers: bool = True
    is_cluster: bool = False

    @classmethod
    def of(cls, connection: resp.Connection) -> Self:
        """Asks a daemon for its active settings."""
        rows = (dict(zip(row[::2], row[1::2], strict=True)) for row in connection.call("HOLDFAST.CONFIG"))
        values = {row[b"key"].decode(): row[b"value"] for row in rows}
        return cls(values["durability.mode"] == b"replicated" and values["durability.exactlyOnce"] == b"true",
                   int(values["failover.waitMilliseconds"]) / 1000, values["failover.slowReads"] != b"fail",
                   values.get("failover.onLostSubscription") != b"restore",
                   values.get("cluster.addresses", b"[]") != b"[]")

    def must_resend(self, action: str, waited: float) -> bool:
        """Whether a write that took no effect must be sent again, instead of failing after this many seconds."""
        waited += TOLERANCE_SECONDS
        may_have_hung = action == "script" and not self.retries_slow_scripts and waited >= HANG_SECONDS
        return self.is_exactly_once and waited < self.wait_seconds and not may_have_hung

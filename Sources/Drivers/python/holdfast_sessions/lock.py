# SPDX-License-Identifier: Apache-2.0
"""The optional lock that makes the requests of one session wait for each other."""
from __future__ import annotations

import math

import redis

from .errors import error_code, logger
from .operation import Operation, fields, send

LOCK_MILLISECONDS = 30_000
WAIT_MILLISECONDS = 15_000
# Together, the waits outlast the lock of a request that hangs.
_WAITS = 3


class SessionLock:
    def __init__(self, timeout: float, ttl: int = LOCK_MILLISECONDS, wait: int = WAIT_MILLISECONDS) -> None:
        """`timeout` is the connection's, in seconds; `ttl` and `wait` are in milliseconds."""
        self._ttl = ttl
        # The daemon must reply before the connection times out.
        self._wait = max(1, min(wait, int(timeout * 600)))
        self._attempts = math.ceil(_WAITS * wait / self._wait)
        self._held: tuple[str, bytes] | None = None

    def acquire(self, session_id: str) -> Operation[None]:
        """Does nothing if the lock is already held or the session does not exist."""
        if self._held:
            return
        for remaining in reversed(range(self._attempts)):
            try:
                reply = yield from send(
                    "SESSION.LOCK", session_id, "TTL", self._ttl, "WAIT", self._wait, ignore=("NOSESSION",))
            except redis.ResponseError as error:
                if error_code(error) != "LOCKBUSY" or not remaining:
                    raise
            else:
                self._held = (session_id, fields(reply)[0]) if reply else None
                return

    def follow(self, session_id: str) -> None:
        """Records that the lock has moved to the session's new id."""
        if self._held:
            self._held = (session_id, self._held[1])

    def release(self) -> Operation[None]:
        """Never fails: a lock that cannot be released expires."""
        held, self._held = self._held, None
        if held:
            try:
                yield from send("SESSION.UNLOCK", *held, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot release a session lock; it will expire within %d ms: %s", self._ttl, error)

# SPDX-License-Identifier: Apache-2.0
"""The optional lock that makes the requests of one session wait for each other."""
from __future__ import annotations

import math
from collections.abc import Callable

import redis

from .errors import error_code, logger
from .operation import Operation, fields, send

LOCK_MILLISECONDS = 30_000
WAIT_MILLISECONDS = 15_000
# Together, the waits outlast a lock that is no longer extended.
_WAITS = 3
_EXTENSIONS_PER_TTL = 6
# Bounds the lock of a request that hangs.
_HOLD_SECONDS_MAX = 3600


class SessionLock:
    def __init__(
        self, keep_alive: Callable[[SessionLock], Callable[[], object]], timeout: float, ttl: int = LOCK_MILLISECONDS,
        wait: int = WAIT_MILLISECONDS,
    ) -> None:
        """`keep_alive` and `timeout`, in seconds, are the client's; `ttl` and `wait` are in milliseconds."""
        self.extension_seconds = ttl / 1000 / _EXTENSIONS_PER_TTL
        self.extensions_max = int(_HOLD_SECONDS_MAX / self.extension_seconds)
        self._keep_alive = keep_alive
        self._stop_extending: Callable[[], object] = lambda: None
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
                if reply:
                    self._held = (session_id, fields(reply)[0])
                    self._stop_extending = self._keep_alive(self)
                return

    def extend(self) -> Operation[None]:
        """Never fails: the next extension may succeed, and a request that loses its lock still merges its changes."""
        if held := self._held:
            try:
                yield from send("SESSION.EXTEND", *held, self._ttl, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot extend a session lock: %s", error)

    def follow(self, session_id: str) -> None:
        """Records that the lock has moved to the session's new id."""
        if self._held:
            self._held = (session_id, self._held[1])

    def release(self) -> Operation[None]:
        """Never fails: a lock that cannot be released expires."""
        held, self._held = self._held, None
        self._stop_extending()
        if held:
            try:
                yield from send("SESSION.UNLOCK", *held, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot release a session lock; it will expire within %d ms: %s", self._ttl, error)

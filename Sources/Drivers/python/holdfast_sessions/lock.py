# SPDX-License-Identifier: Apache-2.0
"""The optional lock that makes the requests of one session wait for each other."""
from __future__ import annotations

import asyncio
import contextvars
import math
import threading
import weakref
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
# Weak, because the lock of a session that was dropped without a release must expire.
_acquired: contextvars.ContextVar[tuple[weakref.ref[SessionLock], ...]] = contextvars.ContextVar(
    "holdfast_locks", default=())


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
        self._owner: object = None

    def acquire(self, session_id: str) -> Operation[None]:
        """Does nothing if this request or one that encloses it holds the lock, or if the session does not exist."""
        if self._held or self._enclosing(session_id):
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
                    self._held, self._owner = (session_id, fields(reply)[0]), _task_or_thread()
                    _acquired.set(tuple(map(weakref.ref, {*_held_locks(), self})))
                    self._stop_extending = self._keep_alive(self)
                return

    def extend(self) -> Operation[None]:
        """Never fails: the next extension may succeed, and a request that loses its lock still merges its changes."""
        if held := self._held:
            try:
                yield from send("SESSION.EXTEND", *held, self._ttl, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot extend a session lock: %s", error)

    def follow(self, former_id: str | None, session_id: str) -> None:
        """Records that the lock has moved to the session's new id."""
        holder = self._enclosing(former_id) or self
        if holder._held:
            holder._held = (session_id, holder._held[1])

    def release(self) -> Operation[None]:
        """Never fails: a lock that cannot be released expires."""
        held, self._held = self._held, None
        self._stop_extending()
        if held:
            try:
                yield from send("SESSION.UNLOCK", *held, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot release a session lock; it will expire within %d ms: %s", self._ttl, error)

    @staticmethod
    def _enclosing(session_id: str | None) -> SessionLock | None:
        """Returns the lock of a request that is waiting for the current one, and so could never release it."""
        for lock in _held_locks():
            # Another task or thread can inherit the context, but runs concurrently.
            if (held := lock._held) and held[0] == session_id and lock._owner is _task_or_thread():
                return lock
        return None


def _held_locks() -> list[SessionLock]:
    return [lock for reference in _acquired.get() if (lock := reference()) and lock._held]


def _task_or_thread() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return threading.current_thread()

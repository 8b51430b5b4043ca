# SPDX-License-Identifier: Apache-2.0
"""The optional lock that makes the requests of one session wait for each other."""
from __future__ import annotations

import asyncio
import contextvars
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import redis

from .errors import error_code, logger
from .lock_policy import LockPolicy
from .operation import Operation, fields, send

LOCK_MILLISECONDS = 30_000
WAIT_MILLISECONDS = 15_000
# Without `lock_wait`, this many waits outlast a lock that is no longer extended.
_WAITS = 3
_FAILOVER_CODES = ("NOMASTER", "UNCERTAIN", "UNREPLICATED")
_FAILOVER_POLL_SECONDS = 0.1
_EXTENSIONS_PER_TTL = 6
# Bounds the lock of a request that hangs.
_HOLD_SECONDS_MAX = 3600
# Weak, because the lock of a session that was dropped without a release must expire.
_acquired: contextvars.ContextVar[tuple[weakref.ref[SessionLock], ...]] = contextvars.ContextVar(
    "holdfast_locks", default=())
# The locks of this process, by session id.
_holders: weakref.WeakValueDictionary[str, SessionLock] = weakref.WeakValueDictionary()


class SessionLock:
    def __init__(
        self, keep_alive: Callable[[SessionLock], Callable[[], object]], policy: Callable[[], LockPolicy],
        timeout: float,
    ) -> None:
        """`keep_alive` and `timeout`, in seconds, are the client's.

        `policy` is called at the first read, because only then is the request's view known.
        """
        self.is_wanted = False
        self._policy = policy
        self.extension_seconds = LOCK_MILLISECONDS / 1000 / _EXTENSIONS_PER_TTL
        self.extensions_max = int(_HOLD_SECONDS_MAX / self.extension_seconds)
        self._keep_alive = keep_alive
        self._stop_extending: Callable[[], object] = lambda: None
        self._ttl = LOCK_MILLISECONDS
        # The daemon must reply before the connection times out.
        self._attempt_seconds = min(WAIT_MILLISECONDS / 1000, timeout * 0.6)
        self._default_wait = _WAITS * WAIT_MILLISECONDS / 1000
        self._held: tuple[str, bytes] | None = None
        self._owner: object = None

    def acquire(
        self, session_id: str, peek: Callable[[], Operation[Any]], read_options: Sequence[Any],
    ) -> Operation[tuple[Any, Any]]:
        """Does nothing if this request or one that encloses it holds the lock, or if the session does not exist.

        Returns the result of `peek`, which runs before a wait, and the reply to `SESSION.GET` with `read_options` if
        that came with the lock. Either can be None.
        """
        self.is_wanted, wait = self._policy()
        if not self.is_wanted or self._held or self.enclosing(session_id):
            return None, None
        wait = self._default_wait if wait is None else wait
        deadline, peeked = time.monotonic() + wait, None
        outage_end: float | None = time.monotonic() + self._attempt_seconds
        # A lock of this process is known to be busy without asking.
        is_waiting = wait > 0 and session_id in _holders
        if is_waiting:
            peeked = yield from peek()
        while True:
            now = time.monotonic()
            seconds = min(deadline, outage_end or now + self._attempt_seconds) - now
            try:
                if is_waiting:
                    return peeked, (yield from self._request(session_id, max(1, int(seconds * 1000) + 1), ()))
                return None, (yield from self._request(session_id, 0, ("GET", *read_options)))
            except redis.ResponseError as error:
                now = time.monotonic()
                if error_code(error) == "LOCKBUSY" and now < deadline:
                    outage_end = None
                elif error_code(error) in _FAILOVER_CODES and (outage_end is None or now < outage_end):
                    outage_end = outage_end or now + self._attempt_seconds
                    # A failover delays the holder too, so it does not count toward the wait.
                    deadline = now + max(wait, _FAILOVER_POLL_SECONDS)
                else:
                    raise
            if not is_waiting:
                is_waiting, peeked = True, (yield from peek())

    def _request(self, session_id: str, milliseconds: int, read: Sequence[Any]) -> Operation[Any]:
        reply = yield from send(
            "SESSION.LOCK", session_id, "TTL", self._ttl, "WAIT", milliseconds, *read, ignore=("NOSESSION",))
        if not reply:
            return None
        token, _, *session = fields(reply)
        self._held, self._owner = (session_id, token), _task_or_thread()
        _holders[session_id] = self
        _acquired.set(tuple(map(weakref.ref, {*_held_locks(), self})))
        self._stop_extending = self._keep_alive(self)
        return session[0] if session else None

    def is_held(self) -> Operation[bool]:
        """Asks the daemon, because the lock of a stalled process expires unnoticed."""
        held, codes = self._held, ("NOSESSION", "UNREPLICATED")
        return held is not None and (yield from send("SESSION.EXTEND", *held, self._ttl, ignore=codes)) == 1

    def extend(self) -> Operation[None]:
        """Never fails: the next extension may succeed, and a request that loses its lock still merges its changes."""
        if held := self._held:
            try:
                yield from send("SESSION.EXTEND", *held, self._ttl, ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot extend a session lock: %s", error)

    def follow(self, former_id: str | None, session_id: str) -> None:
        """Records that the lock has moved to the session's new id."""
        holder = self.enclosing(former_id) or self
        if holder._held:
            holder._held = (session_id, holder._held[1])

    def write_and_release(self, *command: Any) -> Operation[Any]:
        """Sends a `SESSION.SET` that releases the lock if it can. `release` must still follow."""
        if held := self._held:
            try:
                version = yield from send(*command, "TOKEN", held[1], "UNLOCK")
            except redis.ResponseError as error:
                # A request that has lost its lock relies on the version.
                if error_code(error) != "LOCKLOST":
                    raise
            else:
                self._forget()
                return version
        return (yield from send(*command))

    def release(self) -> Operation[None]:
        """Never fails: a lock that cannot be released expires."""
        if held := self._forget():
            try:
                yield from send("SESSION.UNLOCK", *held, "NOWAIT", ignore=("NOSESSION", "LOCKLOST", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot release a session lock; it will expire within %d ms: %s", self._ttl, error)

    def _forget(self) -> tuple[str, bytes] | None:
        held, self._held = self._held, None
        self._stop_extending()
        if held:
            _holders.pop(held[0], None)
        return held

    @staticmethod
    def enclosing(session_id: str | None) -> SessionLock | None:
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

# SPDX-License-Identifier: Apache-2.0
"""A request's lock or turn. The daemon does the waiting."""
from __future__ import annotations

import asyncio
import collections
import contextvars
import secrets
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import redis

from .errors import SessionBusyError, error_code, logger
from .lock_policy import LockPolicy
from .operation import Operation, fields, send

LOCK_MILLISECONDS = 30_000
_EXTENSIONS_PER_TTL = 6
# Bounds the lock of a request that hangs.
_HOLD_SECONDS_MAX = 3600
_TOKEN_FIELD = 6
# Weak, because the lock of a session that was dropped without a release must expire.
_opened: contextvars.ContextVar[tuple[weakref.ref[SessionLock], ...]] = contextvars.ContextVar(
    "holdfast_locks", default=())


class SessionLock:
    def __init__(
        self, keep_alive: Callable[[SessionLock], Callable[[], object]], choose_policy: Callable[[], LockPolicy],
    ) -> None:
        """`choose_policy` is called at the first read, because only then is the request's view known."""
        self.choose_policy = choose_policy
        self.extension_seconds = LOCK_MILLISECONDS / 1000 / _EXTENSIONS_PER_TTL
        self.extensions_max = int(_HOLD_SECONDS_MAX / self.extension_seconds)
        self.token: bytes | None = None
        # False for a turn.
        self.is_exclusive = False
        # Who has saved which data over which base, among this request's stores and sub-requests.
        self.saves: collections.deque[tuple[int, bytes, bytes]] = collections.deque(maxlen=16)
        self._keep_alive = keep_alive
        self._stop_extending: Callable[[], object] = lambda: None
        self._ttl = LOCK_MILLISECONDS
        self._id: str | None = None
        self._owner: object = None

    def open(self, session_id: str, policy: LockPolicy, read_options: Sequence[Any]) -> Operation[Any]:
        """Returns the reply to a read that follows the wait for the lock or turn."""
        outer = self.enclosing(session_id)
        # Another task or thread can inherit the context, but runs concurrently.
        is_covered = outer and outer._owner is _task_or_thread() and (outer.is_exclusive or not policy.locks)
        read = ("SESSION.GET", session_id, "REASON", *read_options)
        if self.token or is_covered:
            return (yield from send(*read))
        if policy.locks:
            reply = yield from self._lock(session_id, policy, read_options)
        else:
            turn = ("TURN", policy.route, "WAIT", policy.patience) if policy.locks is None else ()
            reply = yield from send(*read, *turn)
        self.token = next(iter(fields(reply)[_TOKEN_FIELD:]), None)
        self._id, self._owner, self.is_exclusive = session_id, _task_or_thread(), bool(policy.locks and self.token)
        _opened.set(tuple(map(weakref.ref, [*(lock for lock in _open_locks() if lock is not self), self])))
        if self.is_exclusive:
            self._stop_extending = self._keep_alive(self)
        return reply

    def _lock(self, session_id: str, policy: LockPolicy, read_options: Sequence[Any]) -> Operation[Any]:
        """A wait that exceeds the connection's timeout takes several commands."""
        left = policy.wait
        deadline = time.monotonic() + left / 1000
        while True:
            later = max(left - policy.patience, 0)
            try:
                return (yield from send(
                    "SESSION.LOCK", session_id, "TTL", self._ttl, "WAIT", left - later, "LATER", later,
                    "NONCE", secrets.token_hex(16), "LABEL", policy.label, "OPEN", *read_options))
            except redis.ResponseError as error:
                left = max(int((deadline - time.monotonic()) * 1000), 0)
                if error_code(error) != "LOCKBUSY":
                    raise
                # The daemon reports only the refusal of a command without LATER.
                if not (left or later):
                    raise SessionBusyError(f"{error}. Route: {policy.label}.") from None

    def extend(self) -> Operation[bool]:
        """Returns whether the lock is still held. Never fails: the next extension may succeed."""
        if not self.is_exclusive:
            return False
        try:
            return bool((yield from send("SESSION.EXTEND", self._id, self.token, self._ttl, ignore=("NOSESSION",))))
        except redis.RedisError as error:
            logger.warning("Cannot extend a session lock: %s", error)
            return False

    def release(self) -> Operation[None]:
        """Never fails: a lock that cannot be released expires."""
        session_id, token = self._id, self.token
        self.forget()
        if token:
            try:
                yield from send("SESSION.UNLOCK", session_id, token, "NOWAIT", ignore=("NOSESSION", "UNREPLICATED"))
            except redis.RedisError as error:
                logger.warning("Cannot release a session lock; it will expire within %d ms: %s", self._ttl, error)

    def forget(self) -> None:
        self._id, self.token, self.is_exclusive = None, None, False
        self._stop_extending()

    def follow(self, session_id: str) -> None:
        """Records that the session, and with it the lock, has a new id."""
        self._id = self._id and session_id

    @staticmethod
    def enclosing(session_id: str | None) -> SessionLock | None:
        """Returns the lock or turn under which the current code uses this session. A lock takes precedence."""
        locks = [lock for lock in _open_locks() if lock._id == session_id]
        return max(locks, key=lambda lock: lock.is_exclusive, default=None)


def _open_locks() -> list[SessionLock]:
    return [lock for reference in _opened.get() if (lock := reference()) and lock._id]


def _task_or_thread() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return threading.current_thread()

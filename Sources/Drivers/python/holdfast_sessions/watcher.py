# SPDX-License-Identifier: Apache-2.0
"""Reads watched sessions when an event can affect them, and periodically, and reports those that have ended."""
from __future__ import annotations

import enum
import threading
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import redis

from . import pending_logins
from .callback import Callback
from .errors import error_code, is_outage
from .events import RevocationEvent
from .operation import SESSION_ID, Operation, fields, send, text

PERIOD_SECONDS = 60.0
_RETRY_SECONDS = 1.0
# The index key of sessions whose handle is not known yet. Any event can affect them.
_UNREAD = ("unread", "")


class _Lane(enum.Enum):
    """Why a read is due, in order of priority. Each lane has one delay, so its reads are due in order."""

    EVENT = enum.auto()
    RETRY = enum.auto()
    SWEEP = enum.auto()
    PERIODIC = enum.auto()


@dataclass(eq=False)
class _Watch:
    session_id: str = field(repr=False)
    callback: Callback
    index_keys: tuple[tuple[str, str], ...] = ()


class Watcher:
    """Thread-safe. One thread calls `run`, which does all reads."""

    def __init__(self, execute: Callable[[Operation[Any]], Any], stopped: threading.Event) -> None:
        self._execute, self._stopped = execute, stopped
        self._changed = threading.Condition()
        self._watches: set[_Watch] = set()
        self._index: dict[tuple[str, str], set[_Watch]] = {}
        # When each read is due. A watch is in at most one lane, and leaves it when its read starts.
        self._lanes: dict[_Lane, OrderedDict[_Watch, float]] = {lane: OrderedDict() for lane in _Lane}

    def add(self, session_id: str, callback: Callback) -> Callable[[], None]:
        """Returns the function that cancels the watch."""
        watch = _Watch(session_id, callback)
        with self._changed:
            self._watches.add(watch)
            self._reindex(watch, _UNREAD)
            self._schedule(watch, _Lane.EVENT)

        def cancel() -> None:
            callback.is_canceled = True
            self._remove(watch)
        return cancel

    def notice(self, event: RevocationEvent) -> None:
        with self._changed:
            if event["type"] in ("all", "missed"):
                affected, lane = self._watches, _Lane.SWEEP
            else:
                key = ("user", event["user"] or "") if event["type"] == "user" else ("handle", event["handle"] or "")
                affected, lane = {*self._index.get(key, ()), *self._index.get(_UNREAD, ())}, _Lane.EVENT
            for watch in affected:
                if ("handle", event["except"]) not in watch.index_keys:
                    self._schedule(watch, lane)

    def run(self) -> None:
        while not self._stopped.is_set():
            if watch := self._next():
                self._check(watch)

    def _next(self) -> _Watch | None:
        """Returns a watch whose read is due, or waits for up to a second."""
        with self._changed:
            seconds = 1.0
            for waiting in self._lanes.values():
                if waiting:
                    seconds = min(seconds, next(iter(waiting.values())) - time.monotonic())
                    if seconds <= 0:
                        return waiting.popitem(last=False)[0]
            self._changed.wait(seconds)
            return None

    def _check(self, watch: _Watch) -> None:
        is_pending = pending_logins.stored_id(watch.session_id) != watch.session_id
        try:
            found = self._execute(_read_pending(watch.session_id) if is_pending else _read(watch.session_id))
        except Exception as error:
            # The client has logged the error. In an outage, all other reads would fail too.
            with self._changed:
                self._schedule(watch, _Lane.RETRY if is_outage(error) else _Lane.PERIODIC)
            if is_outage(error):
                self._stopped.wait(_RETRY_SECONDS)
            return
        if found is None:
            self._remove(watch)
            if not self._stopped.is_set():
                watch.callback()
            return
        with self._changed:
            if found and watch in self._watches:
                owner = [("user", text(found[2]))] if found[2] else []
                self._reindex(watch, ("handle", text(found[11])), *owner)
            self._schedule(watch, _Lane.RETRY if is_pending else _Lane.PERIODIC)

    def _schedule(self, watch: _Watch, lane: _Lane) -> None:
        """Keeps a read that is already scheduled with the same or a higher priority."""
        if watch not in self._watches:
            return
        for other, waiting in self._lanes.items():
            if watch in waiting and other.value <= lane.value:
                return
            waiting.pop(watch, None)
        delay = {_Lane.RETRY: _RETRY_SECONDS, _Lane.PERIODIC: PERIOD_SECONDS}.get(lane, 0.0)
        self._lanes[lane][watch] = time.monotonic() + delay
        self._changed.notify()

    def _remove(self, watch: _Watch) -> None:
        with self._changed:
            self._watches.discard(watch)
            self._reindex(watch)
            for waiting in self._lanes.values():
                waiting.pop(watch, None)

    def _reindex(self, watch: _Watch, *keys: tuple[str, str]) -> None:
        for key in watch.index_keys:
            self._index[key].discard(watch)
            if not self._index[key]:
                del self._index[key]
        for key in keys:
            self._index.setdefault(key, set()).add(watch)
        watch.index_keys = keys


def _read_pending(session_id: str) -> Operation[list[Any] | None]:
    """Like `_read`, for an unsaved login. Its save changes the stored id and the handle, so this returns no fields."""
    try:
        yield from send("SESSION.GET", session_id, "ANYIP", "NOTOUCH", "REASON")
    except redis.ResponseError as error:
        if error_code(error) != "NOSESSION":
            raise
        if not str(error).startswith("NOSESSION regenerated"):
            return None
    return []


def _read(session_id: str) -> Operation[list[Any] | None]:
    """Returns the session's fields, or None if the session has ended."""
    if not SESSION_ID.fullmatch(session_id):
        return None
    reply = yield from send("SESSION.GET", session_id, "ANYIP", "NOTOUCH", "FULL")
    # In a grace period, the reply is that of the id's successor.
    return fields(reply) if reply and not fields(reply)[4] else None

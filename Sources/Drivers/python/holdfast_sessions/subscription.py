# SPDX-License-Identifier: Apache-2.0
"""A client's one subscription to revocation events, which serves `on_revocation` and `watch` from two threads."""
from __future__ import annotations

import os
import threading
import weakref
from collections.abc import Callable
from typing import Any

from . import events
from .address import Address
from .callback import Callback
from .events import RevocationEvent
from .operation import Operation
from .watcher import Watcher


class Subscription:
    def __init__(self, address: Address, execute: Callable[[Operation[Any]], Any]) -> None:
        self._address, self._execute = address, execute
        self._lock = threading.Lock()
        self._listeners: list[Callback] = []
        self._watcher: Watcher | None = None
        self._stopped = threading.Event()
        _subscriptions.add(self)

    def on_revocation(self, function: Callable[[RevocationEvent], object]) -> Callable[[], None]:
        callback = Callback(function)
        with self._lock:
            self._listeners = [*self._listeners, callback]
            self._start()

        def cancel() -> None:
            callback.is_canceled = True
            with self._lock:
                self._listeners = [each for each in self._listeners if each is not callback]
        return cancel

    def watch(self, session_id: str | None, function: Callable[[], object]) -> Callable[[], None]:
        callback = Callback(function)
        with self._lock:
            return self._start().add(session_id or "", callback)

    def close(self) -> None:
        """Drops all callbacks. A later one starts a new subscription."""
        with self._lock:
            self._stopped.set()
            self._listeners, self._watcher = [], None

    def _start(self) -> Watcher:
        if self._watcher is None:
            self._stopped = stopped = threading.Event()
            watcher = Watcher(self._execute, stopped)
            try:
                threading.Thread(target=watcher.run, name="holdfast-watch", daemon=True).start()
                threading.Thread(
                    target=self._dispatch, args=(watcher, stopped), name="holdfast-events", daemon=True).start()
            except RuntimeError:
                stopped.set()
                raise
            self._watcher = watcher
        return self._watcher

    def _dispatch(self, watcher: Watcher, stopped: threading.Event) -> None:
        for event in events.receive(self._address, stopped):
            if stopped.is_set():
                return
            watcher.notice(event)
            for listener in self._listeners:
                listener(event.copy())

    def _restart_in_child(self) -> None:
        """Watched sockets and event loops belong to the parent. Other callbacks also apply to a forked worker."""
        self._lock, self._watcher = threading.Lock(), None
        self._listeners = [each for each in self._listeners if each.loop is None]
        if self._listeners:
            self._start()


_subscriptions: weakref.WeakSet[Subscription] = weakref.WeakSet()


def _after_fork() -> None:
    for subscription in list(_subscriptions):
        subscription._restart_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

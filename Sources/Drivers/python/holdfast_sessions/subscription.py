# SPDX-License-Identifier: Apache-2.0
"""A client's one subscription to revocation events, which serves `on_revocation` and `watch` from two threads."""
from __future__ import annotations

import functools
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any

from . import events
from .address import Address
from .callback import Callback
from .errors import logger
from .events import RevocationEvent
from .operation import Operation
from .watcher import Watcher


class Subscription:
    def __init__(self, address: Address, execute: Callable[[Operation[Any]], Any]) -> None:
        self._address, self._execute = address, execute
        # The process that owns the threads.
        self._process = os.getpid()
        self._locks: dict[int, threading.Lock] = {}
        self._listeners: list[Callback] = []
        self._watcher: Watcher | None = None
        self._stopped = threading.Event()
        _subscriptions.add(self)

    def on_revocation(self, function: Callable[[RevocationEvent], object]) -> Callable[[], None]:
        callback = Callback(function)
        _hook_into_uwsgi()
        self.resume_after_fork()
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
        self.resume_after_fork()
        with self._lock:
            return self._start().add(session_id or "", callback)

    def close(self) -> None:
        """Drops all callbacks. A later one starts a new subscription."""
        with self._lock:
            self._stopped.set()
            self._listeners, self._watcher = [], None

    def resume_after_fork(self) -> None:
        """Watched sockets and event loops belong to the parent. Other callbacks also apply to a forked worker.

        A server that forks from C can skip Python's fork hooks, so each use of the client calls this too.
        """
        if self._process == os.getpid():
            return
        with self._lock:
            if self._process == os.getpid():
                return
            self._process, self._watcher, self._stopped = os.getpid(), None, threading.Event()
            self._listeners = [each for each in self._listeners if each.loop is None]
            try:
                if self._listeners:
                    self._start()
            except RuntimeError as error:
                logger.error("Cannot receive revocation events after a fork; enable threads in the server: %s", error)

    @property
    def _lock(self) -> threading.Lock:
        # The parent's lock may have been held at the time of the fork.
        return self._locks.setdefault(os.getpid(), threading.Lock())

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


_subscriptions: weakref.WeakSet[Subscription] = weakref.WeakSet()


def _after_fork() -> None:
    for subscription in list(_subscriptions):
        subscription.resume_after_fork()


@functools.cache
def _hook_into_uwsgi() -> None:
    """Lets a uWSGI worker receive events before its first session command."""
    uwsgi: Any = sys.modules.get("uwsgi")
    if uwsgi is None:
        return
    previous = getattr(uwsgi, "post_fork_hook", None)

    def hook() -> None:
        if previous:
            previous()
        _after_fork()
    uwsgi.post_fork_hook = hook


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

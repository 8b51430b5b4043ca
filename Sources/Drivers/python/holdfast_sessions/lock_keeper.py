# SPDX-License-Identifier: Apache-2.0
"""Extends the locks of blocking requests. Most end before their first extension, and so need no thread of their own."""
from __future__ import annotations

import contextlib
import math
import os
import threading
import time
import weakref
from collections.abc import Callable

from .lock import SessionLock
from .operation import Operation


class LockKeeper:
    """Belongs to one process. Its timer thread runs only while locks await their first extension."""

    def __init__(self, run: Callable[[Operation[bool]], object]) -> None:
        self.process = os.getpid()
        self._run = run
        self._changed = threading.Condition()
        # When to start each function that extends a lock.
        self._waiting: dict[Callable[[], None], float] = {}
        # Infinite while there is no timer thread.
        self._wake_time = math.inf

    def keep_alive(self, lock: SessionLock) -> Callable[[], object]:
        """Extends the lock until the returned function is called."""
        stopped, interval, count = threading.Event(), lock.extension_seconds, lock.extensions_max
        # The lock of a session that was dropped without a release must expire.
        extend = weakref.WeakMethod(lock.extend)

        def repeat() -> None:
            for _ in range(count):
                if (method := extend()) is None:
                    return
                self._run(method())
                del method
                if stopped.wait(interval):
                    return

        def stop() -> None:
            stopped.set()
            with self._changed:
                self._waiting.pop(repeat, None)

        with self._changed:
            due = self._waiting[repeat] = time.monotonic() + interval
            if due < self._wake_time and (self._wake_time < math.inf or _start(self._start_when_due)):
                self._wake_time = due
                self._changed.notify()
        return stop

    def _start_when_due(self) -> None:
        with self._changed:
            while self._wake_time < math.inf:
                self._changed.wait(self._wake_time - time.monotonic())
                now = time.monotonic()
                # Each lock gets a thread, so that a slow extension delays no other.
                for repeat in [repeat for repeat, due in self._waiting.items() if due <= now]:
                    del self._waiting[repeat]
                    _start(repeat)
                self._wake_time = min(self._waiting.values(), default=math.inf)


def _start(function: Callable[[], None]) -> bool:
    # If the process cannot start a thread, the lock lasts for its TTL.
    with contextlib.suppress(RuntimeError):
        threading.Thread(target=function, name="holdfast-lock", daemon=True).start()
        return True
    return False

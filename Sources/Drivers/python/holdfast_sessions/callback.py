# SPDX-License-Identifier: Apache-2.0
"""Calls the app from a background thread, or on the event loop in which the app registered the function."""
from __future__ import annotations

import asyncio
import inspect
import threading
from collections.abc import Callable
from typing import Any

from .errors import logger

# Beyond this many unfinished calls, the background thread waits for the event loop.
_CALLS_MAX = 1000
_FAILED = "A revocation callback failed."


class Callback:
    def __init__(self, function: Callable[..., object]) -> None:
        self.is_canceled = False
        self.loop: asyncio.AbstractEventLoop | None = None
        try:
            self.loop = asyncio.get_running_loop()
        except RuntimeError:
            if inspect.iscoroutinefunction(function):
                raise TypeError("Register an asynchronous callback from within its event loop.") from None
        self._function = function
        self._capacity = threading.Semaphore(_CALLS_MAX)
        # The loop holds its tasks weakly.
        self._tasks: set[asyncio.Task[None]] = set()

    def __call__(self, *arguments: Any) -> None:
        """Never fails."""
        if self.loop is None:
            try:
                if not self.is_canceled:
                    self._function(*arguments)
            except Exception:
                logger.exception(_FAILED)
            return
        while not self._capacity.acquire(timeout=1):
            if self.is_canceled or self.loop.is_closed():
                return
        try:
            self.loop.call_soon_threadsafe(self._start, arguments)
        except RuntimeError:
            # The loop is closed.
            self._capacity.release()

    def _start(self, arguments: tuple[Any, ...]) -> None:
        task = asyncio.create_task(self._run(arguments))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _run(self, arguments: tuple[Any, ...]) -> None:
        try:
            if not self.is_canceled and inspect.isawaitable(result := self._function(*arguments)):
                await result
        except Exception:
            logger.exception(_FAILED)
        finally:
            self._capacity.release()

# SPDX-License-Identifier: Apache-2.0
"""Runs operations on the client that Django's settings describe."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import django_settings
from .lock import SessionLock
from .operation import Operation, T
from .options import Options

# holdfast_django assigns these, so that replacing its `_redis` or its lock times takes effect, as in earlier releases.
backend: Callable[[], Any]
lock_milliseconds: Callable[[], tuple[int, int]]


def run(operation: Operation[T]) -> T:
    return django_settings.client(django_settings.options()).run(operation, backend())


def call(*words: Any) -> Any:
    """Sends a raw command and returns redis-py's reply. The command is retried once if the connection is lost."""
    return django_settings.client(django_settings.options()).call(*words, backend=backend())


def new_lock(options: Options) -> SessionLock:
    return SessionLock(django_settings.client(options).keep_alive, options.timeout, *lock_milliseconds())

# SPDX-License-Identifier: Apache-2.0
"""Runs operations on the client that Django's settings describe."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import django_settings
from .lock import SessionLock
from .lock_policy import LockPolicy
from .operation import Operation, T
from .options import Options


def run(operation: Operation[T]) -> T:
    return django_settings.client(django_settings.options()).run(operation)


def call(*words: Any) -> Any:
    """Sends a raw command and returns redis-py's reply. The command is retried once if the connection is lost."""
    return django_settings.client(django_settings.options()).call(*words)


def new_lock(options: Options, policy: Callable[[], LockPolicy]) -> SessionLock:
    return SessionLock(django_settings.client(options).keep_alive, policy)

# SPDX-License-Identifier: Apache-2.0
"""Carries out the revocations that follow changes to Django's users."""
from __future__ import annotations

import contextlib
import functools
import threading
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from django.conf import settings
from django.contrib import auth

from . import django_connection, django_settings, remember_me, users
from .django_store import SessionStore
from .errors import logger
from .operation import Operation, T
from .options import Options

# The daemon runs one revocation per connection at a time, and concurrent ones share their wait for the replicas.
_THREADS_MAX = 32


@dataclass(eq=False)
class Change:
    cause: str
    key: Any
    #: None after a deletion, because the remember-me hook could save the user again.
    user: object
    #: The sessions of the request that made the change.
    sessions: list[object]

    def own_session(self) -> SessionStore | None:
        for session in self.sessions:
            if isinstance(session, SessionStore):
                session._settle()
                if session._state.user == str(self.key):
                    return session
        return None


def after_password_change(change: Change, is_disabled: bool) -> None:
    with _logging_errors(change):
        options, kept = django_settings.options(), change.own_session()
        _invalidate_tokens(options, change)
        django_connection.run(_revoker(options, is_disabled)(change.key, None if kept is None else kept._state.id))


def after_closing(changes: list[Change]) -> None:
    """Revokes the sessions of deleted or deactivated users. The app's own code runs only in the calling thread."""
    with _logging_errors(*changes):
        options = django_settings.options()
        own: dict[Change, SessionStore | None] = {}
        for change in changes:
            with _logging_errors(change):
                if _can_log_in(change.key):
                    continue
                if change.user is not None:
                    _invalidate_tokens(options, change)
                own[change] = change.own_session()
        revoke = _revoker(options, is_closed=True)
        for change in _run_all(options, {change: revoke(change.key, None) for change in own}):
            if (session := own[change]) is not None:
                session._continue_as_guest()


def _invalidate_tokens(options: Options, change: Change) -> None:
    """Unlike a helper, this reports a missing hook only in the log, because the app's own request has succeeded."""
    remember_me.invalidate(options, change.user)
    if remember_me.lacks_hook(options):
        logger.error("A remember-me cookie can log user %s in again after %s. Set HOLDFAST_INVALIDATE_REMEMBER_TOKENS "
                     "to a function that invalidates the user's tokens.", change.key, change.cause)


def _can_log_in(key: Any) -> bool:
    # Some backends admit inactive users, and a deleted row may have been a copy in another database.
    return any(backend.get_user(key) is not None for backend in auth.get_backends() if hasattr(backend, "get_user"))


def _revoker(options: Options, is_closed: bool) -> Callable[[object, str | None], Operation[users.Revocation]]:
    """Returns a function of a user and the session to keep, so that a bulk change reads the settings once."""
    # Accounts are often closed in bulk. But only the logout's marker bars an adoption, so replicas must then have it.
    adopts = options.active_fallback or getattr(settings, "HOLDFAST_MIGRATE_FROM", None)
    return functools.partial(users.revoke_all, no_wait=is_closed and not adopts)


def _run_all(options: Options, operations: dict[Change, Operation[T]]) -> dict[Change, T]:
    """Runs the operations concurrently, and returns the results of those that succeed."""
    client = django_settings.client(options)
    waiting = deque(operations.items())
    results: dict[Change, T] = {}

    def work() -> None:
        with contextlib.suppress(IndexError):
            while True:
                change, operation = waiting.popleft()
                with _logging_errors(change):
                    results[change] = client.run(operation)
    threads: list[threading.Thread] = []
    # If the process cannot start a thread, the calling one does the rest.
    with contextlib.suppress(RuntimeError):
        for _ in range(min(len(operations), _THREADS_MAX) - 1):
            (thread := threading.Thread(target=work, name="holdfast-revocation", daemon=True)).start()
            threads.append(thread)
    work()
    for thread in threads:
        thread.join()
    return results


@contextlib.contextmanager
def _logging_errors(*changes: Change) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        # The accounts have changed either way.
        for change in changes:
            logger.error("Cannot revoke the sessions of user %s after %s: %r", change.key, change.cause, error)

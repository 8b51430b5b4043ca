# SPDX-License-Identifier: Apache-2.0
"""Fallback hooks for Django's database sessions."""
from __future__ import annotations

from importlib import import_module

from .django_settings import DJANGO_ID
from .fallback import FallbackSession


def database_sessions(cookie: str) -> FallbackSession | None:
    """The `HOLDFAST_FALLBACK` for the engine `django.contrib.sessions.backends.db`."""
    return _find("db", cookie)


def cached_database_sessions(cookie: str) -> FallbackSession | None:
    """The `HOLDFAST_FALLBACK` for the engine `django.contrib.sessions.backends.cached_db`."""
    return _find("cached_db", cookie)


def _find(engine: str, cookie: str) -> FallbackSession | None:
    if not DJANGO_ID.fullmatch(cookie):
        return None
    # The engines import a model, which is possible only after the apps have loaded.
    store = import_module(f"django.contrib.sessions.backends.{engine}").SessionStore(cookie)
    data = store.load()
    return FallbackSession(data, delete=lambda: store.delete(cookie)) if data else None

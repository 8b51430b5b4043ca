# SPDX-License-Identifier: Apache-2.0
"""Device lists, revocations and failed logins for Django."""
from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

import redis
from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase
from django.core.exceptions import ObjectDoesNotExist
from django.http import HttpRequest

from . import django_settings, remember_me, users
from .django_caller import visitor_of
from .django_connection import run
from .django_store import SessionStore
from .events import RevocationEvent
from .users import Device, Revocation


def devices(user: Any, current: SessionBase | None = None) -> list[Device]:
    """Lists the sessions of a user or primary key. Pass `request.session` as `current` to mark the current device."""
    if _primary_key(user) is None:
        return []
    handle = None
    if isinstance(current, SessionStore):
        current._settle()
        handle = current._run(current._state.handle())
    return run(users.devices(_primary_key(user), handle))


def revoke(user: Any, handle: str) -> Revocation:
    """Revokes one of the user's sessions by its handle."""
    if (key := _primary_key(user)) is None:
        return Revocation()
    options = django_settings.options()
    is_listed = bool(options.invalidate_remember_tokens) and run(remember_me.is_remembered(key, handle))
    if is_listed:
        remember_me.invalidate(options, user)
    if (revocation := run(users.revoke(key, handle))) and not is_listed:
        remember_me.invalidate(options, user)
    return remember_me.report(revocation, bool(revocation) and remember_me.lacks_hook(options))


def logout_others(request: HttpRequest) -> Revocation:
    """Revokes all sessions of the request's user except the current one."""
    return logout_everywhere(request.user, but=request.session)


def logout_everywhere(user: Any, but: SessionBase | None = None) -> Revocation:
    """Revokes all of the user's sessions except `but`, such as `request.session`."""
    if getattr(user, "is_anonymous", False):
        return Revocation()
    name = users.user_id(_primary_key(user))
    kept_id = None if but is None else but.session_key
    if isinstance(but, SessionStore):
        but._settle()
        kept_id = but._state.id if but._state.user == name else None
    remember_me.invalidate(options := django_settings.options(), user)
    return remember_me.report(run(users.revoke_all(name, kept_id)), remember_me.lacks_hook(options))


def on_revocation(callback: Callable[[RevocationEvent], object]) -> Callable[[], None]:
    """Passes the revocations of all hosts to the callback, until the returned function is called.

    If an event loop is running, the callback runs on that loop and may be asynchronous. Otherwise, it runs in a thread.
    """
    return django_settings.client(django_settings.options()).subscription.on_revocation(callback)


def watch(session: SessionBase | str | None, callback: Callable[[], object]) -> Callable[[], None]:
    """Calls back once when a session or session key stops working, unless the returned function is called first.

    It does not block, and runs the callback as `on_revocation` does.
    """
    key = session if session is None or isinstance(session, str) else session.session_key
    return django_settings.client(django_settings.options()).subscription.watch(key, callback)


def count_failed_login(user: Any, request: HttpRequest | None = None) -> int:
    """Counts a failed login for a user or a login name, and returns that user's failures today."""
    if isinstance(user, str):
        # Statistics use the primary key, as sessions do. The name comes from a form, so the database may reject it.
        with contextlib.suppress(ObjectDoesNotExist, ValueError):
            user = _user_model()._default_manager.get_by_natural_key(user)
    return run(users.count_failed_login(_primary_key(user), visitor_of(request)))


async def adevices(user: Any, current: SessionBase | None = None) -> list[Device]:
    """The asynchronous version of `devices`."""
    return list(await sync_to_async(devices)(user, current))


async def arevoke(user: Any, handle: str) -> Revocation:
    """The asynchronous version of `revoke`."""
    result: Revocation = await sync_to_async(revoke)(user, handle)
    return result


async def alogout_others(request: HttpRequest) -> Revocation:
    """The asynchronous version of `logout_others`."""
    result: Revocation = await sync_to_async(logout_others)(request)
    return result


async def alogout_everywhere(user: Any, but: SessionBase | None = None) -> Revocation:
    """The asynchronous version of `logout_everywhere`."""
    result: Revocation = await sync_to_async(logout_everywhere)(user, but)
    return result


async def acount_failed_login(user: Any, request: HttpRequest | None = None) -> int:
    """The asynchronous version of `count_failed_login`."""
    return int(await sync_to_async(count_failed_login)(user, request))


# Signal receivers

def on_login_failed(credentials: dict[str, Any], request: HttpRequest | None = None, **_: Any) -> None:
    if getattr(settings, "HOLDFAST_COUNT_FAILED_LOGINS", False):
        name = credentials.get("username", credentials.get(_user_model().USERNAME_FIELD))
        # The client has logged the error, and the login fails either way.
        with contextlib.suppress(redis.RedisError):
            count_failed_login(name, request)


def _user_model() -> Any:
    return auth.get_user_model()


def _primary_key(user: Any) -> object:
    return getattr(user, "pk", user)

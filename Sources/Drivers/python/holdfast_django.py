# SPDX-License-Identifier: Apache-2.0
"""Holdfast's native sessions for Django.

    INSTALLED_APPS = [..., "holdfast_django"]                     # Enables the system checks.
    MIDDLEWARE = [..., "holdfast_django.SessionMiddleware", ...]  # Replaces Django's SessionMiddleware.
    SESSION_ENGINE = "holdfast_django"

Django's session settings and `django.contrib.auth` work as usual. The package's README lists the `HOLDFAST_*` settings.
"""
from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import os
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

if importlib.util.find_spec("holdfast_sessions") is None:
    # This file was reached through a symlink, and the package is next to its target.
    sys.path.append(os.path.dirname(os.path.realpath(__file__)))

import redis
from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase, UpdateError
from django.contrib.sessions.exceptions import SessionInterrupted
from django.contrib.sessions.middleware import SessionMiddleware as DjangoMiddleware
from django.core.exceptions import ObjectDoesNotExist
from django.core.handlers.exception import response_for_exception
from django.http import HttpRequest, HttpResponse
from django.utils.cache import patch_vary_headers
from django.utils.http import http_date

from holdfast_sessions import (
    Device, Revocation, RevocationEvent, SessionConflictError, SessionLimitError, django_caller, django_checks,
    django_passwords, django_settings, users,
)
from holdfast_sessions.address import PROTOCOL
from holdfast_sessions.data import MISSING, Data, DataFormat
from holdfast_sessions.django_caller import Caller
from holdfast_sessions.django_fallback import cached_database_sessions, database_sessions
from holdfast_sessions.errors import error_page, is_outage
from holdfast_sessions.lifecycle import MERGES_MAX, Lifecycle
from holdfast_sessions.lock import LOCK_MILLISECONDS, WAIT_MILLISECONDS, SessionLock
from holdfast_sessions.operation import Operation, T
from holdfast_sessions.visitor import Visitor

__all__ = [
    "LOCK_MILLISECONDS", "MERGES_MAX", "MISSING", "PROTOCOL", "WAIT_MILLISECONDS", "ASGIMiddleware", "Device",
    "Revocation", "RevocationEvent", "SessionConflictError", "SessionLimitError", "SessionMiddleware", "SessionStore",
    "acount_failed_login", "adevices", "aend", "alog_out_everywhere", "alogin_failed", "alogout_everywhere",
    "alogout_others", "arevoke", "cached_database_sessions", "call", "count_failed_login", "database_sessions",
    "devices", "end", "log_out_everywhere", "login_failed", "logout_everywhere", "logout_others", "on_revocation",
    "revoke", "watch",
]

_EXPIRY_KEY = "_session_expiry"


def _redis() -> Any:
    return django_settings.client(django_settings.options()).redis


def _run(operation: Operation[T]) -> T:
    return django_settings.client(django_settings.options()).run(operation, _redis())


def call(*words: Any) -> Any:
    """Sends a raw command and returns redis-py's reply. The command is retried once if the connection is lost."""
    return django_settings.client(django_settings.options()).call(*words, backend=_redis())


class SessionStore(SessionBase):
    """The session engine. It reads on first use, and merges concurrent changes key by key."""

    # Inherited methods that Django's type stubs omit.
    _get_session: Callable[..., Data]
    _aget_session: Callable[..., Awaitable[Data]]
    _validate_session_key: Callable[[str | None], bool]

    def __init__(self, session_key: str | None = None) -> None:
        data_format = DataFormat(self._dumps, self._loads, self._idle_seconds, auth.SESSION_KEY)
        self._state = Lifecycle(session_key, django_settings.options(), data_format, django_settings.previous_store())
        super().__init__(session_key)
        #: Whether reading locks the session. Only the middleware sets it, because it also releases the lock.
        self.is_locking = False
        #: The error of the last operation, if it failed.
        self.failure: redis.RedisError | None = None
        self._rejection: SessionLimitError | None = None
        self._request: HttpRequest | None = None
        self._caller = caller = django_caller.current()
        self._state.is_lookup = caller is None or bool(session_key and not caller.has_sent(session_key))
        if caller is None or self._state.is_lookup:
            self._state.trusts_lookups = django_caller.knows_all_visitors()
            self._state.viewer = self._viewer
        elif caller.first_store is None:
            caller.first_store = self
        self._is_logging_in = self._has_assigned = self._has_set_expiry = False

    @property
    def session_key(self) -> str | None:
        # Apps often create a session if there is no key, which would replace the cookie of a concurrent login.
        return self._state.next_id or (self._state.cookie if self._state.is_detached else self._state.id)

    @property
    def _session_key(self) -> str | None:
        return self._state.id

    @_session_key.setter
    def _session_key(self, value: str | None) -> None:
        self._state.id = value if self._validate_session_key(value) else None

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, value)
        self._has_assigned = True
        self._has_set_expiry |= key == _EXPIRY_KEY
        # auth.login() assigns the user first and the hash last. The login is stored when the session is saved, but
        # user_logged_in must see the final id and must not be sent for a rejected login.
        if key == auth.SESSION_KEY:
            self._is_logging_in = True
        elif key == auth.HASH_SESSION_KEY and self._is_logging_in and auth.SESSION_KEY in self:
            self._is_logging_in = False
            self._begin_login()

    async def aset(self, key: str, value: Any) -> None:
        if key == auth.HASH_SESSION_KEY:
            await sync_to_async(self.__setitem__)(key, value)
        else:
            await self._aget_session()
            self[key] = value

    def load(self) -> Data:
        if self.failure and self._request is not None:
            # Another attempt could make the request wait for another timeout.
            raise self.failure
        if self.is_locking and not self._state.lock:
            options = self._state.options
            self._state.lock = SessionLock(
                django_settings.client(options).keep_alive, options.timeout, LOCK_MILLISECONDS, WAIT_MILLISECONDS)
        data = self._run(self._state.load())
        # A fixed expiry date must not slide with the idle timeout.
        if data.get(_EXPIRY_KEY) and self._idle_seconds(data) <= 0:
            self.delete()
            self._state.forget()
            return {}
        return data

    def save(self, must_create: bool = False) -> None:
        data = self._get_session(no_load=must_create)
        if not must_create and not self._run(self._state.save(data, even_if_unchanged=True)):
            raise UpdateError
        if must_create or self.session_key is None:
            self._run(self._state.create(data))

    def create(self) -> None:
        self.save(must_create=True)
        self.modified = True

    def cycle_key(self) -> None:
        data = self._get_session()
        self._run(self._state.rotate())
        if self.session_key is None and not self._state.is_detached:
            self._run(self._state.create(data))
        self.modified = True

    async def acycle_key(self) -> None:
        await sync_to_async(self.cycle_key)()

    def clear(self) -> None:
        super().clear()
        # Outside a request, such as for a test client's session, no response would carry a new id.
        self._state.clear(keeps_anonymous_id=self._request is None)

    def flush(self) -> None:
        self._run(self._state.logout())
        super().clear()

    async def aflush(self) -> None:
        await sync_to_async(self.flush)()

    def exists(self, session_key: str | None) -> bool:
        return self._run(self._state.exists(session_key))

    def delete(self, session_key: str | None = None) -> None:
        if key := session_key or self.session_key:
            # A pending login is stored under another id until the save.
            self._run(self._state.destroy((self._state.id or key) if key == self._state.next_id else key))

    def release(self) -> None:
        """Releases the session's lock early, so that its next request can start."""
        self.is_locking = False
        if self._state.lock:
            _run(self._state.release())

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because Redis expires sessions."""

    def _viewer(self) -> str | None:
        session = self._caller and self._caller.session
        return session._state.user if isinstance(session, SessionStore) else None

    def _begin_login(self) -> None:
        data = self._get_session()
        try:
            self._run(self._state.begin_login(data))
        except Exception:
            for key in (auth.SESSION_KEY, auth.BACKEND_SESSION_KEY, auth.HASH_SESSION_KEY):
                data.pop(key, None)
            raise

    def _settle(self) -> None:
        self._get_session()
        self._run(self._state.settle())

    def _skip_redundant_save(self) -> None:
        """Assigning unchanged values needs no write. `modified = True` and `set_expiry` still refresh the cookie."""
        self._settle()
        is_refresh = not self._state.has_new_id and (self._has_set_expiry or not self._has_assigned)
        if not is_refresh and self._state.is_unchanged(self._get_session()):
            self.modified = False

    def _run(self, operation: Operation[T]) -> T:
        if self._request is not None:
            self._state.visitor = _visitor(self._request)
        elif self._caller is not None:
            self._state.visitor = self._caller.visitor()
            # An app can make any store the request's session.
            self._state.is_lookup &= self._caller.session is not self
        try:
            return _run(operation)
        except redis.RedisError as error:
            self.failure = error
            raise
        except SessionLimitError as error:
            self._rejection = error
            raise

    def _dumps(self, data: Data) -> bytes:
        return bytes(self.serializer().dumps(data))

    def _loads(self, encoded: bytes) -> Any:
        return self.serializer().loads(encoded)

    def _idle_seconds(self, data: Data) -> float:
        return float(self.get_expiry_age(expiry=data.get(_EXPIRY_KEY)))


class SessionMiddleware(DjangoMiddleware):
    """Replaces Django's middleware, under WSGI and ASGI. Responds with 503 in an outage and 409 to a rejected login."""

    def __call__(self, request: HttpRequest) -> Any:
        try:
            with _serving(request):
                return super().__call__(request)
        except BaseException:
            _release_lock(request)
            raise

    async def __acall__(self, request: HttpRequest) -> Any:
        try:
            with _serving(request):
                return await super().__acall__(request)
        except BaseException:
            # When the client disconnects, Django cancels the request without calling process_response.
            await asyncio.shield(sync_to_async(_release_lock)(request))
            raise

    def process_request(self, request: HttpRequest) -> None:
        super().process_request(request)
        if isinstance(session := request.session, SessionStore):
            session._request, session._state.is_lookup = request, False
            session.is_locking = bool(session._state.options.lock)

    def process_exception(self, _: HttpRequest, exception: BaseException | None) -> HttpResponse | None:
        if page := error_page(exception):
            return HttpResponse(page.text, "text/plain; charset=utf-8", page.status, headers=page.headers)
        return None

    def process_response(self, request: HttpRequest, response: HttpResponse) -> HttpResponse:
        session = getattr(request, "session", None)
        if not isinstance(session, SessionStore):
            return super().process_response(request, response)
        try:
            if response.status_code < 500:
                self._save(request, session, response)
            else:
                session._run(session._state.discard())
                if response.status_code == 500:
                    # process_exception does not see errors in other middleware.
                    cause = session.failure if is_outage(session.failure) else session._rejection
                    response = self.process_exception(request, cause) or response
        except Exception as error:
            session._run(session._state.discard())
            page = self.process_exception(request, error)
            if page is None and not session._state.has_new_id:
                raise
            # An error response must carry a new id too, or the visitor would be logged out.
            response = page or response_for_exception(request, error)
        finally:
            session.release()
        self._update_cookies(request, session, response)
        return response

    def _save(self, request: HttpRequest, session: SessionStore, response: HttpResponse) -> None:
        if session.modified:
            session._skip_redundant_save()
        elif settings.SESSION_SAVE_EVERY_REQUEST:
            session._settle()
        if not session.is_empty():
            # If another request has logged in or out, this response must leave its cookie alone.
            with contextlib.suppress(SessionInterrupted):
                super().process_response(request, response)

    @staticmethod
    def _update_cookies(request: HttpRequest, session: SessionStore, response: HttpResponse) -> None:
        state, name = session._state, settings.SESSION_COOKIE_NAME
        scope = {"path": settings.SESSION_COOKIE_PATH, "domain": settings.SESSION_COOKIE_DOMAIN,
                 "samesite": settings.SESSION_COOKIE_SAMESITE}
        if session.accessed:
            patch_vary_headers(response, ("Cookie",))
        if state.deletes_cookie:
            response.delete_cookie(name, **scope)
        elif state.id is not None and state.has_new_id:
            age = None if session.get_expire_at_browser_close() else session.get_expiry_age()
            response.set_cookie(
                name, state.id, max_age=age, expires=None if age is None else http_date(time.time() + age),
                secure=bool(settings.SESSION_COOKIE_SECURE), httponly=bool(settings.SESSION_COOKIE_HTTPONLY), **scope)
        for morsel in list(response.cookies.values()):
            if state.withholds_cookie(morsel.OutputString()):
                del response.cookies[morsel.key]
        if state.deletes_remember_cookies:
            for cookie in state.options.remember_cookies:
                if cookie in request.COOKIES:
                    response.delete_cookie(cookie, **scope)


class ASGIMiddleware:
    """Gives the engine the client's address in Channels, which IP binding needs. Wrap `AuthMiddlewareStack` in it."""

    def __init__(self, app: Callable[..., Awaitable[Any]]) -> None:
        self.app = app

    async def __call__(self, scope: dict[str, Any], receive: Any, send: Any) -> Any:
        headers = {name: value.decode("latin-1") for name, value in reversed(list(scope.get("headers", ())))}
        visitor = Visitor.from_request((scope.get("client") or [None])[0], headers.get(b"user-agent"))
        with django_caller.serving(Caller.from_scope(scope, lambda: visitor)):
            return await self.app(scope, receive, send)


def devices(user: Any, current: SessionBase | None = None) -> list[Device]:
    """Lists the sessions of a user or primary key. Pass `request.session` as `current` to mark the current device."""
    if _primary_key(user) is None:
        return []
    handle = None
    if isinstance(current, SessionStore):
        current._settle()
        handle = current._run(current._state.handle())
    return _run(users.devices(_primary_key(user), handle))


def revoke(user: Any, handle: str) -> Revocation:
    """Revokes one of the user's sessions by its handle."""
    return Revocation() if _primary_key(user) is None else _run(users.revoke(_primary_key(user), handle))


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
    users.invalidate_remember_tokens(django_settings.options(), user)
    return _run(users.revoke_all(name, kept_id))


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
    return _run(users.count_failed_login(_primary_key(user), _visitor(request)))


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


# Names of earlier releases

login_failed, alogin_failed = count_failed_login, acount_failed_login


def end(user: Any, handle: str) -> bool:
    """Like `revoke`, but returns only whether the session existed."""
    return bool(revoke(user, handle))


def log_out_everywhere(user: Any, but: SessionBase | None = None) -> int:
    """Like `logout_everywhere`, but returns only the count."""
    return logout_everywhere(user, but).count


async def aend(user: Any, handle: str) -> bool:
    """The asynchronous version of `end`."""
    return bool(await arevoke(user, handle))


async def alog_out_everywhere(user: Any, but: SessionBase | None = None) -> int:
    """The asynchronous version of `log_out_everywhere`."""
    return (await alogout_everywhere(user, but)).count


def _serving(request: HttpRequest) -> contextlib.AbstractContextManager[None]:
    return django_caller.serving(Caller(request.META.values(), lambda: _visitor(request), request))


def _release_lock(request: HttpRequest) -> None:
    if isinstance(session := getattr(request, "session", None), SessionStore):
        session.release()


def _user_model() -> Any:
    return auth.get_user_model()


def _primary_key(user: Any) -> object:
    return getattr(user, "pk", user)


def _visitor(request: HttpRequest | None) -> Visitor:
    meta = getattr(request, "META", {})
    return Visitor.from_request(meta.get("REMOTE_ADDR"), meta.get("HTTP_USER_AGENT"))


def _on_login_failed(credentials: dict[str, Any], request: HttpRequest | None = None, **_: Any) -> None:
    if getattr(settings, "HOLDFAST_COUNT_FAILED_LOGINS", False):
        name = credentials.get("username", credentials.get(_user_model().USERNAME_FIELD))
        # The client has logged the error, and the login fails either way.
        with contextlib.suppress(redis.RedisError):
            count_failed_login(name, request)


def _on_password_changed(user: Any, session: object) -> None:
    logout_everywhere(user, but=session if isinstance(session, SessionStore) else None)


auth.user_login_failed.connect(_on_login_failed)
django_passwords.connect(_on_password_changed)
django_checks.register()

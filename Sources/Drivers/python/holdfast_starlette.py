# SPDX-License-Identifier: Apache-2.0
"""Holdfast's native sessions for Starlette and FastAPI.

    holdfast = Holdfast(namespace="shop", user_key="user_id")
    app.add_middleware(SessionMiddleware, holdfast=holdfast)

`request.session` works as usual, and storing a user's id under `user_key` logs that user in. The package's README lists
the options.
"""
from __future__ import annotations

import asyncio
import importlib.util
import inspect
import json
import os
import re
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal

if importlib.util.find_spec("holdfast_sessions") is None:
    # This file was reached through a symlink, and the package is next to its target.
    sys.path.append(os.path.dirname(os.path.realpath(__file__)))

from starlette.authentication import BaseUser, SimpleUser
from starlette.datastructures import MutableHeaders
from starlette.requests import HTTPConnection, Request
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from holdfast_sessions import (
    ConfigurationError, Device, RememberMeError, Revocation, RevocationEvent, SessionBusyError, SessionConflictError,
    SessionLimitError, lock_policy, remember_me, starlette_nesting, users,
)
from holdfast_sessions.async_client import AsyncClient
from holdfast_sessions.client import Client
from holdfast_sessions.data import LIFETIME_KEY, Data, DataFormat, UserKey, custom_lifetime, require_user_key
from holdfast_sessions.errors import is_outage
from holdfast_sessions.headers import is_https, make_private
from holdfast_sessions.lifecycle import Lifecycle
from holdfast_sessions.lock import SessionLock
from holdfast_sessions.lock_policy import session_lock, session_lock_exempt
from holdfast_sessions.migration import PreviousStore
from holdfast_sessions.options import DEFAULT_SOCKET, Options
from holdfast_sessions.starlette_errors import error_response
from holdfast_sessions.starlette_routes import find_route
from holdfast_sessions.starlette_state import RequestState, Session, UnloadedSession
from holdfast_sessions.visitor import Visitor

__all__ = [
    "Device", "Holdfast", "RememberMeError", "Revocation", "RevocationEvent", "SessionBusyError",
    "SessionConflictError", "SessionLimitError", "SessionMiddleware", "Starsessions", "session_lock",
    "session_lock_exempt",
]

_SCOPE_KEY = "holdfast"
_STARSESSIONS_ID = re.compile(r"[A-Za-z0-9_-]+")
_TRY_AGAIN_LATER = 1013
_JSON_DECODER = json.JSONDecoder()


@dataclass(frozen=True)
class Starsessions:
    """The starsessions `RedisStore` to migrate from. For a custom serializer, pass its `deserialize` method."""

    prefix: str = "starsessions."
    database: int = 0
    deserialize: Callable[[bytes], Any] = json.loads

    def _key(self, session_id: str) -> str | None:
        return self.prefix + session_id if _STARSESSIONS_ID.fullmatch(session_id) else None

    def _decode(self, encoded: bytes) -> Data:
        return {key: value for key, value in self.deserialize(encoded).items() if key != "__metadata__"}


class Holdfast:
    """The session store of an app. `options` are the keyword arguments in the package's README.

    `lifetime` is the idle timeout and the cookie's lifetime, in seconds. `user_key` is required: storing a user's id
    under that session key logs the user in. Pass False if the app has no logins, or calls `login`.
    """

    def __init__(
        self, url: str | os.PathLike[str] = DEFAULT_SOCKET, *, lifetime: int | timedelta = timedelta(days=14),
        user_key: UserKey = None, migrate: Starsessions | None = None, **options: Any,
    ) -> None:
        self._options = Options(url, **options)
        require_user_key(user_key)
        self._client = AsyncClient(self._options)
        self._subscription = Client(self._options).subscription
        self._lifetime = _seconds(lifetime)
        if self._lifetime < 1:
            raise ConfigurationError("The Holdfast setting lifetime must be at least one second.")
        self._format = DataFormat(_dumps, json.loads, self._idle_seconds, user_key, guest_ids=self._options.guest_ids,
                                  json_decoder=lambda: _JSON_DECODER)
        self._previous = PreviousStore(migrate.database, migrate._key, migrate._decode) if migrate else None

    async def load(self, request: HTTPConnection) -> dict[str, Any]:
        """Reads the session unless it is already loaded, and returns it. It also works as a FastAPI dependency."""
        state = _state(request)
        async with state.loading:
            if state.data is None:
                state.data = Session(await self._client.run(state.lifecycle.load()), state)
        request.scope["session"] = state.data
        return state.data

    async def user(self, request: HTTPConnection) -> str | None:
        """Returns the id of the user who is logged in, or None. It also works as a FastAPI dependency."""
        await self.load(request)
        return _state(request).lifecycle.current_user

    async def login(self, request: HTTPConnection, user: object) -> None:
        """Gives the session a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        lifecycle = _changeable(request)
        await self._client.run(lifecycle.login(_identity(user), await self.load(request)))
        lifecycle.has_explicit_login = True

    async def logout(self, request: HTTPConnection) -> None:
        """Revokes the session and deletes remember-me cookies. Later writes start an anonymous session."""
        data = await self.load(request)
        await self._client.run(_state(request).lifecycle.logout())
        dict.clear(data)

    async def rotate(self, request: HTTPConnection) -> None:
        """Gives the session a new id, and keeps its data and its user."""
        lifecycle = _changeable(request)
        await self.load(request)
        await self._client.run(lifecycle.rotate())

    async def release(self, request: HTTPConnection) -> None:
        """Saves the changes so far, and releases the session's lock or turn early."""
        state = _state(request)
        # The response renews the cookie of a session that has changed.
        state.is_marked |= await self._client.run(state.lifecycle.save_and_release(state.data))

    async def set_lifetime(self, request: HTTPConnection, lifetime: int | timedelta) -> None:
        """Gives this session its own idle timeout and cookie lifetime, in seconds."""
        if (seconds := _seconds(lifetime)) < 1:
            raise ValueError("The lifetime must be at least one second.")
        (await self.load(request))[LIFETIME_KEY] = seconds

    async def devices(self, user: object, current: HTTPConnection | None = None) -> list[Device]:
        """Lists the user's sessions. Pass the request as `current` to mark the current device."""
        name, handle = users.user_id(_identity(user)), None
        if current is not None and await self.user(current) == name:
            handle = await self._client.run(_state(current).lifecycle.handle())
        return await self._client.run(users.devices(name, handle))

    async def revoke(self, user: object, handle: str) -> Revocation:
        """Revokes one of the user's sessions by its handle."""
        name, has_hook = _identity(user), bool(self._options.invalidate_remember_tokens)
        is_listed = (await self._client.run(remember_me.is_remembered(name, handle))) if has_hook else None
        if is_listed:
            await self._invalidate_tokens(user)
        if (revocation := await self._client.run(users.revoke(name, handle))) and not is_listed:
            await self._invalidate_tokens(user)
        return remember_me.report(revocation, bool(revocation) and remember_me.lacks_hook(self._options))

    async def logout_others(self, request: HTTPConnection) -> Revocation:
        """Revokes all sessions of the request's user except the current one."""
        user = await self.user(request)
        return Revocation() if user is None else await self.logout_everywhere(user, but=request)

    async def logout_everywhere(self, user: object, but: HTTPConnection | None = None) -> Revocation:
        """Revokes all of the user's sessions except that of the request `but`."""
        name, kept_id = users.user_id(_identity(user)), None
        if but is not None and await self.user(but) == name:
            kept_id = _state(but).lifecycle.id
        await self._invalidate_tokens(user)
        revocation = await self._client.run(users.revoke_all(name, kept_id))
        return remember_me.report(revocation, remember_me.lacks_hook(self._options))

    async def count_failed_login(self, user: object, request: HTTPConnection | None = None) -> int:
        """Counts a failed login and returns the user's failures today."""
        visitor = Visitor() if request is None else _visitor(request)
        return await self._client.run(users.count_failed_login(_identity(user), visitor))

    def on_revocation(self, callback: Callable[[RevocationEvent], object]) -> Callable[[], None]:
        """Passes the revocations of all hosts to the callback, until the returned function is called.

        If an event loop is running, the callback runs on it and may be asynchronous. Otherwise, it runs in a thread.
        """
        return self._subscription.on_revocation(callback)

    def watch(self, connection: HTTPConnection, callback: Callable[[], object]) -> Callable[[], None]:
        """Calls back once when the session's id stops working, unless the returned function is called first.

        The callback runs as that of `on_revocation` does.
        """
        return self._subscription.watch(_state(connection).lifecycle.id, callback)

    async def close(self) -> None:
        """Closes idle connections and drops all revocation callbacks. The middleware calls this at shutdown."""
        self._subscription.close()
        await self._client.close()

    async def _invalidate_tokens(self, user: object) -> None:
        if inspect.isawaitable(result := remember_me.invalidate(self._options, user)):
            await result

    def _idle_seconds(self, data: Data) -> int:
        return custom_lifetime(data) or self._lifetime


class SessionMiddleware:
    """Provides `request.session`. Responds with 503 in an outage and 409 to a rejected login, unless the app has an
    exception handler for that error.

    With `autoload=False`, only requests that call `Holdfast.load` read the session. With `persistent=False`, the
    cookie ends with the browser session unless `Holdfast.set_lifetime` was called. Unless `https_only` is set, the
    cookie is `Secure` over HTTPS. The other arguments are those of Starlette's own middleware. A WebSocket can read
    the session, but its changes are not saved.
    """

    def __init__(
        self, app: ASGIApp, holdfast: Holdfast, *, autoload: bool = True, persistent: bool = True,
        session_cookie: str = "session", path: str = "/", domain: str | None = None, https_only: bool | None = None,
        same_site: Literal["lax", "strict", "none"] = "lax", partitioned: bool = False,
    ) -> None:
        self.app, self._partitioned = app, partitioned
        self._holdfast, self._autoload, self._persistent, self._cookie = holdfast, autoload, persistent, session_cookie
        self._attributes: dict[str, Any] = {
            "path": path, "domain": domain, "secure": https_only, "httponly": True, "samesite": same_site}
        self._shared_cookie = starlette_nesting.SharedCookie(session_cookie, path, holdfast.load)
        starlette_nesting.install()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] not in ("http", "websocket"):
            await self._run_lifespan(scope, receive, send)
            return
        # A mounted app or a sub-request can share its scope with an enclosing request.
        keys = (_SCOPE_KEY, starlette_nesting.SCOPE_KEY, "session")
        outer = {key: scope[key] for key in keys if _SCOPE_KEY in scope and key in scope}
        try:
            await self._run_connection(scope, receive, send)
        finally:
            scope.update(outer)

    async def _run_connection(self, scope: Scope, receive: Receive, send: Send) -> None:
        holdfast, request = self._holdfast, HTTPConnection(scope)
        holdfast._subscription.resume_after_fork()
        cookie = request.cookies.get(self._cookie)
        lifecycle = Lifecycle(cookie, holdfast._options, holdfast._format, holdfast._previous)
        lifecycle.visitor = _visitor(request)
        scope[_SCOPE_KEY] = RequestState(lifecycle, asyncio.Lock(), can_set_cookie=scope["type"] == "http")
        scope["session"] = UnloadedSession()
        scope[starlette_nesting.SCOPE_KEY] = self._shared_cookie._replace(endpoint=scope.get("endpoint"))
        if scope["type"] == "websocket":
            await self._run_websocket(request, receive, send)
            return
        endpoint, pattern, apps = find_route(scope.get("app", self.app), scope)
        policy = lock_policy.policy_of(holdfast._options, endpoint, scope["method"], scope["path"], pattern)
        lifecycle.lock = SessionLock(holdfast._client.keep_alive, lambda: policy)
        try:
            await self._run_http(request, apps, receive, send)
        finally:
            await self._release(lifecycle)

    async def _run_http(self, request: HTTPConnection, apps: Sequence[object], receive: Receive, send: Send) -> None:
        state, is_replaced = _state(request), False

        async def start(message: Message, resends_cookie: bool = False) -> None:
            state.can_set_cookie = False
            await self._release(state.lifecycle)
            self._add_headers(request, state, message, resends_cookie)
            await send(message)

        async def send_unsaved(message: Message) -> None:
            await (start if message["type"] == "http.response.start" else send)(message)

        async def answer(error: Exception) -> bool:
            """Returns False if the error is not the driver's."""
            nonlocal is_replaced
            await self._discard(state)
            if state.data is None:
                # An error page often shares its layout, which reads the session, with other pages.
                request.scope["session"] = Session()
            if (response := await error_response(apps, Request(request.scope, receive), error)) is None:
                return False
            is_replaced = True
            await response(request.scope, receive, send_unsaved)
            return True

        async def save_and_send(message: Message) -> None:
            nonlocal is_replaced
            if is_replaced:
                return
            if message["type"] != "http.response.start":
                await send(message)
                return
            try:
                has_written = await self._save(state, message["status"])
            except Exception as error:
                if not await answer(error):
                    raise
            else:
                await start(message, has_written)

        try:
            if self._autoload:
                await self._holdfast.load(request)
            await self.app(request.scope, receive, save_and_send)
        except Exception as error:
            if state.can_set_cookie and await answer(error):
                return
            if state.can_set_cookie and state.lifecycle.has_new_id:
                # Starlette's own error response would lack the new id, which would log the visitor out.
                await PlainTextResponse("Internal Server Error", 500)(request.scope, receive, send_unsaved)
            raise

    async def _run_websocket(self, request: HTTPConnection, receive: Receive, send: Send) -> None:
        try:
            if self._autoload:
                await self._holdfast.load(request)
        except Exception as error:
            if not is_outage(error):
                raise
            await send({"type": "websocket.close", "code": _TRY_AGAIN_LATER})
        else:
            await self.app(request.scope, receive, send)

    async def _run_lifespan(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def close_and_send(message: Message) -> None:
            if message["type"] == "lifespan.shutdown.complete":
                await self._holdfast.close()
            await send(message)
        await self.app(scope, receive, close_and_send)

    async def _save(self, state: RequestState, status: int) -> bool:
        """Returns whether the cookie needs a new expiry date."""
        if status >= 500 and state.data is not None and state.lifecycle.logs_in(state.data):
            await self._discard(state)
            return False
        sends_cookie = state.is_marked or state.lifecycle.has_new_id
        if state.data is None or (state.lifecycle.is_unchanged(state.data) and not sends_cookie):
            return False
        state.lifecycle.is_last_save = True
        return await self._holdfast._client.run(state.lifecycle.save(
            state.data, even_if_unchanged=state.is_marked, renews_cookie=self._max_age(state.data) is not None))

    def _max_age(self, data: Data) -> int | None:
        return self._holdfast._idle_seconds(data) if self._persistent else custom_lifetime(data)

    async def _discard(self, state: RequestState) -> None:
        await self._holdfast._client.run(state.lifecycle.discard())

    async def _release(self, lifecycle: Lifecycle) -> None:
        if lifecycle.lock and not lifecycle.lock.token:
            lifecycle.lock.forget()
            lifecycle.lock = None
        if lifecycle.lock:
            # A canceled request must release its lock too.
            await asyncio.shield(self._holdfast._client.run(lifecycle.release()))

    def _add_headers(self, request: HTTPConnection, state: RequestState, message: Message, resends: bool) -> None:
        if state.data is None:
            return
        lifecycle, cookies = state.lifecycle, Response()
        max_age = self._max_age(state.data)
        attributes = dict(self._attributes)
        if attributes["secure"] is None:
            attributes["secure"] = is_https(request.scope.get("scheme"), request.headers.get("x-forwarded-proto"))
        if lifecycle.deletes_cookie:
            cookies.delete_cookie(self._cookie, **attributes)
        elif lifecycle.id is not None and (lifecycle.has_new_id or (resends and max_age)):
            cookies.set_cookie(self._cookie, lifecycle.id, max_age=max_age, **attributes)
        lines = cookies.headers.getlist("set-cookie")
        deletions = Response()
        if lifecycle.deletes_remember_cookies:
            for name in lifecycle.options.remember_cookies:
                if name in request.cookies:
                    deletions.delete_cookie(name, **attributes)
        lines += deletions.headers.getlist("set-cookie")
        if self._partitioned:
            # `set_cookie` has this attribute only from Python 3.14 on. The app's own cookies may lack it.
            lines = [f"{line}; Partitioned" for line in lines] + deletions.headers.getlist("set-cookie")
        # The app may reuse its list of headers for other visitors.
        message["headers"] = [
            (name, value) for name, value in message.get("headers", ())
            if name.lower() != b"set-cookie" or not lifecycle.withholds_cookie(value.decode("latin-1"))]
        headers = MutableHeaders(scope=message)
        headers.add_vary_header("Cookie")
        for line in lines:
            headers.append("set-cookie", line)
        if lines:
            make_private(headers)


def _state(request: HTTPConnection) -> RequestState:
    state = request.scope.get(_SCOPE_KEY)
    if not isinstance(state, RequestState):
        raise RuntimeError("This request has no Holdfast session. Add holdfast_starlette.SessionMiddleware to the app.")
    return state


def _changeable(request: HTTPConnection) -> Lifecycle:
    state = _state(request)
    if not state.can_set_cookie:
        raise RuntimeError("The session id cannot change on a WebSocket or after the response has started.")
    return state.lifecycle


def _identity(user: object) -> object:
    """Returns the id of a `request.user`. An id is returned unchanged."""
    if not isinstance(user, BaseUser):
        return user
    if not user.is_authenticated:
        return None
    try:
        return user.identity
    except NotImplementedError:
        # In older versions of Starlette, SimpleUser has no identity.
        if isinstance(user, SimpleUser):
            return user.username
        raise TypeError("This user class has no `identity`. Implement it, or pass the user's id.") from None


def _visitor(request: HTTPConnection) -> Visitor:
    return Visitor.from_request(request.client.host if request.client else None, request.headers.get("user-agent"))


def _dumps(data: Data) -> bytes:
    return json.dumps(data, separators=(",", ":"), allow_nan=False).encode()


def _seconds(lifetime: int | timedelta) -> int:
    return int(lifetime.total_seconds() if isinstance(lifetime, timedelta) else lifetime)

# SPDX-License-Identifier: Apache-2.0
"""Holdfast's native sessions for Flask.

    holdfast = Holdfast()
    holdfast.init_app(app)  # Or Holdfast(app).

`flask.session`, Flask's cookie settings and Flask-Login work as usual. Without Flask-Login, call `holdfast.login(user)`
and `holdfast.logout()`. The package's README lists the `HOLDFAST_*` settings.
"""
from __future__ import annotations

import contextvars
import dataclasses
import importlib.util
import os
import sys
import weakref
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

if importlib.util.find_spec("holdfast_sessions") is None:
    # This file was reached through a symlink, and the package is next to its target.
    sys.path.append(os.path.dirname(os.path.realpath(__file__)))

import flask
import redis
from flask.json.tag import TaggedJSONSerializer
from flask.sessions import SessionInterface, SessionMixin

from holdfast_sessions import (
    Device, FallbackSession, Revocation, RevocationEvent, SessionConflictError, SessionLimitError, flask_fallback,
    flask_login_support, flask_users, users,
)
from holdfast_sessions.address import PROTOCOL
from holdfast_sessions.client import Client
from holdfast_sessions.data import LIFETIME_KEY, MISSING, Data, DataFormat, custom_lifetime
from holdfast_sessions.errors import SessionUnavailableError, error_page, is_outage
from holdfast_sessions.flask_migration import previous_store
from holdfast_sessions.lifecycle import MERGES_MAX, Lifecycle
from holdfast_sessions.lock import LOCK_MILLISECONDS, WAIT_MILLISECONDS, SessionLock
from holdfast_sessions.migration import PreviousStore
from holdfast_sessions.operation import Operation, T
from holdfast_sessions.options import Options
from holdfast_sessions.visitor import Visitor

__all__ = [
    "LOCK_MILLISECONDS", "MERGES_MAX", "MISSING", "PROTOCOL", "WAIT_MILLISECONDS", "Device", "Holdfast", "Revocation",
    "RevocationEvent", "Session", "SessionConflictError", "SessionLimitError", "cookie_sessions",
]

_REQUEST_ATTRIBUTE = "_holdfast"


@dataclasses.dataclass
class _Configuration:
    options: Options
    client: Client
    data_format: DataFormat
    previous: PreviousStore | None
    has_warned_about_remember_me: bool = False


class _RequestState:
    def __init__(self, configuration: _Configuration, cookie: str | None) -> None:
        options = configuration.options
        self.configuration = configuration
        self.lifecycle = Lifecycle(cookie, options, configuration.data_format, configuration.previous)
        if options.lock:
            self.lifecycle.lock = SessionLock(
                configuration.client.keep_alive, options.timeout, LOCK_MILLISECONDS, WAIT_MILLISECONDS)
        self.values: Data | None = None
        self.loaded_cookie_lifetime = _cookie_lifetime({})
        self.failure: Exception | None = None
        self.is_unreadable = self.has_responded = False

    def run(self, operation: Operation[T]) -> T:
        try:
            return self.configuration.client.run(operation)
        except redis.RedisError as error:
            self.failure = error
            raise

    def data(self) -> Data:
        """Only the first access reports a failed read, so that error handlers and `after_request` functions can run."""
        if self.values is None:
            self.values, self.is_unreadable = {}, True
            self.values = self.run(self.lifecycle.load())
            self.loaded_cookie_lifetime, self.is_unreadable = _cookie_lifetime(self.values), False
        return self.values

    def verified_data(self) -> Data:
        data = self.data()
        if self.is_unreadable:
            raise self.failure or RuntimeError("The session could not be read; see the earlier error.")
        return data


class Session(SessionMixin):
    """`flask.session`, which is read on first use. It has no public attributes that could hide keys in templates."""

    def __init__(self, holdfast: Holdfast, key: str | None) -> None:
        self._holdfast = _RequestState(holdfast._configuration, key)

    def __getitem__(self, key: str) -> Any:
        return self._holdfast.data()[key]

    def __setitem__(self, key: str, value: Any) -> None:
        self._holdfast.data()[key] = value

    def __delitem__(self, key: str) -> None:
        del self._holdfast.data()[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._holdfast.data())

    def __len__(self) -> int:
        return len(self._holdfast.data())

    def clear(self) -> None:
        """Removes all data and revokes the id, unless this request has called `Holdfast.login`."""
        self._holdfast.verified_data().clear()
        if not self._holdfast.lifecycle.has_explicit_login:
            self._holdfast.lifecycle.clear()

    @property
    def accessed(self) -> bool:
        return self._holdfast.values is not None

    @accessed.setter
    def accessed(self, _: bool) -> None:
        """Ignored: Flask sets this whenever it touches the proxy, even without reading the session."""


class Holdfast(SessionInterface):
    """The Flask extension. Arguments take precedence over `app.config`; the package's README describes both."""

    def __init__(
        self, app: flask.Flask | None = None, socket: str | os.PathLike[str] | None = None, lock: bool | None = None,
        days: float | None = None, **options: Any,
    ) -> None:
        self._overrides = {"url": socket, "lock": lock, "days": days, **options}
        self._configurations: weakref.WeakKeyDictionary[flask.Flask, _Configuration] = weakref.WeakKeyDictionary()
        self._latest: _Configuration | None = None
        self._serializer = TaggedJSONSerializer()
        if app is not None:
            self.init_app(app)

    def init_app(self, app: flask.Flask) -> None:
        """Makes Holdfast the app's session store. Raises `ConfigurationError` for an invalid setting."""
        overrides, config = dict(self._overrides), app.config
        user_key = overrides.pop("user_key", None) or config.get("HOLDFAST_USER_KEY", flask_login_support.USER_KEY)
        migrates = overrides.pop("migrate", config.get("HOLDFAST_MIGRATE"))
        options = Options.from_settings(config.get, overrides)

        def idle_seconds(data: Data) -> float:
            lifetime = custom_lifetime(data) or config["PERMANENT_SESSION_LIFETIME"]
            return lifetime.total_seconds() if isinstance(lifetime, timedelta) else float(lifetime)
        data_format = DataFormat(lambda data: self.dumps(data), lambda data: self.loads(data), idle_seconds, user_key)
        self._latest = _Configuration(options, Client(options), data_format, previous_store(app) if migrates else None)
        self._configurations[app] = self._latest
        app.session_interface = app.extensions["holdfast"] = self
        for error in (SessionUnavailableError, SessionLimitError):
            app.register_error_handler(error, _handle_error)
        # In debug mode, an exception skips save_session.
        app.teardown_request(_finish)
        flask_login_support.connect(app, self._on_flask_login, self._on_flask_logout)

    # For views

    @property
    def user(self) -> str | None:
        """The id of the user who is logged in, or None."""
        state = _state()
        state.verified_data()
        return state.lifecycle.current_user

    def login(self, user: object) -> None:
        """Gives the session a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        state, name = _changeable(), flask_users.login_id(user, self._configuration.data_format)
        _login(state, lambda data: state.lifecycle.login(name, data))
        state.lifecycle.has_explicit_login = True

    def logout(self) -> None:
        """Revokes the session and deletes remember-me cookies. Later writes start an anonymous session."""
        state = _state()
        state.run(state.lifecycle.logout())
        state.values, state.is_unreadable = {}, False
        flask_login_support.log_out(state.values, deletes_cookie=True)

    def rotate(self) -> None:
        """Gives the session a new id, and keeps its data and its user."""
        state = _changeable()
        state.verified_data()
        state.run(state.lifecycle.rotate())

    def set_lifetime(self, lifetime: int | timedelta) -> None:
        """Makes this session permanent, with its own idle timeout and cookie lifetime, in seconds."""
        seconds = int(lifetime.total_seconds() if isinstance(lifetime, timedelta) else lifetime)
        if seconds < 1:
            raise ValueError("The lifetime must be at least one second.")
        flask.session[LIFETIME_KEY] = seconds
        flask.session.permanent = True

    def devices(self, user: object) -> list[Device]:
        """Lists the sessions of a user, given as an id or as Flask-Login's user object."""
        names, handle = self._ids(user), None
        if flask.has_request_context() and self.user in names:
            handle = _state().run(_state().lifecycle.handle())
        return [device for name in names for device in self._configuration.client.run(users.devices(name, handle))]

    def revoke(self, user: object, handle: str) -> Revocation:
        """Revokes one of the user's sessions by its handle."""
        return users.combine(self._configuration.client.run(users.revoke(name, handle)) for name in self._ids(user))

    def logout_others(self) -> Revocation:
        """Revokes all sessions of the current user except the current one."""
        if (name := self.user) is None:
            return Revocation()
        # Only Flask-Security's user object has both of the ids under which its sessions can be indexed.
        account = flask_login_support.current_user()
        is_same = hasattr(account, "fs_uniquifier") and name in self._ids(account)
        return self.logout_everywhere(account if is_same else name, but_here=True)

    def logout_everywhere(self, user: object, but_here: bool = False) -> Revocation:
        """Revokes all of the user's sessions, except the current one if `but_here`."""
        names, kept_id, kept_user = self._ids(user), None, None
        if not names:
            return Revocation()
        if but_here and flask.has_request_context():
            kept_user, state = flask_login_support.current_user(), _state()
            state.verified_data()
            state.run(state.lifecycle.settle())
            kept_id = state.lifecycle.id
        options = self._configuration.options
        users.invalidate_remember_tokens(options, user)
        if options.invalidate_remember_tokens and kept_user is not None:
            flask_login_support.renew_token(kept_user, _state().data())
        return users.combine(self._configuration.client.run(users.revoke_all(name, kept_id)) for name in names)

    def count_failed_login(self, user: object) -> int:
        """Counts a failed login and returns the user's failures today."""
        visitor = _visitor(flask.request) if flask.has_request_context() else Visitor()
        name = flask_users.login_id(user, self._configuration.data_format)
        return self._configuration.client.run(users.count_failed_login(name, visitor))

    def on_revocation(self, callback: Callable[[RevocationEvent], object]) -> Callable[[], None]:
        """Passes the revocations of all hosts to the callback, until the returned function is called.

        The callback runs in a background thread, without an app context.
        """
        return self._configuration.client.subscription.on_revocation(callback)

    def watch(self, callback: Callable[[], object]) -> Callable[[], None]:
        """Calls back once when the current session's id stops working, unless the returned function is called first.

        The callback runs as that of `on_revocation` does.
        """
        state = _state()
        state.verified_data()
        return self._configuration.client.subscription.watch(state.lifecycle.id, callback)

    # Names of earlier releases

    def end(self, user: object, handle: str) -> bool:
        """Like `revoke`, but returns only whether the session existed."""
        return bool(self.revoke(user, handle))

    def log_out_everywhere(self, user: object, but_here: bool = False) -> int:
        """Like `logout_everywhere`, but returns only the count."""
        return self.logout_everywhere(user, but_here).count

    def login_failed(self, user: object) -> int:
        """The same as `count_failed_login`."""
        return self.count_failed_login(user)

    # Low-level access

    def call(self, *words: Any) -> Any:
        """Sends a raw command and returns redis-py's reply. The command is retried once if the connection is lost."""
        return self._configuration.client.call(*words)

    def dumps(self, values: Data) -> bytes:
        """Encodes session data as Flask's tagged JSON."""
        return str(_call_serializer(self._serializer.dumps, values)).encode()

    def loads(self, encoded: bytes | str) -> Any:
        """Decodes session data."""
        return _call_serializer(self._serializer.loads, encoded.decode() if isinstance(encoded, bytes) else encoded)

    def load(self, session: Session) -> None:
        """Reads the session now instead of on first use."""
        session._holdfast.verified_data()

    @property
    def redis(self) -> Any:
        """The redis-py client."""
        return self._configuration.client.redis

    @redis.setter
    def redis(self, client: Any) -> None:
        self._configuration.client.redis = client

    @property
    def lock(self) -> bool:
        """Whether the requests of one session wait for each other."""
        return self._configuration.options.lock

    @lock.setter
    def lock(self, lock: bool) -> None:
        self._configuration.options = dataclasses.replace(self._configuration.options, lock=lock)

    @property
    def days(self) -> float:
        """The absolute lifetime of a session."""
        return self._configuration.options.days

    @days.setter
    def days(self, days: float) -> None:
        self._configuration.options = dataclasses.replace(self._configuration.options, days=days)

    # For Flask

    def open_session(self, app: flask.Flask, request: flask.Request) -> Session:
        session = Session(self, request.cookies.get(self.get_cookie_name(app)))
        session._holdfast.lifecycle.visitor = _visitor(request)
        # Flask-SocketIO replaces flask.session with a copy, but the helpers and the lock need the original.
        setattr(request, _REQUEST_ATTRIBUTE, session._holdfast)
        return session

    def save_session(self, app: flask.Flask, session: SessionMixin, response: flask.Response) -> None:
        if not isinstance(session, Session):
            return
        state, resends_cookie = session._holdfast, False
        state.has_responded = True
        try:
            if not session.accessed:
                return
            if response.status_code >= 500 and (state.failure or state.lifecycle.logs_in(state.data())):
                state.run(state.lifecycle.discard())
                if response.status_code == 500 and state.failure and is_outage(state.failure):
                    _replace(response, state.failure)
            elif not state.is_unreadable or state.values:
                resends_cookie = self._write(app, session)
        except Exception as error:
            # Flask calls this method again for its error response, which must carry a new id.
            state.failure = error
            state.run(state.lifecycle.discard())
            if not _replace(response, error):
                raise
        finally:
            state.run(state.lifecycle.release())
        response.vary.add("Cookie")
        self._update_cookies(app, session, response, resends_cookie)

    def get_expiration_time(self, app: flask.Flask, session: SessionMixin) -> datetime | None:
        if not session.permanent:
            return None
        seconds = custom_lifetime(session)
        return datetime.now(timezone.utc) + (timedelta(seconds=seconds) if seconds else app.permanent_session_lifetime)

    def _write(self, app: flask.Flask, session: Session) -> bool:
        """Returns whether the cookie needs a new expiry date."""
        state = session._holdfast
        data = state.verified_data()
        if state.lifecycle.changes_identity(data):
            flask_login_support.drop_unverified_user(data)
        refreshes = bool(session.permanent and app.config["SESSION_REFRESH_EACH_REQUEST"])
        state.run(state.lifecycle.save(data, even_if_unchanged=refreshes and not state.lifecycle.has_new_id))
        return refreshes or _cookie_lifetime(data) != state.loaded_cookie_lifetime

    def _update_cookies(self, app: flask.Flask, session: Session, response: flask.Response, resends: bool) -> None:
        lifecycle, name = session._holdfast.lifecycle, self.get_cookie_name(app)
        attributes: dict[str, Any] = {
            "domain": self.get_cookie_domain(app), "path": self.get_cookie_path(app),
            "secure": self.get_cookie_secure(app), "httponly": self.get_cookie_httponly(app),
            "samesite": self.get_cookie_samesite(app)}
        if hasattr(self, "get_cookie_partitioned"):  # Flask 3.1 and later.
            attributes["partitioned"] = self.get_cookie_partitioned(app)
        if lifecycle.is_discarded:
            response.headers.setlist("Set-Cookie", [
                header for header in response.headers.getlist("Set-Cookie")
                if not lifecycle.withholds_cookie(header, flask_login_support.cookie_name())])
        if lifecycle.deletes_cookie:
            response.delete_cookie(name, **attributes)
        elif lifecycle.id is not None and (resends or lifecycle.has_new_id):
            response.set_cookie(name, lifecycle.id, expires=self.get_expiration_time(app, session), **attributes)
        if lifecycle.deletes_remember_cookies:
            flask_login_support.delete_cookie(response)
            for cookie in lifecycle.options.remember_cookies:
                if cookie in flask.request.cookies:
                    response.delete_cookie(cookie, **attributes)

    def _on_flask_login(self) -> None:
        # In a streamed body, no response could carry a new id.
        if _is_copy() or _state().has_responded:
            return
        state, configuration = _state(), self._configuration
        if configuration.data_format.user(state.data()) is not None and not state.lifecycle.has_explicit_login:
            _login(state, state.lifecycle.begin_login)
        needs_warning = not (configuration.options.invalidate_remember_tokens
                             or configuration.has_warned_about_remember_me)
        if needs_warning and flask_login_support.is_remembered(state.data()):
            configuration.has_warned_about_remember_me = True
            users.warn_about_remember_me()

    def _on_flask_logout(self) -> None:
        if not _is_copy():
            self.logout()

    def _ids(self, user: object) -> list[str]:
        return [users.user_id(name) for name in flask_users.all_ids(user, self._configuration.data_format)]

    @property
    def _configuration(self) -> _Configuration:
        """The current app's configuration, or outside of its context, that of the last `init_app`."""
        app = flask.current_app._get_current_object() if flask.has_app_context() else None  # type: ignore[attr-defined]
        configuration = self._latest if app is None else self._configurations.get(app, self._latest)
        if configuration is None:
            raise RuntimeError("Holdfast has no app yet. Call init_app(app) first.")
        return configuration


def cookie_sessions(cookie: str, *, once_per_user: bool = False) -> FallbackSession | None:
    """The `HOLDFAST_FALLBACK` for Flask's own signed cookie sessions.

    With `once_per_user`, only one cookie of each user is adopted, so that no earlier copy can undo a logout even
    without Flask-Login. The user's other devices log in again.
    """
    app = flask.current_app
    return flask_fallback.find(app, cookie, app.extensions["holdfast"]._configuration.data_format, once_per_user)


def _find_state() -> _RequestState | None:
    state = getattr(flask.session, "_holdfast", None)
    if not isinstance(state, _RequestState):
        state = getattr(flask.request, _REQUEST_ATTRIBUTE, None)
    return state


def _state() -> _RequestState:
    if (state := _find_state()) is None:
        raise RuntimeError("This app does not use Holdfast's sessions. Call init_app(app) after other extensions.")
    return state


def _is_copy() -> bool:
    """Returns whether `flask.session` is a socket's private copy, which is never saved."""
    return _state() is not getattr(flask.session, "_holdfast", None)


def _changeable() -> _RequestState:
    if _is_copy():
        raise RuntimeError("The session id cannot change in a Socket.IO event. Use an HTTP request.")
    return _state()


def _login(state: _RequestState, operation: Callable[[Data], Operation[None]]) -> None:
    try:
        state.run(operation(state.verified_data()))
    except Exception as error:
        # Otherwise, a remember-me cookie would repeat the rejected login in every request.
        flask_login_support.log_out(state.data(), deletes_cookie=isinstance(error, SessionLimitError))
        raise


def _finish(_: BaseException | None) -> None:
    if state := _find_state():
        if state.lifecycle.next_id:
            state.run(state.lifecycle.discard())
        state.run(state.lifecycle.release())


def _call_serializer(method: Callable[[Any], Any], value: Any) -> Any:
    # Inside the test client's session_transaction, Flask 2.2's JSON provider fails on the hidden request context.
    return method(value) if flask.has_request_context() else contextvars.Context().run(method, value)


def _cookie_lifetime(data: Data) -> tuple[bool, int | None]:
    return bool(data.get("_permanent")), custom_lifetime(data)


def _visitor(request: flask.Request) -> Visitor:
    return Visitor.from_request(request.remote_addr, request.headers.get("User-Agent"))


def _handle_error(error: Exception) -> flask.Response:
    response = flask.Response()
    if not _replace(response, error):
        raise error
    return response


def _replace(response: flask.Response, error: Exception) -> bool:
    """Turns the response into the error's default page. Returns False if the error has none."""
    if (page := error_page(error)) is None:
        return False
    if close := getattr(response.response, "close", None):
        close()
    for header in ("Content-Disposition", "Content-Encoding", "Content-Range", "ETag", "Last-Modified", "Location"):
        response.headers.pop(header, None)
    response.status_code, response.mimetype, response.direct_passthrough = page.status, "text/plain", False
    response.set_data(page.text)
    response.headers.update(page.headers)
    return True

# SPDX-License-Identifier: Apache-2.0
"""Holdfast's native sessions for Flask.

    holdfast = Holdfast(namespace="shop")
    holdfast.init_app(app)

`flask.session`, Flask's cookie settings and Flask-Login work as usual. Without Flask-Login, set `user_key` to the
session key that holds the user's id, or to False and call `holdfast.login(user)` and `holdfast.logout()`. The package's
README lists the `HOLDFAST_*` settings.
"""
from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import importlib.util
import json
import os
import sys
import weakref
from collections.abc import Callable
from datetime import timedelta
from typing import Any

if importlib.util.find_spec("holdfast_sessions") is None:
    # This file was reached through a symlink, and the package is next to its target.
    sys.path.append(os.path.dirname(os.path.realpath(__file__)))

import flask

from holdfast_sessions import (
    Device, FallbackSession, RememberMeError, Revocation, RevocationEvent, SessionBusyError, SessionConflictError,
    SessionLimitError, flask_fallback, flask_guest_cookie, flask_login_support, flask_users, remember_me, users,
)
from holdfast_sessions.client import Client
from holdfast_sessions.data import LIFETIME_KEY, Data, DataFormat, custom_lifetime, require_user_key
from holdfast_sessions.errors import SessionUnavailableError
from holdfast_sessions.flask_migration import previous_store, warn_of_ignored_settings
from holdfast_sessions.flask_response import SavingInterface, finish_request, handle_error
from holdfast_sessions.flask_serializer import Serializer
from holdfast_sessions.flask_state import (
    REQUEST_ATTRIBUTE, Configuration, RequestState, Session, changeable_state, current_state, is_copy,
)
from holdfast_sessions.lock import SessionLock
from holdfast_sessions.lock_policy import LockPolicy, policy_of, session_lock, session_lock_exempt
from holdfast_sessions.operation import Operation
from holdfast_sessions.options import Options
from holdfast_sessions.visitor import Visitor

__all__ = [
    "Device", "Holdfast", "RememberMeError", "Revocation", "RevocationEvent", "Session", "SessionBusyError",
    "SessionConflictError", "SessionLimitError", "cookie_sessions", "session_lock", "session_lock_exempt",
]


class Holdfast(SavingInterface):
    """The Flask extension. Arguments take precedence over `app.config`; the package's README describes both."""

    def __init__(
        self, app: flask.Flask | None = None, socket: str | os.PathLike[str] | None = None, lock: bool | None = None,
        days: float | None = None, **options: Any,
    ) -> None:
        self._overrides = {"url": socket, "lock": lock, "days": days, **options}
        self._configurations: weakref.WeakKeyDictionary[flask.Flask, Configuration] = weakref.WeakKeyDictionary()
        self._latest: flask.Flask | None = None
        self._serializer = Serializer()
        if app is not None:
            self.init_app(app)

    def init_app(self, app: flask.Flask) -> None:
        """Makes Holdfast the app's session store. Raises `ConfigurationError` for an invalid setting."""
        overrides, config = dict(self._overrides), app.config
        if (user_key := overrides.pop("user_key", None)) is None:
            user_key = config.get("HOLDFAST_USER_KEY")
        migrates = overrides.pop("migrate", config.get("HOLDFAST_MIGRATE"))
        options = Options.from_settings(config.get, overrides)
        # The app may set up Flask-Login after this call, so `_check_logins` completes the check.
        if user_key is not None or not flask_login_support.is_installed():
            require_user_key(user_key)
        client = Client(options)
        warn_of_ignored_settings(app, bool(migrates))

        def idle_seconds(data: Data) -> float:
            lifetime = custom_lifetime(data) or config["PERMANENT_SESSION_LIFETIME"]
            return lifetime.total_seconds() if isinstance(lifetime, timedelta) else float(lifetime)
        data_format = DataFormat(
            lambda data: self.dumps(data), lambda data: self.loads(data), idle_seconds,
            user_key or flask_login_support.USER_KEY, flask_login_support.USER_KEY, options.guest_ids,
            self._json_decoder)
        self._configurations[app] = Configuration(
            options, client, data_format, previous_store(app) if migrates else None, has_user_key=user_key is not None)
        self._latest = app
        app.session_interface = app.extensions["holdfast"] = self
        for error in (SessionUnavailableError, SessionLimitError):
            if error not in app.error_handler_spec[None][None]:
                app.register_error_handler(error, handle_error)
        app.before_request_funcs.setdefault(None, []).insert(0, self._check_logins)
        # In debug mode, an exception skips save_session.
        app.teardown_request(finish_request)
        flask_login_support.connect(app, self._on_flask_login, self._on_flask_logout)

    # For views

    @property
    def user(self) -> str | None:
        """The id of the user who is logged in, or None."""
        state = current_state()
        state.verified_data()
        return state.lifecycle.current_user

    def login(self, user: object) -> None:
        """Gives the session a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        state, name = changeable_state(), flask_users.login_id(user, self._configuration.data_format)
        _login(state, lambda data: state.lifecycle.login(name, data))
        state.lifecycle.has_explicit_login = True

    def logout(self) -> None:
        """Revokes the session and deletes remember-me cookies. Later writes start an anonymous session."""
        state = current_state()
        state.run(state.lifecycle.logout())
        state.values, state.is_unreadable = {}, False
        flask_login_support.log_out(state.values, deletes_cookie=True)

    def rotate(self) -> None:
        """Gives the session a new id, and keeps its data and its user."""
        self.regenerate(flask.session)

    def regenerate(self, session: Any) -> None:
        """Flask-Session's name for `rotate`."""
        state = session._holdfast if isinstance(session, Session) else changeable_state()
        state.verified_data()
        state.run(state.lifecycle.rotate())

    def release(self) -> None:
        """Saves the changes so far, and releases the session's lock or turn early."""
        state = current_state()
        state.run(state.lifecycle.save_and_release(state.values))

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
            handle = current_state().run(current_state().lifecycle.handle())
        return [device for name in names for device in self._configuration.client.run(users.devices(name, handle))]

    def revoke(self, user: object, handle: str) -> Revocation:
        """Revokes one of the user's sessions by its handle.

        Flask-Login's devices share one token, so revoking a remembered one revokes all except the current one.
        """
        with self._app_context():
            names, run = self._ids(user), self._configuration.client.run
            if not self._has_remember_me and not self._configuration.options.invalidate_remember_tokens:
                return users.combine(run(users.revoke(name, handle)) for name in names)
            marks = {run(remember_me.is_remembered(name, handle)) for name in names}
            if True in marks and self._can_invalidate_tokens:
                revocation = self._forget_device(user, names, handle)
                return users.combine([revocation, *(run(users.revoke(name, handle)) for name in names)])
            revocation = users.combine(run(users.revoke(name, handle)) for name in names)
            if not revocation or False in marks:
                return revocation
            if self._can_invalidate_tokens:
                return users.combine([revocation, self._forget_device(user, names, handle)])
            return remember_me.report(revocation, tokens_remain=True)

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
        with self._app_context():
            return self._logout_everywhere(user, but_here)

    def _logout_everywhere(self, user: object, but_here: bool) -> Revocation:
        names, kept_id, kept_user = self._ids(user), None, None
        if not names:
            return Revocation()
        if but_here and flask.has_request_context():
            kept_user, state = flask_login_support.current_user(), current_state()
            state.verified_data()
            state.run(state.lifecycle.settle())
            kept_id = state.lifecycle.id
        if self._can_invalidate_tokens:
            self._invalidate_tokens(user, names)
            if kept_user is not None:
                flask_login_support.renew_token(kept_user, current_state().data())
        revocation = users.combine(self._configuration.client.run(users.revoke_all(name, kept_id)) for name in names)
        return remember_me.report(revocation, self._has_remember_me and not self._can_invalidate_tokens)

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
        state = current_state()
        state.verified_data()
        state.run(state.lifecycle.settle())
        return self._configuration.client.subscription.watch(state.lifecycle.next_id or state.lifecycle.id, callback)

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
        """The redis-py client. Unlike `call`, it does not select the namespace."""
        return self._configuration.client.redis

    @redis.setter
    def redis(self, client: Any) -> None:
        self._configuration.client.redis = client

    @property
    def lock(self) -> bool | None:
        """Whether every request locks its session. With None, requests take turns."""
        return self._configuration.options.lock

    @lock.setter
    def lock(self, lock: bool | None) -> None:
        self._configuration.options = dataclasses.replace(self._configuration.options, lock=lock)

    @property
    def days(self) -> float | None:
        """The absolute lifetime of a session, or None if it follows the cookie."""
        return self._configuration.options.days

    @days.setter
    def days(self, days: float | None) -> None:
        self._configuration.options = dataclasses.replace(self._configuration.options, days=days)

    # For Flask

    def open_session(self, app: flask.Flask, request: flask.Request) -> Session:
        guest_id = flask_guest_cookie.find_id(request.cookies, name := self.get_cookie_name(app))
        session = Session(self, guest_id or request.cookies.get(name))
        session._holdfast.lifecycle.unchanged_guest_id = guest_id
        session._holdfast.lifecycle.visitor = _visitor(request)._replace(is_known_unremembered=(
            flask_login_support.is_unremembered(app, request) and not self._configuration.options.remember_cookies))
        # Flask-SocketIO replaces flask.session with a copy, but the helpers and the lock need the original.
        setattr(request, REQUEST_ATTRIBUTE, session._holdfast)
        return session

    def _json_decoder(self) -> json.JSONDecoder | None:
        is_own = (getattr(self.loads, "__func__", None) is Holdfast.loads
                  and getattr(self.dumps, "__func__", None) is Holdfast.dumps)
        return self._serializer.json_decoder() if is_own else None

    def _check_logins(self) -> None:
        if not self._configuration.has_user_key and not self._uses_flask_login:
            require_user_key(None)

    def _new_state(self, cookie: str | None) -> RequestState:
        state = RequestState(configuration := self._configuration, cookie)
        options = configuration.options
        state.lifecycle.has_remember_me |= self._has_remember_me
        state.lifecycle.lock = SessionLock(configuration.client.keep_alive, lambda: _lock_policy(options))
        return state

    def _on_flask_login(self) -> None:
        # In a streamed body, no response could carry a new id.
        if is_copy() or current_state().has_responded:
            return
        state, configuration = current_state(), self._configuration
        if flask_login_support.sets_remember_cookie(state.data()):
            configuration.has_set_remember_cookie = state.lifecycle.has_remember_me = True
            state.lifecycle.visitor = state.lifecycle.visitor._replace(is_known_unremembered=False)
            if state.lifecycle.has_explicit_login:
                state.run(state.lifecycle.update_device())
        if configuration.data_format.user(state.data()) is not None and not state.lifecycle.has_explicit_login:
            _login(state, state.lifecycle.begin_login)

    def _on_flask_logout(self) -> None:
        if not is_copy():
            self.logout()

    @property
    def _has_remember_me(self) -> bool:
        """Another process may have set Flask-Login's cookie, so only the app can rule that out."""
        configuration = self._configuration
        if configuration.options.remember_cookies or configuration.has_set_remember_cookie:
            return True
        return configuration.options.invalidate_remember_tokens is not False and self._uses_flask_login

    @property
    def _uses_flask_login(self) -> bool:
        return flask_login_support.is_used(self._app)

    @property
    def _can_invalidate_tokens(self) -> bool:
        options = self._configuration.options
        return bool(options.invalidate_remember_tokens) or (
            self._has_remember_me and not options.remember_cookies
            and flask_users.has_uniquifiers(self._configuration.data_format))

    def _invalidate_tokens(self, user: object, names: list[str]) -> None:
        if hook := self._configuration.options.invalidate_remember_tokens:
            hook(user)
        else:
            flask_users.replace_uniquifier(names[0])

    def _forget_device(self, user: object, names: list[str], handle: str) -> Revocation:
        """Invalidates the user's tokens, and revokes the sessions that depend on them."""
        if not self._uses_flask_login:
            self._invalidate_tokens(user, names)
            return Revocation()
        is_current = any(device["current"] and device["handle"] == handle for device in self.devices(user))
        return self.logout_everywhere(user, but_here=not is_current)

    def _app_context(self) -> contextlib.AbstractContextManager[object]:
        """Flask-Security's datastore needs a context, also in a job."""
        return contextlib.nullcontext() if flask.has_app_context() else self._app.app_context()

    def _ids(self, user: object) -> list[str]:
        return [users.user_id(name) for name in flask_users.all_ids(user, self._configuration.data_format)]

    @property
    def _configuration(self) -> Configuration:
        return self._configurations[self._app]

    @property
    def _app(self) -> flask.Flask:
        """The current app, or outside of its context, that of the last `init_app`."""
        app = flask.current_app._get_current_object() if flask.has_app_context() else None  # type: ignore[attr-defined]
        found: flask.Flask | None = app if app in self._configurations else self._latest
        if found is None:
            raise RuntimeError("Holdfast has no app yet. Call init_app(app) first.")
        return found


def cookie_sessions(cookie: str, *, once_per_user: bool = False) -> FallbackSession | None:
    """The `HOLDFAST_FALLBACK` for Flask's own signed cookie sessions.

    With `once_per_user`, only one cookie of each user is adopted, so that no earlier copy can undo a logout even
    without Flask-Login. The user's other devices log in again.
    """
    app = flask.current_app
    return flask_fallback.find(app, cookie, app.extensions["holdfast"]._configuration.data_format, once_per_user)


def _login(state: RequestState, operation: Callable[[Data], Operation[None]]) -> None:
    try:
        state.run(operation(state.verified_data()))
    except Exception as error:
        # Otherwise, a remember-me cookie would repeat the rejected login in every request.
        flask_login_support.log_out(state.data(), deletes_cookie=isinstance(error, SessionLimitError))
        raise


def _call_serializer(method: Callable[[Any], Any], value: Any) -> Any:
    # Inside the test client's session_transaction, Flask 2.2's JSON provider fails on the hidden request context.
    return method(value) if flask.has_request_context() else contextvars.Context().run(method, value)


def _lock_policy(options: Options) -> LockPolicy:
    if not flask.has_request_context():
        return policy_of(options)._replace(locks=bool(options.lock))
    request = flask.request
    view = flask.current_app.view_functions.get(request.endpoint or "")
    pattern = request.url_rule.rule if request.url_rule else None
    return policy_of(options, view, request.method, request.script_root + request.path, pattern)


def _visitor(request: flask.Request) -> Visitor:
    return Visitor.from_request(request.remote_addr, request.headers.get("User-Agent"))

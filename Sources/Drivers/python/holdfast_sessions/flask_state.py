# SPDX-License-Identifier: Apache-2.0
"""`flask.session`, and the state that the driver keeps for each request."""
from __future__ import annotations

import copy
import dataclasses
import sys
from collections.abc import ItemsView, Iterable, Iterator, KeysView, Mapping, ValuesView
from typing import Any, Protocol

import flask
import redis
from flask.sessions import SecureCookieSession, SessionMixin

from .client import Client
from .data import Data, DataFormat, custom_lifetime
from .flask_migration import unsigned_id
from .lifecycle import Lifecycle
from .migration import PreviousStore
from .operation import Operation, T
from .options import Options

REQUEST_ATTRIBUTE = "_holdfast"


@dataclasses.dataclass
class Configuration:
    options: Options
    client: Client
    data_format: DataFormat
    previous: PreviousStore | None
    has_user_key: bool
    has_set_remember_cookie: bool = False


class RequestState:
    def __init__(self, configuration: Configuration, cookie: str | None) -> None:
        self.configuration = configuration
        self.lifecycle = Lifecycle(cookie, configuration.options, configuration.data_format, configuration.previous)
        self.context_id = context_id()
        self.values: Data | None = None
        self.loaded_cookie_lifetime = cookie_lifetime({})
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
            self.loaded_cookie_lifetime, self.is_unreadable = cookie_lifetime(self.values), False
        return self.values

    def verified_data(self) -> Data:
        data = self.data()
        if self.is_unreadable:
            raise self.failure or RuntimeError("The session could not be read; see the earlier error.")
        return data


class _Extension(Protocol):
    def _new_state(self, cookie: str | None) -> RequestState: ...


class Session(SessionMixin):
    """`flask.session`, which is read on first use. In templates, it has only the attributes of Flask's own.

    It is not a `dict`, because C code such as the JSON encoder would then see an unread session as empty.
    """

    def __init__(self, holdfast: _Extension, key: str | None) -> None:
        self._holdfast = holdfast._new_state(key)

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

    def __reversed__(self) -> Iterator[str]:
        return reversed(self._holdfast.data())

    def __or__(self, other: Any) -> Any:
        return {**self, **other}

    def __ror__(self, other: Mapping[str, Any]) -> Data:
        return {**other, **self}

    def __ior__(self, other: Any) -> Any:
        self.update(other)
        return self

    def __copy__(self) -> SecureCookieSession:
        return SecureCookieSession(self.copy())

    def __deepcopy__(self, memo: dict[int, Any]) -> SecureCookieSession:
        return SecureCookieSession(copy.deepcopy(self.copy(), memo))

    def __getattr__(self, name: str) -> str:
        """Provides Flask-Session's `sid`, except to Jinja, where it would hide a key or reveal the id."""
        if name != "sid" or sys._getframe(1).f_globals.get("__name__", "").startswith("jinja2."):
            raise AttributeError(f"'Session' object has no attribute {name!r}")
        state = self._holdfast
        return unsigned_id(state.run(state.lifecycle.final_id(state.verified_data())))

    @staticmethod
    def fromkeys(keys: Iterable[str], value: Any = None) -> SecureCookieSession:
        return SecureCookieSession(dict.fromkeys(keys, value))

    def copy(self) -> Data:
        return self._holdfast.data().copy()

    def keys(self) -> KeysView[str]:
        return self._holdfast.data().keys()

    def values(self) -> ValuesView[Any]:
        return self._holdfast.data().values()

    def items(self) -> ItemsView[str, Any]:
        return self._holdfast.data().items()

    def popitem(self) -> tuple[str, Any]:
        return self._holdfast.data().popitem()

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


def context_id() -> int | None:
    """Tells a request's context from its copies, which share the session."""
    # Flask 3.2 merges the request context into the app context.
    proxy = vars(flask.globals).get("request_ctx", flask.globals.app_ctx)
    return id(proxy._get_current_object()) if flask.has_request_context() else None


def find_state() -> RequestState | None:
    state = getattr(flask.session, "_holdfast", None)
    if not isinstance(state, RequestState):
        state = getattr(flask.request, REQUEST_ATTRIBUTE, None)
    return state


def current_state() -> RequestState:
    if (state := find_state()) is None:
        raise RuntimeError("This app does not use Holdfast's sessions. Call init_app(app) after other extensions.")
    return state


def is_copy() -> bool:
    """Returns whether `flask.session` is a socket's private copy, which is never saved."""
    return current_state() is not getattr(flask.session, "_holdfast", None)


def changeable_state() -> RequestState:
    if is_copy():
        raise RuntimeError("The session id cannot change in a Socket.IO event. Use an HTTP request.")
    return current_state()


def cookie_lifetime(data: Data) -> tuple[bool, int | None]:
    return bool(data.get("_permanent")), custom_lifetime(data)

# SPDX-License-Identifier: Apache-2.0
"""`flask.session`, and the state that the driver keeps for each request."""
from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Any, Protocol

import flask
import redis
from flask.sessions import SessionMixin

from .client import Client
from .data import Data, DataFormat, custom_lifetime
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
    has_warned_about_remember_me: bool = False


class RequestState:
    def __init__(self, configuration: Configuration, cookie: str | None) -> None:
        self.configuration = configuration
        self.lifecycle = Lifecycle(cookie, configuration.options, configuration.data_format, configuration.previous)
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
    """`flask.session`, which is read on first use. It has no public attributes that could hide keys in templates."""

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

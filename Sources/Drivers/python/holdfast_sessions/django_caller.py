# SPDX-License-Identifier: Apache-2.0
"""The request or connection that Django is serving. Libraries create their own session stores without passing it."""
from __future__ import annotations

import contextlib
import contextvars
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from django.conf import settings
from django.core import signals
from django.http import HttpRequest, parse_cookie
from django.urls import Resolver404, resolve

from . import django_checks
from .visitor import Visitor

_NESTING_MAX = 8


@dataclass
class Caller:
    # The headers, cookies, path and query string.
    inputs: Iterable[object] = field(repr=False)
    # A function, because later middleware may replace the proxy's address with the client's.
    visitor: Callable[[], Visitor] = Visitor
    request: HttpRequest | None = None
    # The first store that was not a lookup.
    first_store: object = None
    # The request that has made this one as a sub-request.
    outer: Caller | None = None

    @classmethod
    def from_scope(cls, scope: Mapping[str, Any], visitor: Callable[[], Visitor] = Visitor) -> Caller:
        values = [scope.get("path"), scope.get("query_string"), *(value for _, value in scope.get("headers", ()))]
        return cls([value.decode("latin-1") if isinstance(value, bytes) else value for value in values], visitor)

    @property
    def session(self) -> object:
        return getattr(self.request, "session", self.first_store)

    def has_sent(self, session_key: str) -> bool:
        """Besides the cookie, libraries accept keys from headers, such as django-allauth's X-Session-Token."""
        if self.request is not None and session_key in self.request.COOKIES.values():
            return True
        values = [value for value in list(self.inputs) if isinstance(value, str)]
        # Escapes in a query string or a quoted cookie must not turn the visitor's own key into a lookup.
        return any(session_key in value for value in values) or any(
            session_key in unquote(value) or session_key in parse_cookie(value).values() for value in values)


_served: contextvars.ContextVar[Caller | None] = contextvars.ContextVar("holdfast_caller", default=None)
# For requests that do not pass through the driver's middleware. Under ASGI, a signal's receiver shares either its
# context or its thread with Django's own middleware, depending on Django's version.
_signaled: contextvars.ContextVar[Caller | None] = contextvars.ContextVar("holdfast_request", default=None)
_thread = threading.local()


def current() -> Caller | None:
    return _served.get() or _signaled.get() or getattr(_thread, "caller", None)


def sessions() -> list[object]:
    """Returns the sessions of the current request and of those that enclose it, innermost first."""
    return [caller.session for caller in _chain(current())]


def _chain(caller: Caller | None) -> list[Caller]:
    return [caller, *_chain(caller.outer)] if caller else []


def _enclosing(caller: Caller | None) -> Caller | None:
    # A response that is never closed sends no request_finished, so the chain needs a bound.
    return caller if caller and caller.session is not None and len(_chain(caller)) < _NESTING_MAX else None


@contextlib.contextmanager
def serving(caller: Caller) -> Iterator[None]:
    caller.outer = _enclosing(_served.get())
    token = _served.set(caller)
    try:
        yield
    finally:
        _served.reset(token)


def visitor_of(request: HttpRequest | None) -> Visitor:
    meta = getattr(request, "META", {})
    return Visitor.from_request(meta.get("REMOTE_ADDR"), meta.get("HTTP_USER_AGENT"))


def route_of(request: HttpRequest | None) -> tuple[object, str, str, str | None]:
    """Returns the view, the method, the path and its pattern. Middleware runs before Django has resolved the URL."""
    match = getattr(request, "resolver_match", None)
    urlconf = getattr(request, "urlconf", getattr(settings, "ROOT_URLCONF", None))
    if match is None and request is not None and urlconf:
        with contextlib.suppress(Resolver404):
            match = resolve(request.path_info, urlconf)
    method, path = getattr(request, "method", None) or "", getattr(request, "path", "")
    return (match.func, method, path, f"/{match.route}") if match else (None, method, path, None)


def knows_all_visitors() -> bool:
    """Returns whether every visitor passes through the driver, so that no lookup can be a visitor's own read."""
    # Even if one route has ASGIMiddleware, another may lack it.
    is_socket_possible = _served.get() is None and "channels.sessions" in sys.modules
    return django_checks.has_middleware() and not is_socket_possible


def _on_request_started(environ: Mapping[str, Any] | None = None, scope: Any = None, **_: Any) -> None:
    # Concurrent ASGI requests can share a thread, whereas a WSGI request that starts within another is nested.
    outer = _enclosing(_signaled.get() or (getattr(_thread, "caller", None) if environ is not None else None))
    _thread.caller = Caller(environ.values()) if environ is not None else Caller.from_scope(scope or {})
    _thread.caller.outer = outer
    _signaled.set(_thread.caller)


def _on_request_finished(**_: Any) -> None:
    finished = _signaled.get() or getattr(_thread, "caller", None)
    _thread.caller = finished.outer if finished else None
    _signaled.set(_thread.caller)


signals.request_started.connect(_on_request_started)
signals.request_finished.connect(_on_request_finished)

# SPDX-License-Identifier: Apache-2.0
"""Keeps Starlette's own session middleware, inside the driver's, from overwriting the driver's cookie.

An app that the driver wraps gets the driver's session instead of its own. A mounted app, such as SQLAdmin, keeps its
own session under another cookie name: it may have another secret, and must not take the site's keys for its login.
That middleware has no hook for either, so the driver wraps its `__call__`.
"""
from __future__ import annotations

import copy
import functools
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from starlette.requests import HTTPConnection
from starlette.types import Receive, Scope, Send

SCOPE_KEY = "holdfast.cookie"


class SharedCookie(NamedTuple):
    name: str
    path: str
    load: Callable[[HTTPConnection], Awaitable[object]]
    # The endpoint of the scope that the driver saw. A mount replaces it.
    endpoint: object = None


@functools.cache
def install() -> None:
    """Affects only requests that have passed through the driver's middleware with the same cookie name."""
    try:
        from starlette.middleware.sessions import SessionMiddleware
    except ImportError:
        # Without itsdangerous, no app can use it.
        return
    stock_call = SessionMiddleware.__call__

    @functools.wraps(stock_call)
    async def call(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
        shared = scope.get(SCOPE_KEY)
        if not shared or shared.name != self.session_cookie:
            await stock_call(self, scope, receive, send)
        elif scope.get("endpoint") is shared.endpoint and shared.path == self.path:
            await shared.load(HTTPConnection(scope))
            await self.app(scope, receive, send)
        else:
            renamed = copy.copy(self)
            renamed.session_cookie += "_mounted"
            await stock_call(renamed, scope, receive, send)
    SessionMiddleware.__call__ = call  # type: ignore[method-assign]

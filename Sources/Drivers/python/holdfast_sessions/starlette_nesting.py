# SPDX-License-Identifier: Apache-2.0
"""Lets Starlette's own session middleware share the driver's session, as two of its own share one cookie.

Libraries such as SQLAdmin mount that middleware themselves. It would replace `request.session` and overwrite the
driver's cookie, and it has no hook to prevent that, so the driver wraps its `__call__`.
"""
from __future__ import annotations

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


@functools.cache
def install() -> None:
    """Affects only requests that have passed through the driver's middleware with the same cookie name and path."""
    try:
        from starlette.middleware.sessions import SessionMiddleware
    except ImportError:
        # Without itsdangerous, no app can use it.
        return
    stock_call = SessionMiddleware.__call__

    @functools.wraps(stock_call)
    async def call(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
        shared = scope.get(SCOPE_KEY)
        if shared and (shared.name, shared.path) == (self.session_cookie, self.path):
            await shared.load(HTTPConnection(scope))
            await self.app(scope, receive, send)
        else:
            await stock_call(self, scope, receive, send)
    SessionMiddleware.__call__ = call  # type: ignore[method-assign]

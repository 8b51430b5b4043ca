# SPDX-License-Identifier: Apache-2.0
"""Answers the driver's errors. They arise in middleware, where Starlette does not call the app's handlers."""
from __future__ import annotations

import inspect
from collections.abc import Callable, Sequence
from typing import Any

from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp

from .errors import error_page


async def error_response(apps: Sequence[object], request: Request, error: Exception) -> ASGIApp | None:
    """Returns the app's own response or else the driver's page, or None if the error is not the driver's."""
    if (page := error_page(error)) is None:
        return None
    response = None
    if handler := _find_handler(apps, error):
        try:
            # A synchronous handler may block. An asynchronous one only creates its coroutine in the thread.
            response = await run_in_threadpool(handler, request, error)
            if inspect.isawaitable(response):
                response = await response
        except Exception as failure:
            if error_page(failure) is None:
                raise
            response = None
    return response or PlainTextResponse(page.text, page.status, page.headers)


def _find_handler(apps: Sequence[object], error: Exception) -> Callable[[Request, Exception], Any] | None:
    """The innermost app goes first. A handler for `Exception` is Starlette's page for status 500."""
    kinds = [kind for kind in type(error).__mro__ if kind is not Exception]
    tables = [getattr(app, "exception_handlers", {}) for app in reversed(apps)]
    return next((table[kind] for table in tables for kind in kinds if kind in table), None)

# SPDX-License-Identifier: Apache-2.0
"""Finds a request's endpoint. Middleware runs before Starlette's router does that."""
from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

from starlette.routing import Match
from starlette.types import Scope

_WRAPPERS_MAX = 32


def find_route(app: object, scope: Scope) -> tuple[object, str | None]:
    """Returns the endpoint and the pattern of its path, or None for both if no route matches."""
    for route in _routes_of(app):
        match, child = route.matches(dict(scope))
        if match is Match.FULL:
            # A mount's endpoint is another app.
            endpoint, pattern = find_route(child.get("endpoint"), {**scope, **child})
            own = getattr(route, "path", "")
            return (endpoint, own + pattern) if pattern else (child.get("endpoint"), own or None)
    return None, None


def _routes_of(app: object) -> Iterable[Any]:
    for _ in range(_WRAPPERS_MAX):
        if routes := getattr(app, "routes", None):
            # Newer versions of FastAPI keep an included router as one route.
            flatten = getattr(sys.modules.get("fastapi.routing"), "iter_route_contexts", None)
            yield from flatten(routes) if flatten else routes
            return
        if (app := getattr(app, "app", None)) is None:
            return

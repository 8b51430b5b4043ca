# SPDX-License-Identifier: Apache-2.0
"""Finds a request's endpoint. Middleware runs before Starlette's router does that."""
from __future__ import annotations

import sys
from typing import Any, NamedTuple

from starlette.routing import Match
from starlette.types import Scope

_WRAPPERS_MAX = 32


class Target(NamedTuple):
    # The endpoint and the pattern of its path are None if no route matches.
    endpoint: object = None
    pattern: str | None = None
    # The apps that route the request, outermost first.
    apps: tuple[object, ...] = ()


def find_route(app: object, scope: Scope) -> Target:
    if (router := _unwrap(app)) is None:
        return Target()
    # Newer versions of FastAPI keep an included router as one route.
    flatten = getattr(sys.modules.get("fastapi.routing"), "iter_route_contexts", iter)
    for route in flatten(router.routes):
        match, child = route.matches(dict(scope))
        if match is Match.FULL:
            # A mount's endpoint is another app.
            inner = find_route(child.get("endpoint"), {**scope, **child})
            own, apps = getattr(route, "path", ""), (router, *inner.apps)
            if inner.pattern:
                return Target(inner.endpoint, own + inner.pattern, apps)
            return Target(child.get("endpoint"), own or None, apps)
    return Target(apps=(router,))


def _unwrap(app: object) -> Any:
    for _ in range(_WRAPPERS_MAX):
        if app is None or getattr(app, "routes", None):
            return app
        app = getattr(app, "app", None)
    return None

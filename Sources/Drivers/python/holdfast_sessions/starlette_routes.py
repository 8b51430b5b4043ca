# SPDX-License-Identifier: Apache-2.0
"""Finds a request's endpoint. Middleware runs before Starlette's router does that."""
from __future__ import annotations

from starlette.routing import Match
from starlette.types import Scope


def endpoint_of(router: object, scope: Scope) -> object:
    """Returns None if no route matches."""
    for route in getattr(router, "routes", ()):
        match, child = route.matches(dict(scope))
        if match is Match.FULL:
            return endpoint_of(route, {**scope, **child}) if getattr(route, "routes", None) else child.get("endpoint")
    return None

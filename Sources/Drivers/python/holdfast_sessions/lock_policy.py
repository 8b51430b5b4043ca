# SPDX-License-Identifier: Apache-2.0
"""Whether a request takes the lock or a turn, and how long it waits: the app's settings, unless its view is marked."""
from __future__ import annotations

import functools
import math
import types
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar, cast, overload

from .errors import ConfigurationError
from .options import Options, is_wait

View = TypeVar("View", bound=Callable[..., Any])
_ATTRIBUTE = "_holdfast_lock_policy"
_PATIENCE_MILLISECONDS_MAX = 15_000


class _Mark(NamedTuple):
    locks: bool
    # In seconds. None selects the setting.
    wait: float | None = None


class LockPolicy(NamedTuple):
    # None takes a turn, and False neither that nor the lock.
    locks: bool | None
    # In milliseconds: how long to wait for the lock, and how long one command may wait before its connection times out.
    wait: int
    patience: int
    # The method and the pattern, or else the path. It is empty outside a request.
    route: str = ""
    # The route without a path, which could hold a secret.
    label: str = "unknown"


@overload
def session_lock(view: View, /) -> View: ...
@overload
def session_lock(*, wait: float | None = None) -> Callable[[View], View]: ...


def session_lock(view: Any = None, /, *, wait: float | None = None) -> Any:
    """Marks a view that locks its session. `wait` replaces the setting `lock_wait`, in seconds."""
    if not is_wait(wait) or not (view is None or callable(view)):
        raise ConfigurationError("session_lock takes the keyword argument wait, a number of seconds from 0 to 3600.")
    return _mark(view, _Mark(True, wait)) if view else lambda view: _mark(view, _Mark(True, wait))


def session_lock_exempt(view: View) -> View:
    """Marks a view that takes neither the session's lock nor a turn."""
    return _mark(view, _Mark(False))


def policy_of(
    options: Options, view: object = None, method: str = "", path: str = "", pattern: str | None = None,
) -> LockPolicy:
    """A mark on the handler for the HTTP method precedes its class's, and any mark precedes the settings."""
    # Django and Flask call it view_class, and Django REST framework maps methods to the actions of cls.
    owner = getattr(view, "view_class", None) or getattr(view, "cls", view)
    name = method.lower()
    actions = getattr(view, "actions", None)
    handler = getattr(owner, actions.get(name, name) if isinstance(actions, dict) else name, None)
    own = next(filter(None, (getattr(each, _ATTRIBUTE, None) for each in (handler, view, owner))), None)
    locks, wait = own if isinstance(own, _Mark) else (path.startswith(tuple(options.lock_paths)) or options.lock, None)
    milliseconds = math.ceil((options.lock_wait if wait is None else wait) * 1000)
    patience = int(min(options.timeout * 600, _PATIENCE_MILLISECONDS_MAX))
    if not method:
        return LockPolicy(locks, milliseconds, patience)
    # A path can have lone surrogates, which redis-py cannot encode.
    route = f"{method} {pattern or path}".encode(errors="replace").decode()
    return LockPolicy(locks, milliseconds, patience, route, route if pattern else method)


def _mark(view: View, policy: _Mark) -> View:
    marked: Any = view
    if isinstance(view, types.FunctionType):
        # Another route may use the same function. Unlike a wrapper, a copy stays asynchronous or a generator.
        marked = types.FunctionType(view.__code__, view.__globals__, None, view.__defaults__, view.__closure__)
        marked.__kwdefaults__ = view.__kwdefaults__
        functools.update_wrapper(marked, view)
    setattr(marked, _ATTRIBUTE, policy)
    return cast(View, marked)

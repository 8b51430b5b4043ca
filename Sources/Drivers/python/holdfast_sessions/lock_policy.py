# SPDX-License-Identifier: Apache-2.0
"""Whether a request locks its session, and how long it waits: the app's settings, unless its view is marked."""
from __future__ import annotations

import functools
import types
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar, cast, overload

from .errors import ConfigurationError
from .options import Options, is_wait

View = TypeVar("View", bound=Callable[..., Any])
_ATTRIBUTE = "_holdfast_lock_policy"
# Lets a framework that has not routed the request yet skip the search for its view.
has_marked_views = False


class LockPolicy(NamedTuple):
    locks: bool
    # In seconds. None selects the default.
    wait: float | None = None


@overload
def session_lock(view: View, /) -> View: ...
@overload
def session_lock(*, wait: float | None = None) -> Callable[[View], View]: ...


def session_lock(view: Any = None, /, *, wait: float | None = None) -> Any:
    """Marks a view that locks its session. `wait` replaces the setting `lock_wait`, in seconds."""
    if not is_wait(wait) or not (view is None or callable(view)):
        raise ConfigurationError("session_lock takes the keyword argument wait, a number of seconds from 0 to 3600.")
    return _mark(view, LockPolicy(True, wait)) if view else lambda view: _mark(view, LockPolicy(True, wait))


def session_lock_exempt(view: View) -> View:
    """Marks a view that neither takes the session's lock nor waits for it."""
    return _mark(view, LockPolicy(False))


def policy_of(view: object, method: str | None, locks: bool, options: Options) -> LockPolicy:
    """`locks` applies to a view without a mark. A mark on the handler for the HTTP method precedes its class's."""
    # Django and Flask call it view_class, and Django REST framework maps methods to the actions of cls.
    owner = getattr(view, "view_class", None) or getattr(view, "cls", view)
    name = (method or "").lower()
    actions = getattr(view, "actions", None)
    handler = getattr(owner, actions.get(name, name) if isinstance(actions, dict) else name, None)
    own = next(filter(None, (getattr(each, _ATTRIBUTE, None) for each in (handler, view, owner))), None)
    policy = own if isinstance(own, LockPolicy) else LockPolicy(locks)
    return policy._replace(wait=options.lock_wait) if policy.wait is None else policy


def _mark(view: View, policy: LockPolicy) -> View:
    global has_marked_views
    has_marked_views = True
    marked: Any = view
    if isinstance(view, types.FunctionType):
        # Another route may use the same function. Unlike a wrapper, a copy stays asynchronous or a generator.
        marked = types.FunctionType(view.__code__, view.__globals__, None, view.__defaults__, view.__closure__)
        marked.__kwdefaults__ = view.__kwdefaults__
        functools.update_wrapper(marked, view)
    setattr(marked, _ATTRIBUTE, policy)
    return cast(View, marked)

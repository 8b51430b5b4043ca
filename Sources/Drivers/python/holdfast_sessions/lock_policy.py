# SPDX-License-Identifier: Apache-2.0
"""Whether a request locks its session, and how long it waits: the app's settings, unless its view is marked."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar, overload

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


def policy_of(view: object, locks: bool, options: Options) -> LockPolicy:
    """`locks` applies to a view without a mark. Django and Flask keep a view's class in `view_class`."""
    own = getattr(view, _ATTRIBUTE, None) or getattr(getattr(view, "view_class", None), _ATTRIBUTE, None)
    policy = own if isinstance(own, LockPolicy) else LockPolicy(locks)
    return policy._replace(wait=options.lock_wait) if policy.wait is None else policy


def _mark(view: View, policy: LockPolicy) -> View:
    global has_marked_views
    has_marked_views = True
    setattr(view, _ATTRIBUTE, policy)
    return view

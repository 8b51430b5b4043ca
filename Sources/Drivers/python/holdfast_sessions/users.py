# SPDX-License-Identifier: Apache-2.0
"""Operations on all sessions of a user."""
from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, Optional, TypedDict

import redis

from . import app_logouts, pending_logins
from .errors import error_code, logger
from .operation import Operation, fields, send, text
from .visitor import Visitor

_USER_BYTES_MAX = 256


class Device(TypedDict):
    """One session of a user."""

    #: Identifies the session for revocation. Unlike the session id, it is safe to show.
    handle: str
    #: The creation time, as Unix time in milliseconds.
    created: int
    #: The last activity, as Unix time in milliseconds, accurate to a minute.
    seen: Optional[int]
    #: The remaining lifetime in milliseconds.
    ttl: int
    ip: Optional[str]
    #: The session's metadata as JSON text.
    meta: Optional[str]
    user_agent: Optional[str]
    #: Whether this is the session of the current request.
    current: bool


@dataclass(frozen=True)
class Revocation:
    """The result of a revocation. It is true if a session ended."""

    #: How many sessions ended.
    count: int = 0
    #: "pending" if the revocation is not yet safe from a failover. The daemon then retries it.
    state: Literal["confirmed", "pending"] = "confirmed"

    def __bool__(self) -> bool:
        return self.count > 0


def combine(revocations: Iterable[Revocation]) -> Revocation:
    parts = list(revocations)
    is_pending = any(part.state == "pending" for part in parts)
    return Revocation(sum(part.count for part in parts), "pending" if is_pending else "confirmed")


def user_id(user: object) -> str:
    """Rejects values that name no single user. To the daemon, `*` means all users."""
    if user is None or str(user) in ("", "*"):
        raise ValueError('A user id must not be None, empty or "*".')
    kind: Any = user.__class__
    if kind.__str__ is object.__str__ and kind.__repr__ is object.__repr__:
        raise TypeError(f"A {kind.__name__} object is not a user id. Pass the user's id.")
    return str(user)


def devices(user: object, current_handle: str | None) -> Operation[list[Device]]:
    found: list[Device] = []
    cursor = "0"
    while True:
        cursor, rows = map(text, fields((yield from send("SESSION.LIST", user_id(user), "CURSOR", cursor))))
        for row in rows:
            handle, created, seen, ttl, ip, meta = map(text, fields(row)[:6])
            found.append(Device(handle=handle, created=created, seen=seen, ttl=ttl, ip=ip, meta=meta,
                                user_agent=meta_field(meta, "userAgent"), current=handle == current_handle))
        if cursor == "0":
            return found


def revoke(user: object, handle: str) -> Operation[Revocation]:
    # Handles come from forms, so a malformed one is not an error.
    if len(handle) != 24 or handle.strip("0123456789abcdef"):
        return Revocation()
    return _revocation((yield from send("SESSION.KILL", user_id(user), handle)))


def revoke_all(user: object, except_id: str | None, no_wait: bool = False) -> Operation[Revocation]:
    """With `no_wait`, a user without sessions costs no wait for replicas."""
    if no_wait and not except_id:
        return _revocation((yield from send("SESSION.LOGOUTALL", user_id(user), "NOWAIT")))
    exception = ["EXCEPT", pending_logins.stored_id(except_id)] if except_id else []
    return _revocation((yield from send("SESSION.LOGOUTALL", user_id(user), *exception)))


def revoke_own(
    user: object, except_id: str | None, labels: Sequence[str], no_wait: bool = False
) -> Operation[Revocation]:
    """Like `revoke_all`, but spares sessions with another app's label, where the same id can mean another user."""
    own = yield from _own_handles(user, labels)
    results: list[Revocation] = []
    if own is not None:
        marker = yield from revoke_all(app_logouts.marker_user(labels[0], user_id(user)), None)
        results.append(Revocation(0, marker.state))
        # A session may have been adopted before the marker existed.
        own = yield from _own_handles(user, labels)
    if own is None:
        return (yield from revoke_all(user, except_id, no_wait))
    logger.warning("User %s stays logged in to another app without a namespace. If the apps share their users, give "
                   "them the same HOLDFAST_NAMESPACE, so that a change to an account applies to all of them.", user)
    kept = (yield from send("SESSION.GET", except_id, "ANYIP", "NOTOUCH", "FULL")) if except_id else None
    kept_handle = text(fields(kept)[11]) if kept else None
    for handle in own:
        if handle != kept_handle:
            results.append((yield from revoke(user, handle)))
    return combine(results)


def _own_handles(user: object, labels: Sequence[str]) -> Operation[list[str] | None]:
    """Returns None unless the user is known to have a session of another app."""
    try:
        listed = yield from devices(user, None)
    except redis.ResponseError as error:
        if error_code(error) != "OVERLOADED":
            raise
        # Logouts are exempt from this limit, and losing one is worse than logging out too many.
        return None
    own = [device["handle"] for device in listed if meta_field(device["meta"], "app") in (None, *labels)]
    return own if len(own) < len(listed) else None


def _revocation(reply: Any) -> Revocation:
    count, state = fields(reply)[:2]
    return Revocation(int(count), text(state))


def count_failed_login(user: object, visitor: Visitor) -> Operation[int]:
    # The name comes from a login form, so it can be anything.
    name = ("" if user is None else str(user)).encode(errors="replace")[:_USER_BYTES_MAX]
    if name in (b"", b"*"):
        return 0
    return int(fields((yield from send("SESSION.LOGIN", name, "FAIL", *visitor.ip_arguments)))[-1])


def meta_field(meta: str | None, name: str) -> str | None:
    # Other clients may store any metadata.
    try:
        value = json.loads(meta or "{}").get(name)
    except (ValueError, AttributeError, RecursionError):
        return None
    return value if isinstance(value, str) else None

# SPDX-License-Identifier: Apache-2.0
"""Operations on all sessions of a user."""
from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal, Optional, TypedDict

from . import pending_logins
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

# SPDX-License-Identifier: Apache-2.0
"""Adopts sessions from a store outside Redis, which the app's fallback hook reads."""
from __future__ import annotations

import hashlib
import inspect
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import redis

from .data import Data, DataFormat
from .errors import is_unstorable, logger
from .operation import SESSION_ID, Command, Operation, fields, send, text
from .users import user_id

_REFUSED = "Cannot adopt a session of the fallback store; leaving its record unchanged: %s"
# For this long, a claimed cookie whose adoption was interrupted can be presented again.
_CLAIM_SECONDS = 3600


@dataclass(frozen=True)
class FallbackSession:
    """A session that a fallback hook has found and verified."""

    data: Data = field(repr=False)
    #: The id of the user who is logged in. The default is the user whom the data identifies.
    user: object = None
    #: The session's id, if that is not the cookie itself: 16 to 256 printable ASCII characters that cannot be guessed.
    id: str | None = field(default=None, repr=False)
    #: Deletes the record in the previous store.
    delete: Callable[[], object] | None = None
    #: Names the login, if it can have had several cookies with different ids. Only the first of them is adopted.
    login: str | None = field(default=None, repr=False)


@dataclass(frozen=True)
class GuestCookie(FallbackSession):
    """A cookie that several visitors can have, so each adoption gets a random id."""

    #: Differs from `id` if an app's own hook has replaced that.
    random_id: str | None = field(default=None, repr=False)


def find(hook: Callable[[str], Any], cookie: str) -> Operation[FallbackSession | None]:
    found: FallbackSession | None = yield from _call(hook, cookie)
    return found


def adopt(
    found: FallbackSession | None, cookie: str, data_format: DataFormat, options: Callable[[Data], list[Any]],
) -> Operation[str]:
    """Returns the id to read next. Even if the hook found nothing, a concurrent request may have adopted the cookie."""
    if found is None:
        return cookie
    session_id = found.id or cookie
    if not SESSION_ID.fullmatch(session_id):
        raise ValueError("The fallback hook must return an id of 16 to 256 printable ASCII characters.")
    if (converted := data_format.convert(lambda: found.data)) is None:
        return session_id
    try:
        user = None if found.user is None else user_id(found.user)
    except ValueError as error:
        logger.error(_REFUSED, error)
        return session_id
    user = user or data_format.user(found.data)
    owner = ["USER", user] if user else []
    try:
        if found.login is not None and not (yield from _claim(found.login, session_id)):
            return session_id
        yield from send("SESSION.CREATE", converted[1], "ID", session_id, *owner, "IFNOTREVOKED", *options(found.data),
                        ignore=("IDTAKEN", "NOSESSION"))
    except redis.ResponseError as error:
        if not is_unstorable(error):
            raise
        logger.error(_REFUSED, error)
        return session_id
    if found.delete:
        yield from _call(found.delete)
    return session_id


def _claim(login: str, session_id: str) -> Operation[bool]:
    """Returns whether this id is the first to be adopted for the login.

    The daemon accepts the claim's own id only once in 30 days, and the claim's data lets concurrent requests with the
    same cookie recognize it.
    """
    claim_id, claimant = _digest(f"claim {login}"), _digest(f"claimant {session_id}")
    if (yield from send("SESSION.CREATE", claimant, "ID", claim_id, "IFNOTREVOKED", "IDLE", _CLAIM_SECONDS,
                        "ABSOLUTE", _CLAIM_SECONDS, ignore=("IDTAKEN", "NOSESSION"))):
        return True
    reply = yield from send("SESSION.GET", claim_id, "NOTOUCH")
    return bool(reply) and text(fields(reply)[0]) == claimant


def _digest(value: str) -> str:
    return hashlib.sha256(value.encode()).hexdigest()


def _call(function: Callable[..., Any], *arguments: Any) -> Operation[Any]:
    try:
        result = function(*arguments)
        return (yield Command((), awaited=result)) if inspect.isawaitable(result) else result
    except redis.RedisError as error:
        # The client would report this as an outage of Holdfast.
        raise RuntimeError("The fallback hook's Redis client failed.") from error

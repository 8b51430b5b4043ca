# SPDX-License-Identifier: Apache-2.0
"""Operations contain the session logic without any I/O, so the blocking and the asyncio client share them.

An operation is a generator. It yields each command, and the client sends it the reply or throws the error into it.
"""
from __future__ import annotations

import re
from collections.abc import Awaitable, Generator
from typing import Any, NamedTuple, TypeVar

import redis

from . import pending_logins
from .errors import error_code

SESSION_ID = re.compile(r"[!-~]{16,256}")
_NOT_HOLDFAST = "the server lacks the session commands; connect to holdfastd instead of Redis, or upgrade holdfastd"


class Command(NamedTuple):
    arguments: tuple[Any, ...]
    # Only commands for the previous store's keys depend on the connection's database.
    database: int = 0
    # The result of an asynchronous hook, which the client awaits instead of sending a command.
    awaited: Awaitable[Any] | None = None


T = TypeVar("T")
Operation = Generator[Command, Any, T]


def send(*arguments: Any, database: int = 0, ignore: tuple[str, ...] = ()) -> Operation[Any]:
    """Sends a command and returns its reply, or None after an error whose code is in `ignore`."""
    if len(arguments) > 1 and isinstance(arguments[1], str):
        arguments = (arguments[0], pending_logins.stored_id(arguments[1]), *arguments[2:])
    try:
        return (yield Command(arguments, database))
    except redis.ResponseError as error:
        if error_code(error) in ignore:
            return None
        raise explain(error) from None


def explain(error: redis.ResponseError) -> redis.ResponseError:
    """Names the cause if the server does not know a command or an option. Other errors are returned unchanged."""
    if str(error).startswith("unknown command"):
        # Redis quotes the command's arguments, which include the session id.
        return redis.ResponseError(_NOT_HOLDFAST)
    if "is not a valid option" in str(error) or str(error).startswith("too many arguments"):
        return redis.ResponseError(f"the daemon is older than this driver; upgrade holdfastd ({error})")
    return error


def fields(reply: Any) -> list[Any]:
    """Returns a reply's fields in order: RESP2 sends an array and RESP3 a map."""
    return list(reply.values() if isinstance(reply, dict) else reply)


def text(value: Any) -> Any:
    """Decodes a bulk string and returns any other value unchanged."""
    return value.decode(errors="replace") if isinstance(value, bytes) else value

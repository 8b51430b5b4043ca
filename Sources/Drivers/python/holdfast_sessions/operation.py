# SPDX-License-Identifier: Apache-2.0
"""Operations contain the session logic without any I/O, so the blocking and the asyncio client share them.

An operation is a generator. It yields each command, and the client sends it the reply or throws the error into it.
"""
from __future__ import annotations

import re
from collections.abc import Awaitable, Generator, Sequence
from typing import Any, NamedTuple, TypeVar

import redis

from . import pending_logins
from .errors import error_code, is_unknown_option

SESSION_ID = re.compile(r"[!-~]{16,256}")
_NOT_HOLDFAST = "the server has no session commands; connect to holdfastd instead of Redis"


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
        if str(error).startswith("unknown command"):
            # Redis quotes the command's arguments, which include the session id.
            raise redis.ResponseError(_NOT_HOLDFAST) from None
        raise


def send_preferring(options: Sequence[Any], *arguments: Any, ignore: tuple[str, ...] = ()) -> Operation[Any]:
    """Like `send`, with additional options unless the daemon is too old for them."""
    try:
        return (yield from send(*arguments, *options, ignore=ignore))
    except redis.ResponseError as error:
        if not options or not is_unknown_option(error):
            raise
    return (yield from send(*arguments, ignore=ignore))


def get_from_any_address(session_id: str, *options: Any, otherwise: Sequence[str] = ()) -> Operation[Any]:
    """Reads a session without checking its binding. An older daemon gets the options `otherwise` instead of ANYIP."""
    try:
        return (yield from send("SESSION.GET", session_id, "ANYIP", *options))
    except redis.ResponseError as error:
        if not is_unknown_option(error):
            raise
    return (yield from send("SESSION.GET", session_id, *otherwise, *options))


def fields(reply: Any) -> list[Any]:
    """Returns a reply's fields in order: RESP2 sends an array and RESP3 a map."""
    return list(reply.values() if isinstance(reply, dict) else reply)


def text(value: Any) -> Any:
    """Decodes a bulk string and returns any other value unchanged."""
    return value.decode(errors="replace") if isinstance(value, bytes) else value

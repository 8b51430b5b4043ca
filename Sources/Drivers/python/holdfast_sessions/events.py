# SPDX-License-Identifier: Apache-2.0
"""Receives the daemon's revocation events."""
from __future__ import annotations

import contextlib
import json
import queue
import threading
import time
from collections.abc import Generator
from typing import Optional, TypedDict

import redis

from .address import PROTOCOL, Address
from .errors import logger
from .memory import shared_memory

_CHANNELS = (b"__holdfast__:gap", b"__holdfast__:revocations")
# How soon a subscription notices that it was closed.
_POLL_SECONDS = 1.0
_PING_SECONDS = 30.0
_RECONNECT_SECONDS_MIN, _RECONNECT_SECONDS_MAX = 0.05, 5.0
_REQUIRED_FIELDS = {"session": ("handle",), "user": ("user",), "all": ()}

#: `type` is "session", "user", "all" or "missed". Fields that do not apply to the type are None.
RevocationEvent = TypedDict("RevocationEvent", {
    "type": str, "handle": Optional[str], "reason": Optional[str], "user": Optional[str], "except": Optional[str]})


def receive(address: Address, stopped: threading.Event) -> Generator[RevocationEvent, None, None]:
    """Yields events, and reconnects, until `stopped` is set."""
    delay, source = 0.0, _from_memory if address.scheme == "memory" else _from_daemon
    while not stopped.wait(delay):
        try:
            for message in source(address, stopped):
                delay = 0.0
                yield parse(message)
        except Exception as error:
            if not delay:
                logger.warning("Holdfast at %s: the subscription to revocation events failed; reconnecting: %s",
                               address.description, error)
            delay = min(max(2 * delay, _RECONNECT_SECONDS_MIN), _RECONNECT_SECONDS_MAX)


def parse(message: bytes) -> RevocationEvent:
    """Anything but a well-formed event becomes the type "missed"."""
    try:
        decoded = json.loads(message)
        found = {name: value for name, value in decoded.items() if isinstance(value, str)}
        if not all(name in found for name in _REQUIRED_FIELDS[found["type"]]):
            raise ValueError
    except (ValueError, AttributeError, KeyError, RecursionError):
        found = {"type": "missed"}
    return {"type": found["type"], "handle": found.get("handle"), "reason": found.get("reason"),
            "user": found.get("user"), "except": found.get("except")}


def _from_daemon(address: Address, stopped: threading.Event) -> Generator[bytes, None, None]:
    """Yields each message, and an empty one for the subscription itself and for each gap."""
    # Over RESP2, messages are ordinary replies in every version of redis-py.
    connection = address.connection_class(redis)(**{**address.arguments, **PROTOCOL})
    try:
        channels = list(_CHANNELS)
        if address.selector:
            channels.insert(0, f"__holdfast__:namespace:{address.selector}".encode())
        connection.send_command("SUBSCRIBE", *channels)
        for _ in channels:
            connection.read_response()
        yield b""
        last_reply = time.monotonic()
        while not stopped.is_set():
            if not connection.can_read(timeout=_POLL_SECONDS):
                if time.monotonic() - last_reply < _PING_SECONDS:
                    continue
                # If the connection is dead, the read below times out.
                connection.send_command("PING")
            reply, last_reply = connection.read_response(), time.monotonic()
            if reply[0] == b"message":
                yield reply[2] if reply[1] == _CHANNELS[1] else b""
    finally:
        connection.disconnect()


def _from_memory(address: Address, stopped: threading.Event) -> Generator[bytes, None, None]:
    messages = shared_memory.namespace(address.selector).subscribe()
    yield b""
    while not stopped.is_set():
        with contextlib.suppress(queue.Empty):
            yield messages.get(timeout=_POLL_SECONDS)

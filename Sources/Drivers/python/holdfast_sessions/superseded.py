# SPDX-License-Identifier: Apache-2.0
"""Limits how long a superseded id keeps requests from starting a new session.

The daemon reports that an id was replaced, but not when. A marker key records that in its TTL, so the hosts' clocks do
not matter.
"""
from __future__ import annotations

import contextlib
import hashlib

import redis

from .operation import Operation, send

PROTECTION_MILLISECONDS = 10_000
# The daemon's default for how long it reports an id as replaced.
_MARKER_MILLISECONDS = 300_000


def mark(session_id: str) -> Operation[None]:
    """Starts the protection. Never fails, because the response must carry the new id."""
    with contextlib.suppress(redis.RedisError):
        yield from send("SET", _key(session_id), 1, "PX", _MARKER_MILLISECONDS, "NX")


def is_protected(session_id: str) -> Operation[bool]:
    """Returns whether a request with this id may be concurrent with the one that replaced it."""
    try:
        remaining = int((yield from send("PTTL", _key(session_id))))
    except redis.ResponseError:
        return True
    if remaining < 0:
        # The marker is still on its way, or the id was replaced by a client that writes none.
        yield from mark(session_id)
        return True
    return _MARKER_MILLISECONDS - remaining < PROTECTION_MILLISECONDS


def _key(session_id: str) -> str:
    return "holdfast:superseded:" + hashlib.sha256(session_id.encode()).hexdigest()

# SPDX-License-Identifier: Apache-2.0
"""Bars one app's user from migration in the unnamed namespace.

An automatic revocation that spares other apps cannot leave the user's logout marker. It logs out a marker user instead,
whose name depends on the app's label, and adoptions check that marker.
"""
from __future__ import annotations

import hashlib
from collections.abc import Callable, Sequence
from typing import Any

import redis

from .errors import error_code
from .operation import Operation, send


def marker_user(label: str, user: str) -> str:
    return "holdfast-logout:" + hashlib.sha256(f"{label} {user}".encode()).hexdigest()[:32]


def guard(
    labels: Sequence[str], user: str | None, session_id: str, adopt: Callable[[list[str]], Operation[Any]]
) -> Operation[None]:
    """Passes the USER option to `adopt`. With a revoked marker user, the daemon refuses as after any other logout."""
    if not user:
        yield from adopt([])
        return
    if revoked := (yield from _find_revoked(labels, user)):
        yield from adopt(["USER", revoked])
        return
    try:
        yield from adopt(["USER", user])
    except redis.RedisError:
        # The session can exist despite the error.
        yield from _destroy_if_revoked(labels, user, session_id)
        raise
    yield from _destroy_if_revoked(labels, user, session_id)


def _destroy_if_revoked(labels: Sequence[str], user: str, session_id: str) -> Operation[None]:
    """A concurrent revocation may have listed the user's sessions before this one existed."""
    if (yield from _find_revoked(labels, user)):
        yield from send("SESSION.DESTROY", session_id)


def _find_revoked(labels: Sequence[str], user: str) -> Operation[str | None]:
    for name in (marker_user(label, user) for label in labels):
        try:
            # Only an adoption reveals a logout marker. The daemon stores this fixed id once in 30 days.
            yield from send("SESSION.CREATE", "probe", "ID", name, "USER", name, "IFNOTREVOKED", "IDLE", 1,
                            "ABSOLUTE", 1, ignore=("IDTAKEN",))
        except redis.ResponseError as error:
            if error_code(error) == "NOSESSION":
                return name
            raise
    return None

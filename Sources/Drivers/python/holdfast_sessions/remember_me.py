# SPDX-License-Identifier: Apache-2.0
"""Keeps a remember-me cookie from undoing a revocation that the app was told had succeeded."""
from __future__ import annotations

from .operation import Operation
from .options import Options
from .users import Revocation, devices, meta_field


class RememberMeError(RuntimeError):
    """The sessions have ended, but a remember-me cookie can log their devices in again."""

    #: The result for the sessions.
    revocation: Revocation


def invalidate(options: Options, user: object) -> object:
    """Calls the app's hook, if it has one, and returns its result."""
    return options.invalidate_remember_tokens(user) if options.invalidate_remember_tokens else None


def lacks_hook(options: Options) -> bool:
    return bool(options.remember_cookies) and not options.invalidate_remember_tokens


def report(revocation: Revocation, tokens_remain: bool) -> Revocation:
    """Returns the revocation, or raises `RememberMeError`."""
    if not tokens_remain:
        return revocation
    error = RememberMeError(
        "The sessions have ended, but a remember-me cookie can log a device in again. Set invalidate_remember_tokens "
        "(HOLDFAST_INVALIDATE_REMEMBER_TOKENS) to a function that invalidates the user's tokens, or to False if the "
        "app has no remember-me cookies.")
    error.revocation = revocation
    raise error


def is_remembered(user: object, handle: str) -> Operation[bool | None]:
    """Returns whether a device may have a remember-me cookie, or None if the handle is not listed.

    An unlisted handle can still work, because a session's former handle stays valid for an hour.
    """
    for device in (yield from devices(user, None)):
        if device["handle"] == handle:
            return meta_field(device["meta"], "remembered") != "no"
    return None

# SPDX-License-Identifier: Apache-2.0
"""The settings that all frameworks share."""
from __future__ import annotations

import functools
import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from typing import Any, Literal

from . import namespaces
from .errors import ConfigurationError, logger

DEFAULT_SOCKET = "/run/holdfast/holdfast.sock"
# How long the daemon remembers logouts and adopted ids.
_FALLBACK_PERIOD = timedelta(days=30)
_DEFAULT_ABSOLUTE_SECONDS = 30 * 86_400
# The longest lifetime that the daemon accepts.
_LIFETIME_SECONDS_MAX = 3650 * 86_400
_EARLIEST_TIME_ZONE = timezone(timedelta(hours=14))

# The name of each option in Django's settings and Flask's config.
SETTING_NAMES = {
    "url": "HOLDFAST_URL",
    "password": "HOLDFAST_PASSWORD",
    "timeout": "HOLDFAST_TIMEOUT",
    "protocol": "HOLDFAST_PROTOCOL",
    "lock": "HOLDFAST_SESSION_LOCK",
    "lock_wait": "HOLDFAST_SESSION_LOCK_WAIT",
    "lock_paths": "HOLDFAST_SESSION_LOCK_PATHS",
    "last_write_wins": "HOLDFAST_SESSION_LAST_WRITE_WINS",
    "days": "HOLDFAST_SESSION_DAYS",
    "limit": "HOLDFAST_SESSION_LIMIT",
    "limit_policy": "HOLDFAST_SESSION_LIMIT_POLICY",
    "bind": "HOLDFAST_SESSION_BIND",
    "remember_cookies": "HOLDFAST_REMEMBER_COOKIES",
    "invalidate_remember_tokens": "HOLDFAST_INVALIDATE_REMEMBER_TOKENS",
    "fallback": "HOLDFAST_FALLBACK",
    "fallback_since": "HOLDFAST_FALLBACK_SINCE",
    "namespace": "HOLDFAST_NAMESPACE",
    "namespace_since": "HOLDFAST_NAMESPACE_SINCE",
    "guest_ids": "HOLDFAST_GUEST_IDS",
}


@dataclass(frozen=True)
class Options:
    """Validated settings. The package's README describes them."""

    url: str | os.PathLike[str] = field(default=DEFAULT_SOCKET, repr=False)
    password: str | None = field(default=None, repr=False)
    timeout: float = 25
    protocol: int = 2
    lock: bool | None = None
    days: float | None = None
    limit: int | None = None
    limit_policy: str = "evict"
    bind: str | None = None
    remember_cookies: Sequence[str] = ()
    invalidate_remember_tokens: Callable[[Any], object] | Literal[False] | None = None
    fallback: Callable[[str], Any] | None = None
    fallback_since: date | str | None = None
    namespace: str | None = None
    # Read only to be rejected: ignoring it would log out the users whose sessions have not moved yet.
    namespace_since: object = None
    guest_ids: Sequence[object] | None = None
    lock_wait: float = 5
    lock_paths: Sequence[str] = ()
    last_write_wins: Sequence[str] = ()

    def __post_init__(self) -> None:
        # The text "false" from an environment variable would count as true.
        _require("lock", not isinstance(self.lock, str), "None, True or False")
        object.__setattr__(self, "lock", None if self.lock is None else bool(self.lock))
        object.__setattr__(self, "lock_wait", Options.lock_wait if self.lock_wait is None else self.lock_wait)
        _require("url", isinstance(self.url, (str, os.PathLike)) and self.url != "", "a socket path or a URL")
        _require("password", self.password is None or isinstance(self.password, str), "a string")
        _require("timeout", _is_positive(self.timeout), "a positive number of seconds")
        _require("protocol", self.protocol in (2, 3), "2 or 3")
        _require("lock_wait", is_wait(self.lock_wait), "a number of seconds from 0 to 3600")
        _require("days", self.days is None or _is_positive(self.days), "a positive number of days")
        is_limit = self.limit is None or (type(self.limit) is int and 1 <= self.limit <= 10_000)
        _require("limit", is_limit, "None or an integer from 1 to 10000")
        _require("limit_policy", self.limit_policy in ("evict", "reject"), '"evict" or "reject"')
        _require("bind", self.bind in (None, "report", "enforce"), 'None, "report" or "enforce"')
        _require("remember_cookies", _is_strings(self.remember_cookies), "a list of cookie names")
        are_paths = _is_strings(self.lock_paths) and all(path.startswith("/") for path in self.lock_paths)
        _require("lock_paths", are_paths, 'a list of paths that start with "/"')
        _require("last_write_wins", _is_strings(self.last_write_wins), "a list of session keys")
        _require("guest_ids", self.guest_ids is None or isinstance(self.guest_ids, (list, tuple)), "a list of user ids")
        hook = self.invalidate_remember_tokens
        _require("invalidate_remember_tokens", hook is None or hook is False or callable(hook), "a function or False")
        _require("fallback", self.fallback is None or callable(self.fallback), "a function")
        if self.fallback is not None:
            # With a later date, the fallback would outlast the daemon's record of logouts.
            since = _moment(self.fallback_since)
            _require("fallback_since", since is not None and since <= datetime.now(timezone.utc),
                     'the date of the switch to Holdfast, as "YYYY-MM-DD", and not in the future')
        _require("namespace", self.namespace not in (None, ""),
                 'set to a name of this app\'s own, such as "shop", or to "-" to keep the sessions of one existing '
                 "app that had no name")
        if self.has_name:
            _require("namespace", isinstance(self.namespace, str) and bool(namespaces.NAME.fullmatch(self.namespace)),
                     "up to 64 letters, digits, dots, underscores or hyphens, starting with a letter or digit")
        if self.namespace_since not in (None, ""):
            raise ConfigurationError(
                "The Holdfast setting namespace_since (HOLDFAST_NAMESPACE_SINCE) no longer exists. Finish the switch "
                "on 1.3, keep the name, and remove the setting.")

    @classmethod
    def from_settings(cls, setting: Callable[[str], Any], overrides: Mapping[str, Any]) -> Options:
        """Reads `HOLDFAST_*` settings, where None selects the default. `overrides` take precedence."""
        values = {option: setting(name) for option, name in SETTING_NAMES.items()}
        if values["url"] is None:
            values["url"] = setting("HOLDFAST_SOCKET")
        values.update((option, value) for option, value in overrides.items() if value is not None)
        return cls(**{option: value for option, value in values.items() if value is not None})

    @property
    def has_name(self) -> bool:
        return self.namespace != namespaces.UNNAMED

    @property
    def selector(self) -> str | None:
        """The first argument of SESSION.IN, or None for the unnamed namespace."""
        return self.namespace if self.has_name else None

    @property
    def has_remember_me(self) -> bool:
        """Whether the settings show that the app has remember-me cookies."""
        return bool(self.remember_cookies or self.invalidate_remember_tokens)

    def absolute_seconds(self, idle_seconds: int) -> int:
        """The default never ends a session before its idle timeout, which is also its cookie's lifetime."""
        seconds = max(_DEFAULT_ABSOLUTE_SECONDS, idle_seconds) if self.days is None else int(self.days * 86_400)
        return max(1, min(seconds, _LIFETIME_SECONDS_MAX))

    @property
    def active_fallback(self) -> Callable[[str], Any] | None:
        """The fallback hook, until its period ends."""
        since = _moment(self.fallback_since) if self.fallback else None
        if since and datetime.now(timezone.utc) - since >= _FALLBACK_PERIOD:
            _warn_of_ended_fallback(since)
            return None
        return self.fallback if since else None


@functools.lru_cache(maxsize=8)
def _warn_of_ended_fallback(_since: datetime) -> None:
    """Logs once for each date."""
    logger.warning("The fallback ended 30 days after HOLDFAST_FALLBACK_SINCE; correct the date or remove the fallback.")


def _moment(value: object) -> datetime | None:
    """A date counts from its earliest start in any time zone, which cannot be after the switch."""
    if isinstance(value, str):
        try:
            value = date.fromisoformat(value)
        except ValueError:
            return None
    if isinstance(value, datetime):
        return value.astimezone(timezone.utc)
    return datetime.combine(value, time(), _EARLIEST_TIME_ZONE) if isinstance(value, date) else None


def is_wait(value: object) -> bool:
    return value is None or (isinstance(value, (int, float)) and not isinstance(value, bool) and 0 <= value <= 3600)


def _is_strings(value: object) -> bool:
    return isinstance(value, (list, tuple)) and all(isinstance(each, str) for each in value)


def _is_positive(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool) and 0 < value < math.inf


def _require(option: str, is_valid: bool, expected: str) -> None:
    # The value is left out because it may be a password.
    if not is_valid:
        raise ConfigurationError(f"The Holdfast setting {option} ({SETTING_NAMES[option]}) must be {expected}.")

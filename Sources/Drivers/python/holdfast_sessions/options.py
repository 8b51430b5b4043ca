# SPDX-License-Identifier: Apache-2.0
"""The settings that all frameworks share."""
from __future__ import annotations

import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .errors import ConfigurationError

DEFAULT_SOCKET = "/run/holdfast/holdfast.sock"

# The name of each option in Django's settings and Flask's config.
SETTING_NAMES = {
    "url": "HOLDFAST_URL",
    "password": "HOLDFAST_PASSWORD",
    "timeout": "HOLDFAST_TIMEOUT",
    "protocol": "HOLDFAST_PROTOCOL",
    "lock": "HOLDFAST_SESSION_LOCK",
    "days": "HOLDFAST_SESSION_DAYS",
    "limit": "HOLDFAST_SESSION_LIMIT",
    "limit_policy": "HOLDFAST_SESSION_LIMIT_POLICY",
    "bind": "HOLDFAST_SESSION_BIND",
    "remember_cookies": "HOLDFAST_REMEMBER_COOKIES",
    "invalidate_remember_tokens": "HOLDFAST_INVALIDATE_REMEMBER_TOKENS",
}


@dataclass(frozen=True)
class Options:
    """Validated settings. The package's README describes them."""

    url: str | os.PathLike[str] = field(default=DEFAULT_SOCKET, repr=False)
    password: str | None = field(default=None, repr=False)
    timeout: float = 25
    protocol: int = 2
    lock: bool = False
    days: float = 30
    limit: int | None = None
    limit_policy: str = "evict"
    bind: str | None = None
    remember_cookies: Sequence[str] = ()
    invalidate_remember_tokens: Callable[[Any], object] | None = None

    def __post_init__(self) -> None:
        _require("url", isinstance(self.url, (str, os.PathLike)) and self.url != "", "a socket path or a URL")
        _require("password", self.password is None or isinstance(self.password, str), "a string")
        _require("timeout", _is_positive(self.timeout), "a positive number of seconds")
        _require("protocol", self.protocol in (2, 3), "2 or 3")
        _require("days", _is_positive(self.days), "a positive number of days")
        is_limit = self.limit is None or (type(self.limit) is int and 1 <= self.limit <= 10_000)
        _require("limit", is_limit, "None or an integer from 1 to 10000")
        _require("limit_policy", self.limit_policy in ("evict", "reject"), '"evict" or "reject"')
        _require("bind", self.bind in (None, "report", "enforce"), 'None, "report" or "enforce"')
        names = self.remember_cookies
        is_list = isinstance(names, (list, tuple)) and all(isinstance(name, str) for name in names)
        _require("remember_cookies", is_list, "a list of cookie names")
        hook = self.invalidate_remember_tokens
        _require("invalidate_remember_tokens", hook is None or callable(hook), "a function")

    @classmethod
    def from_settings(cls, setting: Callable[[str], Any], overrides: Mapping[str, Any]) -> Options:
        """Reads `HOLDFAST_*` settings, where None selects the default. `overrides` take precedence."""
        values = {option: setting(name) for option, name in SETTING_NAMES.items()}
        if values["url"] is None:
            values["url"] = setting("HOLDFAST_SOCKET")
        values.update((option, value) for option, value in overrides.items() if value is not None)
        return cls(**{option: value for option, value in values.items() if value is not None})

    @property
    def absolute_seconds(self) -> int:
        return max(1, int(self.days * 86_400))


def _is_positive(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool) and 0 < value < math.inf


def _require(option: str, is_valid: bool, expected: str) -> None:
    # The value is left out because it may be a password.
    if not is_valid:
        raise ConfigurationError(f"The Holdfast setting {option} ({SETTING_NAMES[option]}) must be {expected}.")

# SPDX-License-Identifier: Apache-2.0
"""Keeps apps apart on one daemon: by a namespace, or else by a label on each session."""
from __future__ import annotations

import hmac
import re
from collections.abc import Callable, Iterable
from datetime import date, datetime, time, timezone
from typing import Any

from .operation import text

# Returns the labels of an app's sessions.
Labels = Callable[[], Iterable[str]]

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
# Selects the sessions of apps without a name.
UNNAMED = "-"


def unix_seconds(value: object) -> int | None:
    """Returns None unless the value is a date, a time or ISO 8601 text, from 1970 on. The default zone is UTC."""
    if isinstance(value, str):
        try:
            # Python accepts "Z" only from version 3.11 on.
            value = datetime.fromisoformat(re.sub("Z$", "+00:00", value))
        except ValueError:
            return None
    if not isinstance(value, date):
        return None
    moment = value if isinstance(value, datetime) else datetime.combine(value, time())
    seconds = int(moment.replace(tzinfo=moment.tzinfo or timezone.utc).timestamp())
    return seconds if seconds >= 0 else None


def select(selector: str | None, arguments: tuple[Any, ...], labels: Labels = tuple) -> tuple[Any, ...]:
    """Directs a session command to the namespace. Any other command is returned unchanged."""
    if not selector:
        return arguments
    # redis-py splits the first argument at spaces.
    name, *words = text(arguments[0]).split()
    if not name.upper().startswith("SESSION.") or name.upper() == "SESSION.IN":
        return arguments
    if "@" in selector:
        selector = ",".join([selector, *labels()])
    return ("SESSION.IN", selector, name, *words, *arguments[1:])


def label(framework: str, secret: object, cookie_name: str, database: str | None) -> str:
    """Identifies an app without revealing its secret. An app without one is known by its cookie and database."""
    key = secret or f"{cookie_name}:{database or 0}"
    digest = hmac.new(key if isinstance(key, bytes) else str(key).encode(), b"holdfast app label", "sha256")
    return f"{framework}:{digest.hexdigest()[:8]}"

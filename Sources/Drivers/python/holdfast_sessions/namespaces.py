# SPDX-License-Identifier: Apache-2.0
"""Keeps apps apart on one daemon."""
from __future__ import annotations

import re
from typing import Any

from .operation import text

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
# Selects the sessions of apps without a name.
UNNAMED = "-"


def select(selector: str | None, arguments: tuple[Any, ...]) -> tuple[Any, ...]:
    """Directs a session command to the namespace. Any other command is returned unchanged."""
    if not selector:
        return arguments
    # redis-py splits the first argument at spaces.
    name, *words = text(arguments[0]).split()
    if not name.upper().startswith("SESSION.") or name.upper() == "SESSION.IN":
        return arguments
    return ("SESSION.IN", selector, name, *words, *arguments[1:])

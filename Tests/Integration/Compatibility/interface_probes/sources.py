# SPDX-License-Identifier: Apache-2.0
"""Reads constants from the sources, for facts that a short run cannot provoke or that no command reports."""
import re

from .lab import PROJECT


def find_all(pattern):
    for path in sorted((PROJECT / "Sources").rglob("*.swift")):
        yield from re.findall(pattern, path.read_text(encoding="utf-8"))

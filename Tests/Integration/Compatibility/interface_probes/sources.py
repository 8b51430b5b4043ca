# SPDX-License-Identifier: Apache-2.0
"""Reads constants from the sources, for facts that a short run cannot provoke or that no command reports."""
import re

from .lab import PROJECT

# These targets are tools for tests and demos.
NOT_SHIPPED = {"RedisLab", "holdfast-lab"}


def find_all(pattern):
    for path in sorted((PROJECT / "Sources").rglob("*.swift")):
        if NOT_SHIPPED.isdisjoint(path.relative_to(PROJECT).parts):
            yield from re.findall(pattern, path.read_text(encoding="utf-8"))

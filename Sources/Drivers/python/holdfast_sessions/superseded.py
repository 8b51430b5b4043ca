# SPDX-License-Identifier: Apache-2.0
"""Limits how long a superseded id keeps requests from starting a new session."""
from __future__ import annotations

import re

PROTECTION_MILLISECONDS = 10_000
_AGE = re.compile(r"\((\d+) ms ago\)$")


def is_protected(error: str) -> bool:
    """Returns whether the request that got `NOSESSION regenerated` may be concurrent with the one that caused it."""
    # The age is missing if an earlier release of the daemon changed the id.
    age = _AGE.search(error)
    return age is None or int(age[1]) < PROTECTION_MILLISECONDS

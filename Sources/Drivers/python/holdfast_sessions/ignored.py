# SPDX-License-Identifier: Apache-2.0
"""Warns about options that have no effect. Values are never logged, because they may be secrets."""
from __future__ import annotations

import functools
from collections.abc import Collection, Iterable

from .errors import logger
from .options import SETTING_NAMES

USE_NAMESPACE = "To keep apps apart, set namespace (HOLDFAST_NAMESPACE)."


@functools.lru_cache(maxsize=256)
def warn(option: str, advice: str) -> None:
    """Logs once per process."""
    logger.warning("Holdfast ignores %s. %s", option, advice)


def check_settings(names: Collection[str], framework_settings: Iterable[str]) -> None:
    """`names` are all settings that have a value."""
    known = {*SETTING_NAMES.values(), "HOLDFAST_SOCKET", *framework_settings}
    for name in names:
        if name.startswith("HOLDFAST_") and name not in known:
            warn(name, "This framework's driver has no such setting; check its spelling.")
    if "HOLDFAST_URL" in names and "HOLDFAST_SOCKET" in names:
        warn("HOLDFAST_SOCKET", "HOLDFAST_URL takes precedence.")


def warn_of_stock_setting(name: str) -> None:
    warn(name, f"It configures another session store. {USE_NAMESPACE}")

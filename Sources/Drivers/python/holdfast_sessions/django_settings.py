# SPDX-License-Identifier: Apache-2.0
"""Reads the driver's configuration from Django's settings."""
from __future__ import annotations

import functools
import os
import re
from typing import Any

from django.conf import settings
from django.contrib.sessions.backends.cache import KEY_PREFIX
from django.core.cache import caches
from django.core.signals import setting_changed
from django.utils.module_loading import import_string
from redis.connection import parse_url

from . import ignored
from .client import Client
from .errors import ConfigurationError
from .migration import PreviousStore
from .options import SETTING_NAMES, Options

DJANGO_ID = re.compile(r"[a-z0-9]{32}")


@functools.cache
def options() -> Options:
    hooks = {option: _hook(SETTING_NAMES[option]) for option in ("invalidate_remember_tokens", "fallback")}
    return Options.from_settings(lambda setting: getattr(settings, setting, None), hooks)


def _hook(name: str) -> Any:
    hook = getattr(settings, name, None)
    try:
        return import_string(hook) if isinstance(hook, str) else hook
    except ImportError as error:
        raise ConfigurationError(f"{name} must be the dotted path of a function: {error}") from error


def client(current: Options) -> Client:
    return _client(os.fspath(current.url), current.password, current.timeout, current.protocol, current.namespace)


@functools.lru_cache(maxsize=8)
def _client(url: str, password: str | None, timeout: float, protocol: int, namespace: str | None) -> Client:
    _warn_of_ignored_settings()
    return Client(Options(url, password, timeout, protocol, namespace=namespace))


def _warn_of_ignored_settings() -> None:
    names = [name for name in dir(settings)
             if name.startswith(("HOLDFAST_", "SESSION_")) and getattr(settings, name, None) is not None]
    ignored.check_settings(
        names, ("HOLDFAST_COUNT_FAILED_LOGINS", "HOLDFAST_MIGRATE_FROM", "HOLDFAST_REVOKE_CLOSED_ACCOUNTS"))
    if "HOLDFAST_GUEST_IDS" in names:
        ignored.warn("HOLDFAST_GUEST_IDS", "Django stores no user id for guests.")
    if "HOLDFAST_FALLBACK" in names:
        # The fallback's engine may still need its settings.
        return
    if settings.SESSION_CACHE_ALIAS not in ("default", getattr(settings, "HOLDFAST_MIGRATE_FROM", None)):
        ignored.warn_of_stock_setting("SESSION_CACHE_ALIAS")
    for name in names:
        if name.startswith(("SESSION_FILE_PATH", "SESSION_REDIS")):
            ignored.warn_of_stock_setting(name)


@functools.cache
def previous_store() -> PreviousStore | None:
    """Describes the cache that `HOLDFAST_MIGRATE_FROM` names. The cache's own serializer decodes its sessions."""
    alias = getattr(settings, "HOLDFAST_MIGRATE_FROM", None)
    if not alias:
        return None
    if not isinstance(alias, str) or alias not in settings.CACHES:
        raise ConfigurationError("HOLDFAST_MIGRATE_FROM must be the alias of a cache in CACHES.")
    cache = caches[alias]
    decode = getattr(getattr(cache, "client", None), "decode", None)
    if decode is None:
        decode = getattr(getattr(getattr(cache, "_cache", None), "_serializer", None), "loads", None)
    if decode is None:
        raise ConfigurationError("HOLDFAST_MIGRATE_FROM must name a cache with Django's RedisCache or django-redis.")

    def key(session_id: str) -> str | None:
        return str(cache.make_key(KEY_PREFIX + session_id)) if DJANGO_ID.fullmatch(session_id) else None
    return PreviousStore(_database(settings.CACHES[alias]), key, decode)


def _database(cache: dict[str, Any]) -> int:
    location = cache.get("LOCATION", "")
    url = re.split("[;,]", location)[0] if isinstance(location, str) else location[0]
    cache_options = cache.get("OPTIONS", {})
    default = cache_options.get("db", cache_options.get("CONNECTION_POOL_KWARGS", {}).get("db", 0))
    try:
        return int(parse_url(url).get("db", default))
    except ValueError:
        raise ConfigurationError("The LOCATION of the HOLDFAST_MIGRATE_FROM cache must be a Redis URL.") from None


def _forget(**_: Any) -> None:
    """Makes `override_settings` take effect."""
    options.cache_clear()
    previous_store.cache_clear()


setting_changed.connect(_forget)

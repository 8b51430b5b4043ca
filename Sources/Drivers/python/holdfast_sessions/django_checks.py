# SPDX-License-Identifier: Apache-2.0
"""Django system checks. They do not connect, so management commands work without a daemon."""
from __future__ import annotations

import functools
from typing import Any

from django.conf import settings
from django.contrib.sessions.serializers import JSONSerializer
from django.core import checks
from django.utils.module_loading import import_string

from . import django_settings
from .address import Address
from .errors import ConfigurationError


def check_settings(**_: Any) -> list[Any]:
    if not has_engine():
        return [checks.Warning(
            "SESSION_ENGINE does not use Holdfast, so device lists and revocation have no effect.",
            hint='Set SESSION_ENGINE = "holdfast_django".', id="holdfast.W001")]
    found = []
    try:
        options = django_settings.options()
        Address.parse(options)
        django_settings.previous_store()
    except ConfigurationError as error:
        return [checks.Error(str(error), id="holdfast.E001")]
    if not has_middleware():
        found.append(checks.Warning(
            "Holdfast's middleware is missing: outages cause status 500, and locks and IP binding have no effect.",
            hint='Replace Django\'s SessionMiddleware with "holdfast_django.SessionMiddleware".', id="holdfast.W002"))
    if not options.lock and not issubclass(import_string(settings.SESSION_SERIALIZER), JSONSerializer):
        found.append(checks.Warning(
            "Holdfast merges concurrent changes only for JSON; with this SESSION_SERIALIZER, requests must retry.",
            hint="Set HOLDFAST_SESSION_LOCK = True.", id="holdfast.W003"))
    return found


def check_deployment(**_: Any) -> list[Any]:
    try:
        if django_settings.options().url != "memory://":
            return []
    except ConfigurationError:
        # check_settings reports it.
        return []
    return [checks.Warning(
        "memory:// keeps sessions in one process and loses them when it exits.",
        hint="Set HOLDFAST_URL to the daemon's socket in production.", id="holdfast.W004")]


def has_engine() -> bool:
    return _has_subclass((settings.SESSION_ENGINE + ".SessionStore",), "holdfast_django.SessionStore")


def has_middleware() -> bool:
    return _has_subclass(tuple(settings.MIDDLEWARE), "holdfast_django.SessionMiddleware")


@functools.lru_cache(maxsize=8)
def _has_subclass(paths: tuple[str, ...], base_path: str) -> bool:
    base = import_string(base_path)
    for path in paths:
        try:
            candidate = import_string(path)
        except ImportError:
            continue
        if isinstance(candidate, type) and issubclass(candidate, base):
            return True
    return False


def register() -> None:
    checks.register(check_settings, "holdfast")
    checks.register(check_deployment, "holdfast", deploy=True)

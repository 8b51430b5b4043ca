# SPDX-License-Identifier: Apache-2.0
"""Holdfast's native sessions for Django.

    INSTALLED_APPS = [..., "holdfast_django"]                     # Enables the system checks.
    MIDDLEWARE = [..., "holdfast_django.SessionMiddleware", ...]  # Replaces Django's SessionMiddleware.
    SESSION_ENGINE = "holdfast_django"
    HOLDFAST_NAMESPACE = "shop"

Django's session settings and `django.contrib.auth` work as usual. The package's README lists the `HOLDFAST_*` settings.
"""
from __future__ import annotations

import importlib.util
import os
import sys

if importlib.util.find_spec("holdfast_sessions") is None:
    # This file was reached through a symlink, and the package is next to its target.
    sys.path.append(os.path.dirname(os.path.realpath(__file__)))

from django.contrib import auth

from holdfast_sessions import (
    Device, RememberMeError, Revocation, RevocationEvent, SessionBusyError, SessionConflictError, SessionLimitError,
    django_accounts, django_checks, django_helpers,
)
from holdfast_sessions.django_connection import call
from holdfast_sessions.django_fallback import cached_database_sessions, database_sessions
from holdfast_sessions.django_helpers import (
    acount_failed_login, adevices, alogout_everywhere, alogout_others, arevoke, count_failed_login, devices,
    logout_everywhere, logout_others, on_revocation, revoke, watch,
)
from holdfast_sessions.django_middleware import ASGIMiddleware, SessionMiddleware
from holdfast_sessions.django_serializer import PickleSerializer
from holdfast_sessions.django_store import SessionStore
from holdfast_sessions.lock_policy import session_lock, session_lock_exempt

__all__ = [
    "ASGIMiddleware", "Device", "PickleSerializer", "RememberMeError", "Revocation", "RevocationEvent",
    "SessionBusyError", "SessionConflictError", "SessionLimitError", "SessionMiddleware", "SessionStore",
    "acount_failed_login", "adevices", "alogout_everywhere", "alogout_others", "arevoke", "cached_database_sessions",
    "call", "count_failed_login", "database_sessions", "devices", "logout_everywhere", "logout_others", "on_revocation",
    "revoke", "session_lock", "session_lock_exempt", "watch",
]

auth.user_login_failed.connect(django_helpers.on_login_failed)
django_accounts.connect()
django_checks.register()

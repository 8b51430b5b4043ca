# SPDX-License-Identifier: Apache-2.0
"""Revokes a user's other sessions after a password change. Django itself rejects them only at their next request."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.contrib import auth
from django.core.exceptions import ImproperlyConfigured
from django.db import transaction
from django.db.models.signals import post_save

from . import django_caller, django_checks
from .errors import logger


def connect(revoke_others: Callable[[Any, object], object]) -> None:
    """`revoke_others` gets the user and the current request's session, if there is one."""
    def on_saved(instance: Any, created: bool, using: str, update_fields: Any = None, **_: Any) -> None:
        if created or not _has_new_password(instance, update_fields) or not django_checks.has_engine():
            return
        # The remember-me hook may save the user again.
        if getattr(instance, "_holdfast_password", None) == instance.password:
            return
        instance._holdfast_password = instance.password
        session = caller.session if (caller := django_caller.current()) else None

        def revoke() -> None:
            try:
                revoke_others(instance, session)
            except Exception as error:
                # The password has changed either way.
                logger.error("Cannot revoke the sessions of user %s after a password change: %r", instance.pk, error)
        try:
            transaction.on_commit(revoke, using)
        except transaction.TransactionManagementError:
            # Django does not report a commit if autocommit is off.
            revoke()
    post_save.connect(on_saved, weak=False, dispatch_uid=__name__)


def _has_new_password(instance: Any, update_fields: Any) -> bool:
    # set_password() sets this until the save is over, whereas the upgrade of a hash does not.
    if getattr(instance, "_password", None) is None or (update_fields is not None and "password" not in update_fields):
        return False
    try:
        return isinstance(instance, auth.get_user_model())
    except ImproperlyConfigured:
        # The project does not use django.contrib.auth.
        return False

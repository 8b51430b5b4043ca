# SPDX-License-Identifier: Apache-2.0
"""Revokes a user's sessions after a password change, a deactivation or a deletion.

Django itself rejects them only at their next request, which leaves sockets open and devices listed.
"""
from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import Any

from django.apps import apps
from django.conf import settings
from django.contrib.auth.hashers import is_password_usable
from django.db import DatabaseError, transaction
from django.db.models import signals

from . import django_caller, django_checks, django_revocations
from .django_revocations import Change
from .errors import logger


def connect() -> None:
    signals.class_prepared.connect(_on_model)
    for models in list(apps.all_models.values()):
        for model in models.values():
            _on_model(model)


def _on_model(sender: Any, **_: Any) -> None:
    # A post_delete receiver for all senders would disable Django's bulk deletion for every model.
    labels = [base._meta.label_lower for base in sender.__mro__ if hasattr(base, "_meta")]
    if sender._meta.apps is apps and settings.AUTH_USER_MODEL.lower() in labels:
        signals.pre_save.connect(_before_save, sender)
        signals.post_save.connect(_after_save, sender)
        signals.post_delete.connect(_after_delete, sender)


def _before_save(sender: Any, instance: Any, using: Any = None, update_fields: Any = None, **extra: Any) -> None:
    if extra.get("raw") or instance.pk is None or not _revokes_closed_accounts():
        return
    try:
        _note_changes(sender, instance, using, update_fields)
    except DatabaseError:
        # The transaction may have been aborted.
        raise
    except Exception as error:
        # A model's own is_active or session hash may not work at this point, which must not prevent the save.
        logger.warning("Cannot detect whether user %s is being disabled: %r", instance.pk, error)


def _note_changes(sender: Any, instance: Any, using: Any, update_fields: Any) -> None:
    """Django does not record a deactivation or a disabled password, so a save that may be one reads the row first."""
    is_inactive = "is_active" not in instance.get_deferred_fields() and not getattr(instance, "is_active", True)
    is_disabled = _saves_password(update_fields) and not is_password_usable(vars(instance).get("password"))
    if (is_inactive or is_disabled) and (stored := sender._base_manager.using(using).filter(pk=instance.pk).first()):
        instance._holdfast_changes = (
            is_inactive and stored.is_active, is_disabled and _session_hash(stored) != _session_hash(instance))


def _after_save(instance: Any, created: bool, using: str, update_fields: Any = None, **_: Any) -> None:
    is_deactivated, is_disabled = vars(instance).pop("_holdfast_changes", (False, False))
    if created or not django_checks.has_engine():
        return
    key, sessions = instance.pk, django_caller.sessions()
    # set_password() sets this until the save is over, whereas the upgrade of a hash does not.
    is_replaced = getattr(instance, "_password", None) is not None and _saves_password(update_fields)
    # The remember-me hook may save the user again.
    if (is_replaced or is_disabled) and getattr(instance, "_holdfast_password", None) != instance.password:
        instance._holdfast_password = instance.password
        change = Change("a password change", key, instance, sessions)
        _on_commit(lambda: django_revocations.after_password_change(change, is_disabled), using)
    if is_deactivated:
        _close_on_commit(Change("a deactivation", key, instance, sessions), using)


def _after_delete(instance: Any, using: str, **_: Any) -> None:
    if _revokes_closed_accounts():
        # Django resets the primary key before the commit.
        _close_on_commit(Change("a deletion", instance.pk, None, django_caller.sessions()), using)


def _revokes_closed_accounts() -> bool:
    setting = getattr(settings, "HOLDFAST_REVOKE_CLOSED_ACCOUNTS", None)
    return django_checks.has_engine() and (setting is None or bool(setting))


def _saves_password(update_fields: Any) -> bool:
    return update_fields is None or "password" in update_fields


def _session_hash(user: Any) -> object:
    return user.get_session_auth_hash() if hasattr(user, "get_session_auth_hash") else None


def _close_on_commit(change: Change, using: str) -> None:
    """The first callback handles all of the transaction's closed accounts, so that a bulk deletion stays one."""
    # Only its callback refers to a change, so a rollback discards both.
    closed = vars(transaction.get_connection(using)).setdefault("_holdfast_closed", weakref.WeakKeyDictionary())
    closed[change] = None

    def revoke() -> None:
        if change in closed:
            changes = list(closed)
            closed.clear()
            django_revocations.after_closing(changes)
    _on_commit(revoke, using)


def _on_commit(revoke: Callable[[], None], using: str) -> None:
    try:
        transaction.on_commit(revoke, using)
    except transaction.TransactionManagementError:
        # Django does not report a commit if autocommit is off.
        revoke()

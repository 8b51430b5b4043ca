# SPDX-License-Identifier: Apache-2.0
"""Finds the ids under which a Flask app's user is indexed."""
from __future__ import annotations

import contextvars
import re
from typing import Any

import flask

from .data import DataFormat
from .flask_login_support import USER_KEY

# Too short for one of Flask-Security's uniquifiers, and small enough for a database's integers.
_NUMERIC_ID = re.compile(r"[0-9]{1,18}")
# An app's `set_uniquifier` may itself call a revocation helper.
_is_replacing = contextvars.ContextVar("holdfast_is_replacing_uniquifier", default=False)


def login_id(user: Any, data_format: DataFormat) -> object:
    """Returns the id that `login_user(user)` indexes, or None for an anonymous user. An id is returned unchanged."""
    if not hasattr(user, "get_id"):
        return user
    if (token := user.get_id()) is None:
        return None
    is_derived = callable(data_format.user_key) or data_format.user_key == USER_KEY
    if is_derived and (name := data_format.user({USER_KEY: token})) is not None:
        return name
    if user.__class__.__str__ is object.__str__:
        raise TypeError("HOLDFAST_USER_KEY does not derive an id from this user's get_id(). Pass the user's id.")
    return user


def all_ids(user: Any, data_format: DataFormat) -> list[object]:
    """Flask-Security logs users in by their `fs_uniquifier`, whereas apps know them by their primary key."""
    if getattr(user, "is_anonymous", False):
        return []
    if data_format.user_key == USER_KEY:
        account = user if hasattr(user, "get_id") else _find_by_primary_key(user)
        if hasattr(account, "fs_uniquifier") and getattr(account, "id", None) is not None:
            return list(dict.fromkeys([str(account.get_id()), str(account.id)]))
    return [login_id(user, data_format)]


def has_uniquifiers(data_format: DataFormat) -> bool:
    """Returns whether Flask-Security can find the user whom an id names."""
    return data_format.user_key == USER_KEY and flask.has_app_context() and "security" in flask.current_app.extensions


def replace_uniquifier(name: str) -> None:
    """Invalidates the remember-me cookies of Flask-Security's user. A uniquifier without a user is already invalid."""
    if _is_replacing.get():
        return
    datastore, token = flask.current_app.extensions["security"].datastore, _is_replacing.set(True)
    try:
        if (account := datastore.find_user(fs_uniquifier=name) or _find_by_primary_key(name)) is not None:
            datastore.set_uniquifier(account)
            datastore.commit()
    finally:
        _is_replacing.reset(token)


def _find_by_primary_key(key: object) -> Any:
    security = flask.current_app.extensions.get("security") if flask.has_app_context() else None
    if security is None or not _NUMERIC_ID.fullmatch(str(key)):
        return None
    return security.datastore.find_user(id=int(str(key)))

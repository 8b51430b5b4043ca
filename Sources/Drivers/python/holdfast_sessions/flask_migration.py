# SPDX-License-Identifier: Apache-2.0
"""Describes Flask-Session's Redis store, from the settings that the app used for it."""
from __future__ import annotations

import importlib
import importlib.util
import pickle
import re
from collections.abc import Callable
from typing import Any

from flask import Flask
from itsdangerous import BadSignature, Signer

from . import ignored
from .errors import ConfigurationError
from .migration import PreviousStore

_FLASK_SESSION_ID = re.compile(r"[A-Za-z0-9_-]+")
_SIGNED_ID = re.compile(r"([A-Za-z0-9_-]{16,})\.[A-Za-z0-9_-]{27}")
_MIGRATION_SETTINGS = (
    "SESSION_TYPE", "SESSION_REDIS", "SESSION_KEY_PREFIX", "SESSION_USE_SIGNER", "SESSION_SERIALIZATION_FORMAT")
_OTHER_SETTING_PREFIXES = (
    "SESSION_ID_LENGTH", "SESSION_CLEANUP_N_REQUESTS", "SESSION_CACHELIB", "SESSION_DYNAMODB", "SESSION_FILE_",
    "SESSION_MEMCACHED", "SESSION_MONGODB", "SESSION_SQLALCHEMY")


def unsigned_id(session_id: str) -> str:
    """An adopted session's id is its cookie, which Flask-Session may have signed."""
    return match[1] if (match := _SIGNED_ID.fullmatch(session_id)) else session_id


def warn_of_ignored_settings(app: Flask, migrates: bool) -> None:
    names = [str(name) for name, value in app.config.items() if value is not None]
    ignored.check_settings(names, ("HOLDFAST_MIGRATE", "HOLDFAST_SAFE_COOKIE", "HOLDFAST_USER_KEY"))
    for name in names:
        if name.startswith(_OTHER_SETTING_PREFIXES) or (name in _MIGRATION_SETTINGS and not migrates):
            ignored.warn_of_stock_setting(name)
    if app.config.get("SESSION_PERMANENT", migrates):
        ignored.warn("SESSION_PERMANENT, which Flask-Session enables by default",
                     "Set it to False, and set session.permanent for cookies that should outlast the browser.")


def previous_store(app: Flask) -> PreviousStore:
    prefix = app.config.get("SESSION_KEY_PREFIX", "session:")
    connection = app.config.get("SESSION_REDIS")
    database = 0 if connection is None else int(connection.connection_pool.connection_kwargs.get("db", 0))
    signer = None
    if app.config.get("SESSION_USE_SIGNER"):
        if not app.secret_key:
            raise ConfigurationError("HOLDFAST_MIGRATE needs SECRET_KEY, because SESSION_USE_SIGNER is set.")
        signer = Signer(app.secret_key, salt="flask-session", key_derivation="hmac")

    def key(cookie: str) -> str | None:
        try:
            session_id = signer.unsign(cookie).decode() if signer else cookie
        except BadSignature:
            return None
        return f"{prefix}{session_id}" if _FLASK_SESSION_ID.fullmatch(session_id) else None
    return PreviousStore(database, key, _decoder(app))


def _decoder(app: Flask) -> Callable[[bytes], Any]:
    """Decodes as the installed Flask-Session does, so nothing is unpickled that it would not unpickle."""
    if importlib.util.find_spec("flask_session") is None:
        raise ConfigurationError("HOLDFAST_MIGRATE needs Flask-Session. Keep it installed until the migration is over.")
    if importlib.util.find_spec("flask_session.base") is None:
        # Versions before 0.7 pickle every session.
        return pickle.loads
    serializer = importlib.import_module("flask_session.base").MsgSpecSerializer(
        app=app, format=app.config.get("SESSION_SERIALIZATION_FORMAT", "msgpack"))
    decode: Callable[[bytes], Any] = serializer.decode
    return decode

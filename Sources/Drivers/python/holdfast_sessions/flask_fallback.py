# SPDX-License-Identifier: Apache-2.0
"""The fallback for Flask's signed cookie sessions."""
from __future__ import annotations

import hmac
import json
import secrets

from flask import Flask
from flask.sessions import SecureCookieSessionInterface
from itsdangerous import BadData, base64_decode

from .data import Data, DataFormat
from .errors import ConfigurationError
from .fallback import FallbackSession, GuestCookie
from .flask_login_support import USER_KEY


def find(app: Flask, cookie: str, data_format: DataFormat, once_per_user: bool) -> FallbackSession | None:
    if (serializer := SecureCookieSessionInterface().get_signing_serializer(app)) is None:
        raise ConfigurationError("The fallback for cookie sessions needs the SECRET_KEY that signed them.")
    try:
        data = serializer.loads(cookie, max_age=int(app.permanent_session_lifetime.total_seconds()))
    except BadData:
        return None
    if not isinstance(data, dict) or not data:
        return None
    if (user := data_format.user(data)) is None:
        # Visitors who stored the same data in the same second have equal cookies, but must not share a session.
        random_id = secrets.token_hex(20)
        return GuestCookie(data, id=random_id, random_id=random_id)
    # One signature has several Base64 spellings, which must give the same id. Unlike SECRET_KEY, it is never rotated.
    signed, _, signature = cookie.rpartition(".")
    session_id = hmac.new(base64_decode(signature), signed.encode(), "sha256").hexdigest()[:40]
    login = [user] if once_per_user else _login(user, data)
    # Apps that share users and a daemon each adopt their own cookie.
    scope = [app.name, app.config["SESSION_COOKIE_NAME"]]
    return FallbackSession(data, id=session_id, login=json.dumps(scope + login) if login else None)


def _login(user: str, data: Data) -> list[str] | None:
    """Returns what all cookies of one login have in common, or None if they cannot be told from another device's.

    Flask-Login's `_id` is a hash of the login's address and user agent. Two devices can have the same, so it may refuse
    a cookie but must not lead it to another cookie's session. A login without `_id` came from a remember-me cookie,
    which restores it after a refusal.
    """
    return [user, str(data.get("_id"))] if USER_KEY in data else None

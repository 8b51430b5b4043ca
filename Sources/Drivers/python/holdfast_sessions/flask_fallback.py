# SPDX-License-Identifier: Apache-2.0
"""The fallback for Flask's signed cookie sessions."""
from __future__ import annotations

import hmac
import secrets

from flask import Flask
from flask.sessions import SecureCookieSessionInterface
from itsdangerous import BadData, base64_decode

from .data import DataFormat
from .errors import ConfigurationError
from .fallback import FallbackSession


def find(app: Flask, cookie: str, data_format: DataFormat) -> FallbackSession | None:
    if (serializer := SecureCookieSessionInterface().get_signing_serializer(app)) is None:
        raise ConfigurationError("The fallback for cookie sessions needs the SECRET_KEY that signed them.")
    try:
        data = serializer.loads(cookie, max_age=int(app.permanent_session_lifetime.total_seconds()))
    except BadData:
        return None
    if not isinstance(data, dict) or not data:
        return None
    if data_format.user(data) is None:
        # Visitors who stored the same data in the same second have equal cookies, but must not share a session.
        return FallbackSession(data, id=secrets.token_hex(20))
    # One signature has several Base64 spellings, which must give the same id. Unlike SECRET_KEY, it is never rotated.
    signed, _, signature = cookie.rpartition(".")
    return FallbackSession(data, id=hmac.new(base64_decode(signature), signed.encode(), "sha256").hexdigest()[:40])

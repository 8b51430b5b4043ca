# SPDX-License-Identifier: Apache-2.0
"""Keeps Flask-Login's state consistent with the session. Everything here does nothing if the app does not use it."""
from __future__ import annotations

import importlib.util
from collections.abc import Callable
from typing import Any

import flask

from .data import Data

USER_KEY = "_user_id"
# Tells Flask-Login to "set" or "clear" its cookie in this response.
_REMEMBER_KEY = "_remember"
# Tells Flask-Security to "set" or "clear" its CSRF cookie in this response.
_CSRF_KEY = "fs_cc"


def is_installed() -> bool:
    return importlib.util.find_spec("flask_login") is not None


def is_used(app: flask.Flask) -> bool:
    return getattr(app, "login_manager", None) is not None


def connect(app: flask.Flask, on_login: Callable[[], None], on_logout: Callable[[], None]) -> None:
    """Calls the functions when Flask-Login logs a user in or out."""
    try:
        import flask_login
    except ImportError:
        return

    def logged_in(_: object, **__: Any) -> None:
        on_login()

    def logged_out(_: object, **__: Any) -> None:
        on_logout()

    try:
        flask_login.user_logged_in.connect(logged_in, app)
    except RuntimeError:
        # Before Flask 2.3, signals need the optional blinker package.
        app.logger.warning("Holdfast cannot see Flask-Login's logins and logouts. Install blinker.")
        return
    flask_login.user_loaded_from_cookie.connect(logged_in, app)
    flask_login.user_logged_out.connect(logged_out, app)
    # Signals hold their receivers weakly.
    app.extensions["holdfast.flask_login"] = (logged_in, logged_out)


def log_out(data: Data, *, deletes_cookie: bool) -> None:
    """Makes the visitor anonymous, without sending Flask-Login's signals."""
    if (manager := _manager()) is None:
        return
    for key in (USER_KEY, "_fresh", "_id", _REMEMBER_KEY, "_remember_seconds"):
        data.pop(key, None)
    if deletes_cookie and _has_remember_cookie():
        data[_REMEMBER_KEY] = "clear"
    if "security" in flask.current_app.extensions and flask.current_app.config.get("SECURITY_CSRF_COOKIE_NAME"):
        data[_CSRF_KEY] = "clear"
    manager._update_request_context_with_user()


def delete_cookie(response: flask.Response) -> None:
    """Deletes the remember-me cookie even if `session.clear()` has removed Flask-Login's note to do so."""
    if _manager() is not None and _has_remember_cookie():
        if not any(header.startswith(cookie_name() + "=") for header in response.headers.getlist("Set-Cookie")):
            _manager()._clear_cookie(response)


def sets_remember_cookie(data: Data) -> bool:
    return data.get(_REMEMBER_KEY) == "set" or _remembers_everyone(flask.current_app)


def is_unremembered(app: flask.Flask, request: flask.Request) -> bool:
    """Returns whether the visitor has no remember-me cookie, and gets one only from `login_user(remember=True)`."""
    return is_used(app) and not _remembers_everyone(app) and cookie_name() not in request.cookies


def drop_unverified_user(data: Data) -> None:
    """Flask-Login copies the id from a remember-me cookie into the session even if it then rejects that id."""
    user = flask.g.get("_login_user")
    if user is not None and user.is_anonymous and data.get("_fresh") is False and USER_KEY in data:
        del data[USER_KEY], data["_fresh"]


def has_only_marked_guest(data: Data, is_unchanged: Callable[[Data], bool]) -> bool:
    """Returns whether the only change is `_fresh`, which Flask-Login adds when it reads a guest's session."""
    is_marked = _manager() is not None and data.get("_fresh") is False and USER_KEY not in data
    return is_marked and not is_unchanged(data) and is_unchanged(
        {key: value for key, value in data.items() if key != "_fresh"})


def current_user() -> Any:
    """Returns the logged-in user, or None."""
    if _manager() is None:
        return None
    import flask_login
    return None if flask_login.current_user.is_anonymous else flask_login.current_user._get_current_object()


def renew_token(user: Any, data: Data) -> None:
    """Keeps the current device logged in after the app has replaced the user's token."""
    if USER_KEY in data:
        data[USER_KEY] = user.get_id()
        if _has_remember_cookie():
            data[_REMEMBER_KEY] = "set"


def cookie_name() -> str:
    return str(flask.current_app.config.get("REMEMBER_COOKIE_NAME", "remember_token"))


def _remembers_everyone(app: flask.Flask) -> bool:
    # This setting also gives the cookie to users who did not ask for it.
    return bool(app.config.get("REMEMBER_COOKIE_REFRESH_EACH_REQUEST"))


def _manager() -> Any:
    return getattr(flask.current_app, "login_manager", None)


def _has_remember_cookie() -> bool:
    return cookie_name() in flask.request.cookies

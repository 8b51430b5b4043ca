# SPDX-License-Identifier: Apache-2.0
"""Ends a Flask request: saves the session, sets its cookies and answers the driver's errors."""
from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from typing import Any

import flask
from flask.sessions import SessionInterface, SessionMixin

from . import flask_guest_cookie, flask_login_support
from .data import custom_lifetime
from .errors import ErrorPage, error_page, is_outage
from .flask_state import Session, context_id, cookie_lifetime, find_state
from .headers import is_https, make_private

# Marks a request that got the driver's own page, whose headers `after_request` functions can still change.
_ERROR_PAGE_KEY = "holdfast.error_page"


class SavingInterface(SessionInterface):
    def get_cookie_secure(self, app: flask.Flask) -> bool:
        if super().get_cookie_secure(app):
            return True
        return _has_safe_cookie(app) and flask.has_request_context() and is_https(
            flask.request.scheme, flask.request.headers.get("X-Forwarded-Proto"))

    def get_cookie_samesite(self, app: flask.Flask) -> str | None:
        return super().get_cookie_samesite(app) or ("Lax" if _has_safe_cookie(app) else None)

    def save_session(self, app: flask.Flask, session: SessionMixin, response: flask.Response) -> None:
        if flask.has_request_context() and _ERROR_PAGE_KEY in flask.request.environ:
            make_private(response.headers)
        if not isinstance(session, Session):
            return
        state, resends_cookie = session._holdfast, False
        state.has_responded = True
        try:
            if not session.accessed:
                return
            if response.status_code >= 500 and (state.failure or state.lifecycle.logs_in(state.data())):
                state.run(state.lifecycle.discard())
                if response.status_code == 500 and state.failure and is_outage(state.failure):
                    _replace(response, state.failure)
            elif not state.is_unreadable or state.values:
                resends_cookie = self._write(app, session)
        except Exception as error:
            # Flask calls this method again for its error response, which must carry a new id.
            state.failure = error
            state.run(state.lifecycle.discard())
            if not _replace(response, error):
                raise
        finally:
            state.run(state.lifecycle.release())
        response.vary.add("Cookie")
        cookies = response.headers.getlist("Set-Cookie")
        self._update_cookies(app, session, response, resends_cookie)
        if response.headers.getlist("Set-Cookie") != cookies:
            make_private(response.headers)

    def get_expiration_time(self, app: flask.Flask, session: SessionMixin) -> datetime | None:
        if not session.permanent:
            return None
        seconds = custom_lifetime(session)
        return datetime.now(timezone.utc) + (timedelta(seconds=seconds) if seconds else app.permanent_session_lifetime)

    def _write(self, app: flask.Flask, session: Session) -> bool:
        """Returns whether the cookie needs a new expiry date."""
        state = session._holdfast
        data = state.verified_data()
        if state.lifecycle.changes_identity(data):
            flask_login_support.drop_unverified_user(data)
        state.lifecycle.is_incidental = flask_login_support.has_only_marked_guest(data, state.lifecycle.is_unchanged)
        refreshes = bool(session.permanent and app.config["SESSION_REFRESH_EACH_REQUEST"])
        state.lifecycle.is_last_save = True
        resends = refreshes or cookie_lifetime(data) != state.loaded_cookie_lifetime
        renews = bool(session.permanent) and (resends or state.lifecycle.has_new_id)
        state.run(state.lifecycle.save(
            data, even_if_unchanged=refreshes and not state.lifecycle.has_new_id, renews_cookie=renews))
        return refreshes or cookie_lifetime(data) != state.loaded_cookie_lifetime

    def _cookie_attributes(self, app: flask.Flask) -> dict[str, Any]:
        attributes: dict[str, Any] = {
            "domain": self.get_cookie_domain(app), "path": self.get_cookie_path(app),
            "secure": self.get_cookie_secure(app), "httponly": self.get_cookie_httponly(app),
            "samesite": self.get_cookie_samesite(app)}
        if hasattr(self, "get_cookie_partitioned"):  # Flask 3.1 and later.
            attributes["partitioned"] = self.get_cookie_partitioned(app)
        return attributes

    def _update_cookies(self, app: flask.Flask, session: Session, response: flask.Response, resends: bool) -> None:
        lifecycle, name = session._holdfast.lifecycle, self.get_cookie_name(app)
        if lifecycle.is_discarded:
            response.headers.setlist("Set-Cookie", [
                header for header in response.headers.getlist("Set-Cookie")
                if not lifecycle.withholds_cookie(header, flask_login_support.cookie_name())])
        sent: Mapping[str, str] = flask.request.cookies if flask.has_request_context() else {}
        guest_name, guest_id = name + flask_guest_cookie.SUFFIX, flask_guest_cookie.find_id(sent, name)
        keeps_guest_cookie = False
        if lifecycle.deletes_cookie:
            response.delete_cookie(name, **self._cookie_attributes(app))
        elif lifecycle.id is None:
            keeps_guest_cookie = guest_id is not None
        elif lifecycle.id == lifecycle.unchanged_guest_id and not resends:
            keeps_guest_cookie = True
            if lifecycle.cookie and lifecycle.has_new_id:
                response.set_cookie(guest_name, flask_guest_cookie.value(lifecycle.cookie, lifecycle.id),
                                    expires=self.get_expiration_time(app, session), **self._cookie_attributes(app))
        elif resends or lifecycle.has_new_id or guest_id:
            response.set_cookie(
                name, lifecycle.id, expires=self.get_expiration_time(app, session), **self._cookie_attributes(app))
        if guest_name in sent and not keeps_guest_cookie:
            response.delete_cookie(guest_name, **self._cookie_attributes(app))
        if lifecycle.deletes_remember_cookies:
            flask_login_support.delete_cookie(response)
            attributes = self._cookie_attributes(app)
            for cookie in lifecycle.options.remember_cookies:
                if cookie in flask.request.cookies:
                    response.delete_cookie(cookie, **attributes)
                    if attributes.get("partitioned"):
                        # The app's own cookie may lack that attribute.
                        response.delete_cookie(cookie, **{**attributes, "partitioned": False})


def finish_request(_: BaseException | None) -> None:
    if (state := find_state()) and state.context_id in (None, context_id()):
        if state.lifecycle.next_id:
            state.run(state.lifecycle.discard())
        if state.lifecycle.lock:
            state.run(state.lifecycle.release())


def handle_error(error: Exception) -> flask.Response:
    if (page := error_page(error)) is None:
        raise error
    flask.request.environ[_ERROR_PAGE_KEY] = True
    return _response_for(page)


def _has_safe_cookie(app: flask.Flask) -> bool:
    """Flask's config does not tell its own defaults from the app's choices, so the app opts out explicitly."""
    return app.config.get("HOLDFAST_SAFE_COOKIE") in (None, True)


def _response_for(page: ErrorPage) -> flask.Response:
    return flask.Response(page.text, page.status, page.headers, "text/plain")


def _handled(error: Exception) -> flask.Response | None:
    """Flask does not call the app's handlers for an error in `save_session`. Status 500 counts as no answer."""
    if not flask.has_request_context():
        return None
    try:
        response = flask.make_response(flask.current_app.handle_user_exception(error))
    except Exception as failure:
        if error_page(failure) is None:
            raise
        return None
    return None if response.status_code == 500 else response


def _replace(response: flask.Response, error: Exception) -> bool:
    """Turns the response into the app's answer to the error, or else the driver's. Returns False for other errors."""
    if (page := error_page(error)) is None:
        return False
    answer = _handled(error) or _response_for(page)
    if close := getattr(response.response, "close", None):
        close()
    for header in ("Content-Disposition", "Content-Encoding", "Content-Range", "ETag", "Last-Modified", "Location"):
        response.headers.pop(header, None)
    response.status_code, response.direct_passthrough, answer.direct_passthrough = answer.status_code, False, False
    response.set_data(answer.get_data())
    answer.close()
    cookies = response.headers.getlist("Set-Cookie") + answer.headers.getlist("Set-Cookie")
    response.headers.update(answer.headers)
    response.headers.setlist("Set-Cookie", cookies)
    make_private(response.headers)
    return True

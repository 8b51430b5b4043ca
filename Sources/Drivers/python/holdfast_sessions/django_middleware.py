# SPDX-License-Identifier: Apache-2.0
"""The middleware for Django's requests and for Channels' connections."""
from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib.sessions.exceptions import SessionInterrupted
from django.contrib.sessions.middleware import SessionMiddleware as DjangoMiddleware
from django.core.handlers.exception import response_for_exception
from django.http import HttpRequest, HttpResponse
from django.utils.cache import patch_vary_headers
from django.utils.http import http_date

from . import django_caller, django_checks, django_settings
from .django_caller import Caller, visitor_of
from .django_store import SessionStore
from .errors import error_page, is_outage
from .headers import is_https, make_private
from .visitor import Visitor

_OWN_SESSION = "_holdfast_session"


class _ErrorResponse(HttpResponse):
    """The driver's own page. Other middleware can change its headers before `process_response` gets it."""


class SessionMiddleware(DjangoMiddleware):
    """Replaces Django's middleware, under WSGI and ASGI. Responds with 503 in an outage and 409 to a rejected login."""

    def __init__(self, get_response: Any) -> None:
        super().__init__(get_response)
        # Production servers run no system checks, and must not start with an invalid setting either.
        if django_checks.has_engine():
            django_settings.options()

    def __call__(self, request: HttpRequest) -> Any:
        try:
            with _serving(request):
                return super().__call__(request)
        except BaseException:
            _release_lock(request)
            raise

    async def __acall__(self, request: HttpRequest) -> Any:
        try:
            with _serving(request):
                return await super().__acall__(request)
        except BaseException:
            # When the client disconnects, Django cancels the request without calling process_response.
            await asyncio.shield(sync_to_async(_release_lock)(request))
            raise

    def process_request(self, request: HttpRequest) -> None:
        super().process_request(request)
        if isinstance(session := request.session, SessionStore):
            session._request, session._state.is_lookup = request, False
            session.is_locking, session._may_lock = bool(session._state.options.lock), True
            # A view can replace `request.session`, as SAML libraries do.
            setattr(request, _OWN_SESSION, session)

    def process_exception(self, _: HttpRequest, exception: BaseException | None) -> HttpResponse | None:
        if page := error_page(exception):
            return _ErrorResponse(page.text, "text/plain; charset=utf-8", page.status, headers=page.headers)
        return None

    def process_response(self, request: HttpRequest, response: HttpResponse) -> HttpResponse:
        try:
            return self._respond(request, response)
        finally:
            _release_lock(request)

    def _respond(self, request: HttpRequest, response: HttpResponse) -> HttpResponse:
        if isinstance(response, _ErrorResponse):
            make_private(response.headers)
        session = getattr(request, "session", None)
        if not isinstance(session, SessionStore):
            return super().process_response(request, response)
        try:
            if response.status_code < 500:
                self._save(request, session, response)
            else:
                session._run(session._state.discard())
                if response.status_code == 500:
                    # process_exception does not see errors in other middleware.
                    cause = session.failure if is_outage(session.failure) else session._rejection
                    response = self.process_exception(request, cause) or response
        except Exception as error:
            session._run(session._state.discard())
            page = self.process_exception(request, error)
            if page is None and not session._state.has_new_id:
                raise
            # An error response must carry a new id too, or the visitor would be logged out.
            response = page or response_for_exception(request, error)
        self._update_cookies(request, session, response)
        return response

    def _save(self, request: HttpRequest, session: SessionStore, response: HttpResponse) -> None:
        session._state.is_last_save = True
        if not session.accessed:
            # Renewing the cookie needs neither the lock nor a turn.
            session._release()
        if session.modified:
            session._skip_redundant_save()
        elif settings.SESSION_SAVE_EVERY_REQUEST:
            session._settle()
        if not session.is_empty():
            # If another request has logged in or out, this response must leave its cookie alone.
            with contextlib.suppress(SessionInterrupted):
                super().process_response(request, response)

    @staticmethod
    def _update_cookies(request: HttpRequest, session: SessionStore, response: HttpResponse) -> None:
        state, name = session._state, settings.SESSION_COOKIE_NAME
        scope = {"path": settings.SESSION_COOKIE_PATH, "domain": settings.SESSION_COOKIE_DOMAIN,
                 "samesite": settings.SESSION_COOKIE_SAMESITE}
        if session.accessed:
            patch_vary_headers(response, ("Cookie",))
        if state.deletes_cookie:
            response.delete_cookie(name, **scope)
        elif state.id is not None and state.has_new_id:
            age = None if session.get_expire_at_browser_close() else session.get_expiry_age()
            response.set_cookie(
                name, state.id, max_age=age, expires=None if age is None else http_date(time.time() + age),
                secure=bool(settings.SESSION_COOKIE_SECURE), httponly=bool(settings.SESSION_COOKIE_HTTPONLY), **scope)
        for morsel in list(response.cookies.values()):
            if state.withholds_cookie(morsel.OutputString()):
                del response.cookies[morsel.key]
        if state.deletes_remember_cookies:
            for cookie in state.options.remember_cookies:
                if cookie in request.COOKIES:
                    response.delete_cookie(cookie, **scope)
                    make_private(response.headers)
        if name in response.cookies:
            make_private(response.headers)
            is_chosen = settings.is_overridden("SESSION_COOKIE_SECURE")
            if not is_chosen and is_https(request.scheme, request.META.get("HTTP_X_FORWARDED_PROTO")):
                response.cookies[name]["secure"] = True


class ASGIMiddleware:
    """Gives the engine the client's address in Channels, which IP binding needs. Wrap `AuthMiddlewareStack` in it."""

    def __init__(self, app: Callable[..., Awaitable[Any]]) -> None:
        self.app = app

    async def __call__(self, scope: dict[str, Any], receive: Any, send: Any) -> Any:
        headers = {name: value.decode("latin-1") for name, value in reversed(list(scope.get("headers", ())))}
        visitor = Visitor.from_request((scope.get("client") or [None])[0], headers.get(b"user-agent"))
        with django_caller.serving(Caller.from_scope(scope, lambda: visitor)):
            return await self.app(scope, receive, send)


def _serving(request: HttpRequest) -> contextlib.AbstractContextManager[None]:
    return django_caller.serving(Caller(request.META.values(), lambda: visitor_of(request), request))


def _release_lock(request: HttpRequest) -> None:
    if isinstance(session := getattr(request, _OWN_SESSION, None), SessionStore):
        session._release()

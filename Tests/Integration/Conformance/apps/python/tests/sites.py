# SPDX-License-Identifier: Apache-2.0
"""One visitor's view of an app in each framework, for tests of the behavior that all three share."""
import asyncio
import inspect
from collections import defaultdict
from dataclasses import dataclass

import django_site
import flask
import flask_site
import support
from django.contrib import auth
from django.http import HttpResponse
from django.test import override_settings
from starlette.requests import Request
from starlette.responses import Response

import holdfast_django
import holdfast_starlette
from holdfast_sessions.options import SETTING_NAMES


@dataclass
class Reply:
    status: int
    # Maps lowercase names to lists of values.
    headers: dict


class Site:
    """`settings` are the framework's own. `lifetime` also makes the cookie slide, as far as the framework can."""

    cookie_name = "session"

    def __init__(self, test, settings=None, lifetime=None, url=support.URL, **options):
        self.cookies = {}
        self._start(test, dict(settings or {}), lifetime, {"url": url, "namespace": "-", **options})

    @property
    def session_id(self):
        return self.cookies[self.cookie_name]

    def visit(self, action, headers=None, scheme="http", forwarded=None):
        """Passes the session to `action`, and responds with `headers`."""
        sent = {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items())}
        if forwarded:
            sent["X-Forwarded-Proto"] = forwarded
        status, pairs = self._request(action, headers or {}, scheme, sent)
        reply = Reply(status, defaultdict(list))
        for name, value in pairs:
            reply.headers[name.lower()].append(value)
        changed = {**self.cookies, **support.cookies(reply.headers["set-cookie"])}
        self.cookies = {name: value for name, value in changed.items() if value}
        return reply

    def store(self, **values):
        return self.visit(lambda session: session.update(values))


class Django(Site):
    cookie_name = "sessionid"

    def _start(self, test, settings, lifetime, options):
        if lifetime:
            settings.update(SESSION_COOKIE_AGE=lifetime, SESSION_SAVE_EVERY_REQUEST=True)
        self._settings = {**settings, **{SETTING_NAMES[name]: value for name, value in options.items()}}

    def _request(self, action, headers, scheme, sent):
        def view(request):
            self._current = request
            action(request.session)
            return HttpResponse(headers=headers)
        django_site.actions.append(view)
        extra = {"HTTP_" + name.upper().replace("-", "_"): value for name, value in sent.items()}
        with override_settings(**self._settings):
            response = django_site.Browser().get("/", secure=scheme == "https", **extra)
        cookies = [("Set-Cookie", morsel.OutputString()) for morsel in response.cookies.values()]
        return response.status_code, [*response.items(), *cookies]

    def login(self, user):
        auth.login(self._current, user)

    def logout(self, _):
        auth.logout(self._current)

    def rotate(self, session):
        session.cycle_key()

    def set_lifetime(self, seconds):
        self._current.session.set_expiry(seconds)

    def helper(self, name, *arguments):
        with override_settings(**self._settings):
            return getattr(holdfast_django, name)(*arguments)


class Flask(Site):
    def _start(self, test, settings, lifetime, options):
        self._is_permanent = bool(lifetime)
        site = flask_site.Site(**settings, **{SETTING_NAMES[name]: value for name, value in options.items()})
        self.app, self._holdfast, self._actions = site.app, site.holdfast, site._actions
        if lifetime:
            self.app.config["PERMANENT_SESSION_LIFETIME"] = lifetime

    def _request(self, action, headers, scheme, sent):
        def view():
            if self._is_permanent:
                flask.session.permanent = True
            action(flask.session)
            return flask.Response(headers=headers)
        self._actions.append(view)
        response = self.app.test_client(use_cookies=False).get("/", f"{scheme}://localhost", headers=sent)
        return response.status_code, list(response.headers)

    def login(self, user):
        self._holdfast.login(user.pk)

    def logout(self, _):
        self._holdfast.logout()

    def rotate(self, _):
        self._holdfast.rotate()

    def set_lifetime(self, seconds):
        self._holdfast.set_lifetime(seconds)

    def helper(self, name, *arguments):
        return getattr(self._holdfast, name)(*arguments)


class Starlette(Site):
    def _start(self, test, settings, lifetime, options):
        self._holdfast = holdfast_starlette.Holdfast(
            user_key=False, **options, **({"lifetime": lifetime} if lifetime else {}))
        self._settings, self._loop = settings, asyncio.new_event_loop()
        test.addCleanup(self._loop.close)
        test.addCleanup(self.helper, "close")

    def _request(self, action, headers, scheme, sent):
        messages = []

        async def view(scope, *rest):
            self._current = Request(scope)
            if inspect.isawaitable(result := action(self._current.session)):
                await result
            await Response(headers=headers)(scope, *rest)

        async def send(message):
            messages.append(message)
        scope = {"type": "http", "method": "GET", "path": "/", "scheme": scheme,
                 "headers": [(name.lower().encode(), value.encode()) for name, value in sent.items()]}
        app = holdfast_starlette.SessionMiddleware(view, self._holdfast, **self._settings)
        self._loop.run_until_complete(app(scope, None, send))
        return messages[0]["status"], [(name.decode(), value.decode()) for name, value in messages[0]["headers"]]

    def login(self, user):
        return self._holdfast.login(self._current, user.pk)

    def logout(self, _):
        return self._holdfast.logout(self._current)

    def rotate(self, _):
        return self._holdfast.rotate(self._current)

    def set_lifetime(self, seconds):
        return self._holdfast.set_lifetime(self._current, seconds)

    def helper(self, name, *arguments):
        return self._loop.run_until_complete(getattr(self._holdfast, name)(*arguments))

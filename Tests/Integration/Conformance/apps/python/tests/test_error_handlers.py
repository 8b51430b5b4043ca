# SPDX-License-Identifier: Apache-2.0
"""An app's own handler for the driver's errors goes before the driver's page, at the read and at the save."""
import contextlib
import unittest

import flask
import sites
import support
from asgi_browser import Browser
from django.conf import settings
from django.http import HttpResponse
from django.utils.deprecation import MiddlewareMixin
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Mount, Route

from holdfast_flask import Holdfast as FlaskHoldfast
from holdfast_sessions import SessionBusyError, SessionLimitError, SessionUnavailableError
from holdfast_starlette import Holdfast, SessionMiddleware


def lock(session_id):
    support.call("SESSION.LOCK", session_id, "TTL", 60_000)


def conflict(session, session_id):
    session["a"] += 1
    support.call("SESSION.SET", session_id, '{"a":7}')


def stored(session_id):
    return support.call("SESSION.GET", session_id, "NOTOUCH")[0]


class Busy(MiddlewareMixin):
    def process_exception(self, request, error):
        return HttpResponse(status=429) if isinstance(error, SessionBusyError) else None


class Handlers:
    """`sites` yields apps that answer a busy session with 429."""

    def test_a_busy_read_reaches_the_handler(self):
        for site in self.sites(lock=True, lock_wait=0):
            site.store(a=1)
            lock(site.session_id)
            reply = site.store(a=2)
            self.assertEqual((reply.status, reply.headers["set-cookie"]), (429, []))

    def test_a_conflict_reaches_the_handler(self):
        for site in self.sites():
            site.store(a=1)
            reply = site.visit(lambda session, site=site: conflict(session, site.session_id), {"Location": "/done"})
            self.assertEqual((reply.status, reply.headers["location"]), (429, []))
            self.assertEqual((stored(site.session_id), support.is_locked(site.session_id)), (b'{"a":7}', False))

    def test_another_error_gets_the_drivers_page(self):
        for site in self.sites(url=support.MISSING_SOCKET):
            reply = site.store(a=1)
            self.assertEqual((reply.status, reply.headers["retry-after"]), (503, ["2"]))


class DjangoTests(unittest.TestCase):
    def test_a_later_middleware_answers_a_views_error(self):
        site = sites.Django(self, {"MIDDLEWARE": [*settings.MIDDLEWARE, f"{__name__}.Busy"]}, lock=True, lock_wait=0)
        site.store(a=1)
        lock(site.session_id)
        self.assertEqual(site.store(a=2).status, 429)


class FlaskTests(Handlers, unittest.TestCase):
    def sites(self, **options):
        site = sites.Flask(self, **options)
        site.app.register_error_handler(SessionBusyError, lambda _: (str(flask.session.get("a")), 429))
        site.app.register_error_handler(Exception, lambda _: ("", 500))
        yield site

    def test_init_app_keeps_an_earlier_handler(self):
        for error in (SessionUnavailableError, SessionLimitError):
            app = flask.Flask(__name__)
            app.register_error_handler(error, lambda _: ("", 429))
            app.add_url_rule("/", "view", lambda error=error: support.fail(error()))
            FlaskHoldfast(app, "memory://", namespace="-", user_key=False)
            self.assertEqual(app.test_client().get("/").status_code, 429)


class StarletteTests(unittest.IsolatedAsyncioTestCase):
    def browsers(self, handlers, url=support.URL, **options):
        """Yields a visitor of an app with the middleware, of one that is wrapped in it, and of a mounted one."""
        holdfast = Holdfast(url, namespace="-", user_key=False, **options)
        self.addAsyncCleanup(holdfast.close)

        async def view(request):
            conflict(request.session, request.cookies["session"])
            return PlainTextResponse("saved")

        def shop():
            return Starlette(routes=[Route("/", view)], exception_handlers=handlers)
        plain, outer = shop(), Starlette(routes=[Mount("", shop())])
        for app in (plain, outer):
            app.add_middleware(SessionMiddleware, holdfast=holdfast)
        for app in (plain, SessionMiddleware(shop(), holdfast), outer):
            yield Browser(app, session=support.create('{"a":1}'))

    async def test_a_busy_read_reaches_the_handler(self):
        def handler(request, _):
            return PlainTextResponse(request.session.get("name", "busy"), 429)
        for browser in self.browsers({SessionBusyError: handler}, lock=True, lock_wait=0):
            lock(browser.cookies["session"])
            self.assertEqual((await browser.get(), browser.status), ("busy", 429))
            self.assertNotIn(b"set-cookie", dict(browser.headers))

    async def test_a_conflict_reaches_the_handler(self):
        async def handler(*_):
            return PlainTextResponse("busy", 429)
        for browser in self.browsers({SessionUnavailableError: handler}):
            self.assertEqual((await browser.get(), browser.status), ("busy", 429))
            session_id = browser.cookies["session"]
            self.assertEqual((stored(session_id), support.is_locked(session_id)), (b'{"a":7}', False))

    async def test_without_an_answer_the_drivers_page_is_sent(self):
        for handlers in ({Exception: lambda *_: PlainTextResponse("", 500)}, {SessionUnavailableError: lambda *_: None},
                         {SessionUnavailableError: lambda _, error: support.fail(error)}):
            for browser in self.browsers(handlers, support.MISSING_SOCKET):
                await browser.get()
                self.assertEqual(browser.status, 503)

    async def test_a_failing_handler_leaves_no_lock(self):
        for browser in self.browsers({SessionBusyError: lambda *_: 1 / 0}):
            with contextlib.suppress(ZeroDivisionError):
                await browser.get()
                self.fail("the handler's error was not raised")
            self.assertFalse(support.is_locked(browser.cookies["session"]))

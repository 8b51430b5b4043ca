# SPDX-License-Identifier: Apache-2.0
"""Starlette's own session middleware inside the driver's, as SQLAdmin mounts it."""
import unittest

import support
from asgi_browser import Browser
from starlette.applications import Starlette
from starlette.middleware import Middleware, sessions
from starlette.responses import PlainTextResponse
from starlette.routing import Mount, Route

from holdfast_starlette import Holdfast, SessionMiddleware


class NestingTests(unittest.IsolatedAsyncioTestCase):
    def start(self, autoload=True, **cookie):
        self.holdfast = Holdfast(support.URL, namespace="-", user_key="user")
        self.addAsyncCleanup(self.holdfast.close)
        self.user = support.unique()

        async def site(request):
            session = await self.holdfast.load(request)
            if request.path_params["action"] == "login":
                session["user"] = self.user
            return PlainTextResponse(" ".join(sorted(session)))

        async def admin(request):
            if request.path_params["action"] == "login":
                request.session["staff"] = True
            elif request.path_params["action"] == "logout":
                request.session.clear()
            return PlainTextResponse(" ".join(sorted(request.session)))
        self.admin = Starlette(routes=[Route("/{action}", admin)],
                               middleware=[Middleware(sessions.SessionMiddleware, secret_key="s", **cookie)])
        app = Starlette(routes=[Mount("/admin", self.admin), Route("/{action}", site)])
        app.add_middleware(SessionMiddleware, holdfast=self.holdfast, autoload=autoload)
        return Browser(app)

    async def views(self, browser):
        return [await browser.get("/show"), await browser.get("/admin/show")]

    async def test_both_logins_last_and_neither_sees_the_other(self):
        for autoload in (True, False):
            for paths in (("/login", "/admin/login"), ("/admin/login", "/login")):
                browser = self.start(autoload)
                for path in paths:
                    await browser.get(path)
                self.assertEqual(await self.views(browser), ["user", "staff"])
                await self.holdfast.logout_everywhere(self.user)
                self.assertEqual(await self.views(browser), ["", "staff"])

    async def test_the_admins_logout_keeps_the_sites_login(self):
        browser = self.start()
        for path in ("/login", "/admin/login", "/admin/logout"):
            await browser.get(path)
        self.assertEqual(await self.views(browser), ["user", ""])

    async def test_another_cookie_stays_a_separate_session(self):
        browser = self.start(session_cookie="admin")
        for path in ("/login", "/admin/login"):
            await browser.get(path)
        self.assertEqual(await self.views(browser), ["user", "staff"])

    async def test_a_cookie_for_another_path_does_not_get_the_sites_login(self):
        browser = self.start(path="/admin")
        await browser.get("/login")
        self.assertEqual(await self.views(browser), ["user", ""])

    async def test_an_app_can_be_wrapped_with_its_stock_middleware(self):
        self.start()
        browser = Browser(SessionMiddleware(self.admin, self.holdfast))
        await browser.get("/login")
        self.assertEqual(support.call("SESSION.GET", browser.cookies["session"])[0], b'{"staff":true}')

    async def test_outside_the_driver_the_stock_middleware_is_unchanged(self):
        await self.start().get("/show")
        browser = Browser(self.admin)
        await browser.get("/login")
        self.assertEqual((await browser.get("/show"), "." in browser.cookies["session"]), ("staff", True))

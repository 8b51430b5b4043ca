# SPDX-License-Identifier: Apache-2.0
"""FastAPI's dependencies, and its views that run in threads."""
import unittest
from typing import Annotated

import support
from asgi_browser import Browser
from fastapi import Depends, FastAPI, Request

from holdfast_starlette import Holdfast, SessionMiddleware


def make_app(holdfast):
    app = FastAPI()
    app.add_middleware(SessionMiddleware, holdfast=holdfast, autoload=False)

    @app.middleware("http")
    async def outer(request, call_next):
        return await call_next(request)

    @app.get("/login/{name}")
    async def login(request: Request, name: str):
        await holdfast.login(request, name)

    @app.get("/count")
    def count(session: Annotated[dict, Depends(holdfast.load)], user: Annotated[str | None, Depends(holdfast.user)]):
        session["count"] = session.get("count", 0) + 1
        return [user, session["count"]]
    return app


class FastApiTests(unittest.IsolatedAsyncioTestCase):
    def browser(self, url):
        self.holdfast = Holdfast(url, namespace="-", user_key=False)
        self.addAsyncCleanup(self.holdfast.close)
        return Browser(make_app(self.holdfast))

    async def test_login_and_logout_everywhere(self):
        for url in support.BACKENDS:
            browser, user = self.browser(url), support.unique()
            self.assertEqual(await browser.get("/count"), "[null,1]")
            await browser.get(f"/login/{user}")
            self.assertEqual(await browser.get("/count"), f'["{user}",2]')
            self.assertEqual((await self.holdfast.logout_everywhere(user)).count, 1)
            self.assertEqual(await browser.get("/count"), "[null,1]")

    async def test_an_outage_in_a_dependency_gives_503(self):
        browser = self.browser(support.MISSING_SOCKET)
        browser.cookies["session"] = session_id = support.unique()
        await browser.get("/count")
        self.assertEqual((browser.status, browser.cookies), (503, {"session": session_id}))

# SPDX-License-Identifier: Apache-2.0
"""Behavior that is specific to Starlette and the asyncio client."""
import asyncio
import contextlib
import unittest

import redis
import support
from asgi_browser import Browser
from starlette.applications import Starlette
from starlette.authentication import SimpleUser
from starlette.exceptions import HTTPException
from starlette.responses import PlainTextResponse
from starlette.routing import Route, WebSocketRoute

from holdfast_sessions import ConfigurationError
from holdfast_starlette import Holdfast, SessionMiddleware


class StarletteTests(unittest.IsolatedAsyncioTestCase):
    def start(self, url=support.URL, middleware=None, **options):
        self.holdfast, self.actions = Holdfast(url, namespace="-", user_key=False, **options), []
        self.addAsyncCleanup(self.holdfast.close)

        async def view(request):
            result = self.actions.pop()(request)
            return PlainTextResponse(str(await result if asyncio.iscoroutine(result) else result))

        async def socket(websocket):
            with self.assertRaisesRegex(RuntimeError, "WebSocket"):
                await self.holdfast.rotate(websocket)
            await websocket.close(reason=websocket.session["a"])
        self.app = Starlette(routes=[Route("/", view), WebSocketRoute("/", socket)])
        self.app.add_middleware(SessionMiddleware, holdfast=self.holdfast, **(middleware or {}))
        return Browser(self.app)

    async def visit(self, browser, action):
        self.actions.append(action)
        return await browser.get()

    def test_the_app_must_say_how_it_logs_in(self):
        for options in ({}, {"user_key": True}, {"user_key": ""}):
            with self.assertRaisesRegex(ConfigurationError, "user_key.*session key.*False"):
                Holdfast("memory://", namespace="shop", **options)

    async def test_cookie_attributes(self):
        browser = self.start(lifetime=600, middleware={
            "session_cookie": "id", "https_only": True, "same_site": "strict", "path": "/app"})
        await self.visit(browser, lambda request: request.session.update(a=1))
        self.assertEqual(set(dict(browser.headers)[b"set-cookie"].decode().split("; ")), {
            f"id={browser.cookies['id']}", "HttpOnly", "Max-Age=600", "Path=/app", "SameSite=strict", "Secure"})
        self.assertEqual(dict(browser.headers)[b"vary"], b"Cookie")
        browser = self.start(middleware={"persistent": False})
        await self.visit(browser, lambda request: request.session.update(a=1))
        self.assertNotIn(b"Max-Age", dict(browser.headers)[b"set-cookie"])
        await self.visit(browser, lambda request: self.holdfast.set_lifetime(request, 900))
        self.assertIn(b"Max-Age=900", dict(browser.headers)[b"set-cookie"])

    async def test_without_autoload_only_load_reads(self):
        relay = support.Relay(self)
        browser = self.start(relay.path, {"autoload": False}, lock=False)
        browser.cookies["session"] = support.create('{"a":1}')
        with self.assertRaisesRegex(RuntimeError, "not loaded"):
            await self.visit(browser, lambda request: request.session.get("a"))
        self.assertEqual(relay.take(), [])
        self.assertEqual((await self.visit(browser, self.holdfast.load), relay.take()), ("{'a': 1}", ["GET"]))

    async def test_a_websocket_reads_the_session(self):
        for url, expected in ((support.URL, (1000, "seven")), (support.MISSING_SOCKET, (1013, None))):
            browser = self.start(url, lock=True)
            browser.cookies["session"] = support.create('{"a":"seven"}')
            await browser.get(kind="websocket")
            self.assertEqual([(message["code"], message.get("reason")) for message in browser.messages], [expected])
            self.assertFalse(support.is_locked(browser.cookies["session"]))

    async def test_a_revocation_calls_back_on_the_event_loop(self):
        for url in support.BACKENDS:
            browser, user, ended = self.start(url), support.unique(), asyncio.Event()
            other = Browser(self.app)

            async def close(ended=ended):
                ended.set()
            for each in (browser, other):
                await self.visit(each, lambda request, user=user: self.holdfast.login(request, user))
            await self.visit(other, lambda request, close=close: self.holdfast.watch(request, close))
            self.assertEqual(await self.visit(browser, self.holdfast.logout_others),
                             "Revocation(count=1, state='confirmed')")
            await asyncio.wait_for(ended.wait(), support.WAIT_SECONDS)
            self.assertEqual(await self.visit(browser, self.holdfast.user), user)

    async def test_an_error_response_carries_the_new_id(self):
        relay, user = support.Relay(self), support.unique()
        relay.reject = "SESSION.SET"
        browser = self.start(relay.path)
        await self.visit(browser, lambda request: self.holdfast.login(request, user))
        for status, value in ((500, lambda: 1 / 0), (500, object), (503, int)):
            async def fail(request, value=value):
                await self.holdfast.rotate(request)
                request.session["a"] = value()
            with contextlib.suppress(ZeroDivisionError, TypeError):
                await self.visit(browser, fail)
            self.assertEqual((browser.status, len(browser.messages)), (status, 2))
            self.assertEqual(await self.visit(browser, self.holdfast.user), user)

    async def test_a_failed_login_stores_nothing(self):
        relay = support.Relay(self)
        relay.reject = "SESSION.SET"
        self.start(relay.path, remember_cookies=["remember"])
        refusal = HTTPException(502, headers={"Set-Cookie": "remember=token"})
        for status, value in ((500, lambda: 1 / 0), (500, object), (503, int), (502, lambda: support.fail(refusal))):
            browser, user = Browser(self.app, session=support.create('{"cart":1}')), support.unique()

            async def log_in(request, user=user, value=value):
                request.session["before"] = 1
                await self.holdfast.login(request, user)
                request.session["awaits_code"] = value()
            with contextlib.suppress(ZeroDivisionError, TypeError):
                await self.visit(browser, log_in)
            self.assertEqual((browser.status, list(browser.cookies)), (status, ["session"]))
            self.assertEqual([await self.visit(browser, each) for each in (self.holdfast.user, self.holdfast.load)],
                             ["None", "{'cart': 1}"])
            self.assertEqual(await self.holdfast.devices(user), [])

    async def test_the_apps_own_redis_error_is_raised(self):
        with self.assertRaises(redis.ConnectionError):
            await self.visit(self.start(), lambda _: support.use_missing_cache())

    async def test_helpers_accept_the_user_object(self):
        browser, name = self.start(), support.unique()
        await self.visit(browser, lambda request: self.holdfast.login(request, SimpleUser(name)))
        self.assertEqual(await self.visit(browser, self.holdfast.user), name)
        self.assertEqual(len(await self.holdfast.devices(SimpleUser(name))), 1)
        self.assertEqual((await self.holdfast.logout_everywhere(SimpleUser(name))).count, 1)

    async def test_a_slow_request_extends_its_lock(self):
        relay, session_id = support.Relay(self), support.create('{"a":1}')
        browser = self.start(relay.path, lock=True)
        browser.cookies["session"] = session_id
        with support.frequent_extensions():
            await self.visit(browser, lambda _: asyncio.to_thread(
                support.wait_until, lambda: relay.has_extended(session_id)))
        self.assertFalse(support.is_locked(session_id))

    async def test_a_lost_reply_is_retried(self):
        relay, user = support.Relay(self), support.unique()
        browser = self.start(relay.path)
        await self.visit(browser, lambda request: self.holdfast.login(request, user))
        relay.lose = "SESSION.REGENERATE"
        await self.visit(browser, self.holdfast.rotate)
        self.assertEqual((relay.lose, await self.visit(browser, self.holdfast.user)), (None, user))

    async def test_canceled_requests_leave_no_lock_and_no_reply(self):
        relay = support.Relay(self)
        browser = self.start(relay.path, lock=True)
        browser.cookies["session"] = session_id = support.create('{"owner":"first"}')
        self.actions.append(lambda _: asyncio.Event().wait())

        async def until(condition):
            while not condition():
                await asyncio.sleep(0.01)
        holder = asyncio.create_task(browser.get())
        await asyncio.wait_for(until(lambda: not self.actions), support.WAIT_SECONDS)
        waiter = asyncio.create_task(Browser(self.app, session=session_id).get())
        await asyncio.wait_for(until(lambda: relay.names.count("SESSION.LOCK") == 2), support.WAIT_SECONDS)
        waiter.cancel()
        await asyncio.gather(waiter, return_exceptions=True)
        other = Browser(self.app, session=support.create('{"owner":"second"}'))
        self.assertEqual(await self.visit(other, lambda request: request.session["owner"]), "second")
        relay.take()
        holder.cancel()
        await asyncio.gather(holder, return_exceptions=True)
        self.assertEqual(relay.take(), ["UNLOCK"])

    async def test_an_asynchronous_remember_me_hook_runs_first(self):
        user, live = support.unique(), []

        async def hook(name):
            live.append(len(await self.holdfast.devices(name)))
        browser = self.start(invalidate_remember_tokens=hook, remember_cookies=["remember"])
        browser.cookies["remember"] = "token"
        await self.visit(browser, lambda request: self.holdfast.login(request, user))
        self.assertEqual(((await self.holdfast.logout_everywhere(user)).count, live), (1, [1]))
        await self.visit(browser, self.holdfast.logout)
        self.assertEqual(browser.cookies, {})

    async def test_a_mismatched_address_is_reported(self):
        for url in support.BACKENDS:
            browser, user = self.start(url, bind="report"), support.unique()
            await self.visit(browser, lambda request, user=user: self.holdfast.login(request, user))
            browser.app = lambda scope, *rest: self.app({**scope, "client": ("127.0.0.2", 1)}, *rest)

            async def look(request, user=user):
                return [device["current"] for device in await self.holdfast.devices(user, request)]
            with self.assertLogs("holdfast_sessions", "WARNING") as log:
                self.assertEqual(await self.visit(browser, look), "[True]")
            self.assertIn("127.0.0.2", log.output[0])

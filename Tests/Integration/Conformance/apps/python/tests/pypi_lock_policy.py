# SPDX-License-Identifier: Apache-2.0
"""The ways in which apps attach a view to a route, all of which must keep its lock policy."""
import unittest

import support
from asgi_browser import Browser
from django.utils.decorators import method_decorator
from django.views import View
from fastapi import APIRouter, FastAPI
from starlette.middleware.gzip import GZipMiddleware

from holdfast_sessions.lock_policy import policy_of
from holdfast_starlette import Holdfast, SessionMiddleware, session_lock, session_lock_exempt


class LockPolicyTests(unittest.IsolatedAsyncioTestCase):
    async def test_included_and_mounted_endpoints(self):
        key, holdfast = support.create("{}"), Holdfast(support.URL, namespace="-", user_key=False)
        self.addAsyncCleanup(holdfast.close)
        app, mounted, outer, inner = FastAPI(), FastAPI(), APIRouter(), APIRouter()

        async def is_locked(number: int = 0):
            return support.is_locked(key)

        for router in app, mounted, inner:
            router.get("/locked/{number}")(session_lock(is_locked))
            router.get("/plain")(is_locked)
        outer.include_router(inner, prefix="/inner")
        app.include_router(outer, prefix="/outer")
        app.mount("/mounted", GZipMiddleware(mounted))
        app.add_middleware(SessionMiddleware, holdfast=holdfast)
        for prefix in "", "/outer/inner", "/mounted":
            browser = Browser(app, session=key)
            self.assertEqual((await browser.get(f"{prefix}/locked/1"), await browser.get(f"{prefix}/plain")),
                             ("true", "false"), prefix)

    def test_a_method_precedes_its_class(self):
        @session_lock_exempt
        class Cart(View):
            def get(self, request):
                pass

            @method_decorator(session_lock(wait=2))
            def post(self, request):
                pass

        policies = [policy_of(support.unnamed(lock=True), Cart.as_view(), method) for method in ("GET", "POST")]
        self.assertEqual([(policy.locks, policy.wait) for policy in policies], [(False, 5000), (True, 2000)])

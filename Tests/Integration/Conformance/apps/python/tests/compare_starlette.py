# SPDX-License-Identifier: Apache-2.0
"""Compares `request.session` with Starlette's cookie sessions."""
import asyncio
import copy
import importlib
import json
import pickle
import unittest

import comparison
import support
from asgi_browser import Browser
from comparison import Difference
from starlette.middleware import sessions
from starlette.requests import Request
from starlette.responses import JSONResponse

SUBREQUEST = "'sub-request'"


class StarletteTests(comparison.Comparison, unittest.TestCase):
    framework = "Starlette"
    steps = (
        *comparison.MAPPING_STEPS, *comparison.DICT_STEPS, *comparison.DICT_EXTRAS, SUBREQUEST, "isinstance(s, dict)",
        "json.dumps(s, sort_keys=True)", "s.update(user='ann')", "s.update(user='bob')", "s.update(user=0)",
        "s.pop('user', None)",
    )
    fixed_steps = (*comparison.COPY_STEPS, "pickle.loads(pickle.dumps(s))", "s.fromkeys([K], V)", "s.accessed",
                   "s.mark_accessed()", "(s.mark_modified(), s.modified)")
    differences = {"change-detection": Difference([["s.update(a=[])"], ["s['a'].append(1)", "s.modified"]])}

    def setUp(self):
        super().setUp()
        self.runner = self.enterContext(asyncio.Runner())
        self.apps = {"stock": sessions.SessionMiddleware(self.view, "for tests")}
        for store, options in (("holdfast", {"namespace": "-"}), ("previous", {})):
            driver = importlib.import_module(f"{store}_starlette")
            holdfast = driver.Holdfast(support.URL, user_key="user", **options)
            self.addCleanup(self.runner.run, holdfast.close())
            self.apps[store] = driver.SessionMiddleware(self.view, holdfast)

    async def view(self, scope, receive, send):
        (store, steps), results = json.loads(scope["path"]), []
        for step in steps:
            if step == SUBREQUEST:
                await Browser(self.apps[store]).get(json.dumps([store, ["s.update(a='inner')"]]))
            names = {"s": Request(scope).session, "copy": copy, "json": json, "pickle": pickle}
            results.append(comparison.evaluate(step, names))
        await JSONResponse(results)(scope, receive, send)

    def stock_session(self):
        return sessions.Session()

    def request(self, store, cookies, steps):
        browser = Browser(self.apps[store], **cookies)
        results = json.loads(self.runner.run(browser.get(json.dumps([store, steps]))))
        return results, {"session": browser.cookies.get("session")}

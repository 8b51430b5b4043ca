# SPDX-License-Identifier: Apache-2.0
"""Compares the engine with Django's database engine."""
import copy
import pickle
import unittest

import comparison
from comparison import Difference
from django.conf import settings
from django.contrib import auth
from django.db import connection
from django.test import override_settings
from django_site import Browser, new_user

STOCK = "django.contrib.sessions"
ENGINES = {"stock": f"{STOCK}.backends.db", "cache": f"{STOCK}.backends.cache"}
# Each of these also has an asynchronous version.
CALLS = (
    "get(K)", "pop(K, V)", "setdefault(K, V)", "update({K: V})", "has_key(K)", "set_test_cookie()",
    "test_cookie_worked()", "delete_test_cookie()", "set_expiry(3000)", "set_expiry(0)", "set_expiry(None)",
    "get_expiry_age()", "get_expiry_date(modification=NOW)", "get_expire_at_browser_close()", "flush()", "cycle_key()",
    "save()", "load()", "exists('x' * 32)", "delete('x' * 32)", "clear_expired()",
)
LOOKUP = "type(s)(s.session_key)"


class DjangoTests(comparison.Comparison, unittest.TestCase):
    framework = "Django"
    steps = (
        *comparison.MAPPING_STEPS, *(f"s.{prefix}{call}" for call in CALLS for prefix in ("", "a")), "s.aset(K, V)",
        "ordered(s.akeys())", "ordered(s.avalues())", "ordered(s.aitems())", "s.decode(s.encode({K: V}))",
        "(s.key_salt, s.serializer, s.TEST_COOKIE_NAME, s.TEST_COOKIE_VALUE, s.get_session_cookie_age())",
        "(s.update({K: V}), s.accessed, s.modified, s.is_empty(), hasattr(s, '__bool__') and s.__bool__())",
        "s.create()", "s.acreate()", "login(0)", "login(0)", "login(1)", "auth.logout(request)",
        "auth.get_user(request).pk", "subrequest()", f"(s.save(), {LOOKUP}.get(K), s.exists(s.session_key))",
    )
    fixed_steps = (
        *comparison.COPY_STEPS, "pickle.loads(pickle.dumps(s)).get(K)", f"{LOOKUP}.get(K)",
        f"(login(0), {LOOKUP}.get(K), type(s)().exists(s.session_key) == bool(s.session_key))",
        "(s.delete(), s.create())", "(login(1), s.delete(), s.create())",
    )
    differences = {
        "new-key": Difference([["login(0)"], ["s.session_key == (login(0), s.session_key)[1]"]]),
        "unsaved-changes": Difference(
            [["s.save()"], ["s.update({'a': 1})", "s.cycle_key()", f"{LOOKUP}.get('a')"]],
            r"; .*cycle_key.*(type\(s\)\(s|load\()"),
        "chosen-key": Difference([["s.save()", "s.save(must_create=True)"]]),
        "deleted-session": Difference([["s.save()"], ["s.update({'a': 1})", "s.delete()"]]),
        "json-values": Difference([["s.update({'cart': {7: (1, 2)}})"]], store="cache"),
        "no-model": Difference([["s.model, s.get_model_class, s.create_model_instance, s.acreate_model_instance"]]),
    }

    @classmethod
    def setUpClass(cls):
        connection.cursor().execute("PRAGMA synchronous = OFF")
        cls.users = [new_user(), new_user()]

    def stock_session(self):
        from django.contrib.sessions.backends.db import SessionStore
        return SessionStore()

    def request(self, store, cookies, steps):
        engine = ENGINES.get(store, f"{store}_django")
        middleware, results = f"{STOCK}.middleware" if store in ENGINES else engine, []

        def view(request):
            names = {
                "s": request.session, "request": request, "auth": auth, "copy": copy, "pickle": pickle,
                "ordered": ordered, "NOW": self.users[0].date_joined,
                "login": lambda number: auth.login(request, self.users[number]),
                "subrequest": lambda: Browser().text(lambda inner: inner.session.setdefault("a", "inner"))}
            results.extend(comparison.evaluate(step, names) for step in steps)
        with override_settings(
                SESSION_ENGINE=engine, MIDDLEWARE=[f"{middleware}.SessionMiddleware", *settings.MIDDLEWARE[1:]]):
            browser = Browser(cookies.get("sessionid"))
            browser.raise_request_exception = True
            response = browser.visit(view)
        return [*results, response.status_code], {name: morsel.value for name, morsel in response.cookies.items()}


async def ordered(values):
    return sorted(map(repr, await values))

# SPDX-License-Identifier: Apache-2.0
"""Namespaces, app labels, and warnings about ignored options."""
import asyncio
import hmac
import itertools
import json
import queue
import time
import traceback
import unittest
from datetime import date, datetime, timezone

import asgi_browser
import redis
import support
from django.test import override_settings
from django_site import Browser, new_user
from flask import session
from flask_site import Site
from starlette.requests import Request
from test_connections import run_async, run_blocking

import holdfast_django
import holdfast_starlette
from holdfast_sessions import ConfigurationError, django_settings, ignored
from holdfast_sessions.client import Client
from holdfast_sessions.options import Options


class NamespaceTests(unittest.TestCase):
    def test_selectors(self):
        times = ("2030-01-01", "2030-01-01T00:00:00", "2030-01-01T00:00:00.000Z", "2030-01-01T02:00+02:00",
                 date(2030, 1, 1), datetime(2030, 1, 1))
        self.assertEqual({Options(namespace="a", namespace_since=each).selector for each in times}, {"a@1893456000"})
        self.assertEqual([Options(namespace=name, namespace_since="").selector for name in ("-", "0", "a.B_-")],
                         [None, "0", "a.B_-"])

    def test_invalid_settings(self):
        cases = [(name, None) for name in ("a\n", "-a", "a@1", "{a}", "é", "a" * 65, 0, b"a")]
        for name, since in [*cases, ("-", "2030-01-01"), ("a", "soon"), ("a", 7), ("a", "1960-01-01")]:
            with self.subTest(name=name, since=since), self.assertRaisesRegex(ConfigurationError, "HOLDFAST_NAMESPACE"):
                Options(namespace=name, namespace_since=since)

    def test_no_driver_starts_without_a_namespace(self):
        def start_django(url, name):
            with override_settings(HOLDFAST_URL=url, HOLDFAST_NAMESPACE=name):
                holdfast_django.SessionMiddleware(print)
        starts = (start_django, lambda url, name: Site(HOLDFAST_URL=url, HOLDFAST_NAMESPACE=name),
                  lambda url, name: holdfast_starlette.Holdfast(url, namespace=name, user_key=False))
        for start, url, name in itertools.product(starts, support.BACKENDS, (None, "")):
            with self.subTest(start=starts.index(start), url=url, name=name):
                self.assertRaisesRegex(ConfigurationError, 'HOLDFAST_NAMESPACE.*"shop".*"-"', start, url, name)

    def test_no_cookie_limit_or_logout_crosses(self):
        for url in support.BACKENDS:
            with self.subTest(url):
                user = support.unique()
                sites = [Site(HOLDFAST_URL=url, HOLDFAST_NAMESPACE=name, HOLDFAST_SESSION_LIMIT=1)
                         for name in ("shop", "admin", "-")]
                for site in sites:
                    site.text(lambda user=user: session.update(_user_id=user))
                for site in sites:
                    site.cookies = sites[0].cookies
                self.assertEqual([site.text(lambda: session.get("_user_id")) for site in sites], [user, "None", "None"])
                self.assertEqual([site.holdfast.logout_everywhere(user).count for site in sites], [1, 1, 1])

    def test_no_lock_or_event_crosses(self):
        for url in support.BACKENDS:
            with self.subTest(url):
                user, session_id, apps = support.unique(), support.unique(), []
                for name in ("shop", "admin", "-"):
                    with override_settings(HOLDFAST_URL=url, HOLDFAST_NAMESPACE=name):
                        client, events = django_settings.client(django_settings.options()), queue.Queue()
                        client.subscription.close()
                        holdfast_django.on_revocation(events.put)
                    self.addCleanup(client.subscription.close)
                    self.assertEqual(events.get(timeout=support.WAIT_SECONDS)["type"], "missed")
                    client.call("SESSION.CREATE", "{}", "ID", session_id)
                    client.call("SESSION.LOCK", session_id)
                    apps.append((name, client, events))
                for suffix in ("first", "second"):
                    for name, client, events in apps:
                        client.call("SESSION.LOGOUTALL", user + name + suffix)
                        while user not in (found := events.get(timeout=support.WAIT_SECONDS)["user"] or ""):
                            pass
                        self.assertEqual(found, user + name + suffix)

    def test_only_session_commands_are_wrapped_and_a_read_is_one_command(self):
        relay = support.Relay(self)
        site = Site(HOLDFAST_URL=relay.path, HOLDFAST_NAMESPACE="shop")
        site.text(lambda: session.update(a=1))
        self.assertEqual((site.text(lambda: session["a"]), site.holdfast.call("PING")), ("1", True))
        self.assertTrue(site.holdfast.call("session.get " + site.cookies["session"]))
        self.assertEqual(relay.take(), ["IN"] * 3)

    def test_an_older_daemon_is_reported_without_the_id(self):
        relay, session_id = support.Relay(self), support.unique()
        relay.reject, relay.error = "SESSION.IN", f"ERR unknown command 'SESSION.IN', with args: '{session_id}'"
        options = Options(relay.path, namespace="shop")
        with self.assertLogs("holdfast_sessions") as log:
            for run in (run_blocking, run_async):
                with self.assertRaisesRegex(redis.ResponseError, "upgrade holdfastd") as raised:
                    run(options, "SESSION.GET", session_id)
                error = raised.exception
                self.assertNotIn(session_id, "".join(traceback.format_exception(type(error), error, None)))
            subscription = Client(options).subscription
            self.addCleanup(subscription.close)
            subscription.on_revocation(print)
            support.wait_until(lambda: sum("upgrade holdfastd" in line for line in log.output) == 3)
        self.assertNotIn(session_id, "".join(log.output))
        self.assertFalse({"SUBSCRIBE", "SESSION.GET"} & set(relay.names))


class LabelTests(unittest.TestCase):
    def test_an_app_adopts_only_the_sessions_of_its_own_secrets(self):
        earlier = [Site(SECRET_KEY=secret) for secret in ("current", "previous", "another")]
        for site in earlier:
            site.text(lambda: session.update(a=1))
        since = int(time.time()) + 1
        shop = Site(SECRET_KEY="current", SECRET_KEY_FALLBACKS=["previous"], HOLDFAST_NAMESPACE="shop",
                    HOLDFAST_NAMESPACE_SINCE=datetime.fromtimestamp(since, timezone.utc))
        support.wait_until(lambda: time.time() > since + 0.1)
        seen = []
        for site in earlier:
            shop.cookies = dict(site.cookies)
            seen.append([each.text(lambda: session.get("a")) for each in (shop, site)])
        self.assertEqual(seen, [["1", "None"], ["1", "None"], ["None", "1"]])

    def test_each_framework_labels_its_sessions(self):
        Browser().force_login(user := new_user())
        for secret in (b"\xff", None):
            site = Site(SECRET_KEY=secret, HOLDFAST_URL=f"unix://{support.URL}?db=2")
            site.text(lambda: session.update(_user_id=user.pk))
        holdfast = holdfast_starlette.Holdfast(support.URL, namespace="-", user_key=False)

        async def app(scope, *_):
            await holdfast.login(Request(scope), user.pk)
            await holdfast.close()
        asyncio.run(asgi_browser.Browser(holdfast_starlette.SessionMiddleware(app, holdfast)).get())
        keys = (("django", b"for tests"), ("flask", b"\xff"), ("flask", b"session:2"), ("starlette", b"session:0"))
        self.assertCountEqual(
            [json.loads(device["meta"])["app"] for device in holdfast_django.devices(user)],
            [f"{name}:{hmac.new(key, b'holdfast app label', 'sha256').hexdigest()[:8]}" for name, key in keys])


class IgnoredOptionTests(unittest.TestCase):
    def check(self, start, *expected):
        ignored.warn.cache_clear()
        django_settings._client.cache_clear()
        with self.assertLogs("holdfast_sessions", "WARNING") as log:
            start()
            start()
        self.assertCountEqual([record.args[0] for record in log.records], expected)
        self.assertNotIn("secret", "".join(log.output))

    def test_the_database_number(self):
        for url in (f"unix://{support.URL}?db=2", support.PASSWORD_URL + "/2"):
            self.check(lambda url=url: holdfast_starlette.Holdfast(url, namespace="-", user_key=False),
                       "the database number in its URL")

    def test_flasks_settings(self):
        config = {"SESSION_KEY_PREFIX": "secret", "HOLDFAST_PASWORD": "secret", "HOLDFAST_SOCKET": support.URL}
        self.check(lambda: Site(**config), *config)

    def test_djangos_settings(self):
        config = {"SESSION_CACHE_ALIAS": "sessions", "HOLDFAST_USER_KEY": "secret"}
        with override_settings(**config):
            self.check(lambda: holdfast_django.devices("ann"), *config)

# SPDX-License-Identifier: Apache-2.0
"""Namespaces, and warnings about ignored options."""
import itertools
import queue
import traceback
import unittest

import django_site  # noqa: F401 (configures Django)
import redis
import support
from django.test import override_settings
from flask import session
from flask_site import Site
from test_connections import run_async, run_blocking

import holdfast_django
import holdfast_starlette
from holdfast_sessions import ConfigurationError, django_settings, ignored
from holdfast_sessions.options import Options


class NamespaceTests(unittest.TestCase):
    def test_selectors(self):
        self.assertEqual([Options(namespace=name).selector for name in ("-", "0", "a.B_-")], [None, "0", "a.B_-"])

    def test_invalid_names(self):
        for name in ("a\n", "-a", "a@1", "{a}", "é", "a" * 65, 0, b"a"):
            with self.subTest(name), self.assertRaisesRegex(ConfigurationError, "HOLDFAST_NAMESPACE"):
                Options(namespace=name)

    def test_no_driver_starts_with_namespace_since(self):
        def start_django(since):
            with override_settings(HOLDFAST_NAMESPACE="shop", HOLDFAST_NAMESPACE_SINCE=since):
                holdfast_django.SessionMiddleware(print)
        starts = (start_django, lambda since: Site(HOLDFAST_NAMESPACE="shop", HOLDFAST_NAMESPACE_SINCE=since),
                  lambda since: holdfast_starlette.Holdfast(namespace="shop", namespace_since=since, user_key=False))
        for start in starts:
            with self.subTest(starts.index(start)):
                self.assertRaisesRegex(ConfigurationError, "SINCE.*on 1.3, keep the name", start, "2020-01-01")
                # An environment variable may be empty.
                start("")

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
        site = Site(HOLDFAST_URL=relay.path, HOLDFAST_NAMESPACE="shop", HOLDFAST_SESSION_LOCK=False)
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
        self.assertNotIn(session_id, "".join(log.output))
        self.assertNotIn("SESSION.GET", relay.names)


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

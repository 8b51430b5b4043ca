# SPDX-License-Identifier: Apache-2.0
"""Adopting sessions from stores outside Redis."""
import asyncio
import dataclasses
import itertools
import unittest
from datetime import date, datetime, timedelta, timezone
from importlib import import_module
from unittest import mock

import flask_site
import support
from asgi_browser import Browser as AsgiBrowser
from django.contrib import auth
from django.test import override_settings
from django_site import Browser, new_user
from flask import session
from flask.sessions import SecureCookieSessionInterface
from starlette.responses import PlainTextResponse

import holdfast_django
import holdfast_starlette
from holdfast_flask import cookie_sessions
from holdfast_sessions import ConfigurationError, FallbackSession

YESTERDAY = date.today() - timedelta(days=1)


def falling_back(hook="holdfast_django.database_sessions", **others):
    return override_settings(HOLDFAST_FALLBACK=hook, HOLDFAST_FALLBACK_SINCE=YESTERDAY, **others)


def stock_store(engine="db", key=None):
    return import_module(f"django.contrib.sessions.backends.{engine}").SessionStore(key)


def stock_login(user, engine="db"):
    with override_settings(SESSION_ENGINE=f"django.contrib.sessions.backends.{engine}"):
        browser = Browser()
        browser.force_login(user)
        return browser.session_id


def user_of(session_id):
    return Browser(session_id).text(lambda request: request.user.pk)


class SettingTests(unittest.TestCase):
    def test_the_date_is_required_and_ends_the_fallback(self):
        now = datetime.now(timezone.utc)
        for since in (None, "soon", 7, now + timedelta(hours=1), date.today() + timedelta(days=3)):
            with self.subTest(since), self.assertRaisesRegex(ConfigurationError, "HOLDFAST_FALLBACK_SINCE"):
                support.unnamed(fallback=print, fallback_since=since)
        dates = (YESTERDAY.isoformat(), now - timedelta(days=29, hours=23), now - timedelta(days=30), "2020-01-01")
        self.assertEqual([support.unnamed(fallback=print, fallback_since=since).active_fallback for since in dates],
                         [print, print, None, None])
        with self.assertLogs("holdfast_sessions", "WARNING") as log:
            self.assertIsNone(support.unnamed(fallback=print, fallback_since="2019-01-01").active_fallback)
        self.assertIn("HOLDFAST_FALLBACK_SINCE", log.output[0])


class DjangoTests(unittest.TestCase):
    def test_both_engines(self):
        for url in support.BACKENDS:
            for engine, hook in (("db", "database_sessions"), ("cached_db", "cached_database_sessions")):
                with self.subTest(url=url, engine=engine), falling_back(f"holdfast_django.{hook}", HOLDFAST_URL=url):
                    key = stock_login(user := new_user(), engine)
                    self.assertEqual([user_of(key), user_of(key)], [str(user.pk)] * 2)
                    self.assertEqual((len(holdfast_django.devices(user)), stock_store(engine, key).load()), (1, {}))

    def test_a_concurrent_request_can_delete_the_row_first(self):
        key, calls = stock_login(user := new_user()), []

        def hook(cookie):
            calls.append(cookie)
            if len(calls) == 1:
                holdfast_django.SessionStore(cookie).load()
            return holdfast_django.database_sessions(cookie)
        with falling_back(hook):
            self.assertEqual((user_of(key), len(calls)), (str(user.pk), 2))

    def test_logouts_hold_even_if_the_row_stays(self):
        def hook(cookie):
            return (found := holdfast_django.database_sessions(cookie)) and FallbackSession(found.data)
        logouts = [lambda user, key: Browser(key).text(auth.logout),
                   lambda user, key: Browser(key).text(lambda request: request.session.flush()),
                   lambda user, key: holdfast_django.SessionStore().delete(key),
                   lambda user, key: holdfast_django.logout_everywhere(user),
                   lambda user, key: (user_of(key), holdfast_django.revoke(
                       user, holdfast_django.devices(user)[0]["handle"]))]
        for url in support.BACKENDS:
            for number, log_out in enumerate(logouts):
                with self.subTest(url=url, number=number), falling_back(hook, HOLDFAST_URL=url):
                    key = stock_login(user := new_user())
                    log_out(user, key)
                    self.assertEqual((user_of(key), holdfast_django.devices(user)), ("None", []))

    @falling_back()
    def test_a_refused_row_is_deleted_and_an_expired_one_is_ignored(self):
        refused, expired = stock_login(user := new_user()), stock_login(new_user())
        holdfast_django.logout_everywhere(user)
        stock_store().model.objects.filter(pk=expired).update(expire_date=datetime.now(timezone.utc))
        self.assertEqual((user_of(refused), user_of(expired), stock_store().exists(refused)), ("None", "None", False))

    def test_data_that_cannot_be_converted_is_logged_and_left_alone(self):
        (cycle := []).append(cycle)
        for value in (b"\xff\x00", {1}, {(1, 2): 3}, YESTERDAY, cycle):
            record = FallbackSession({"a": value}, delete=self.fail)
            with falling_back(lambda _, record=record: record), self.assertLogs("holdfast_sessions"):
                self.assertEqual(Browser(support.unique()).text(lambda request: dict(request.session)), "{}")

    def test_an_invalid_user_is_logged_and_left_alone(self):
        for user in ("*", "x" * 257):
            for record in (FallbackSession({"_auth_user_id": user}, delete=self.fail),
                           FallbackSession({"a": 1}, user, delete=self.fail)):
                with falling_back(lambda _, record=record: record), self.assertLogs("holdfast_sessions"):
                    self.assertEqual(Browser(support.unique()).text(lambda request: dict(request.session)), "{}")

    def test_an_error_in_the_hook_fails_the_request(self):
        for hook in (lambda _: 1 / 0, lambda _: support.use_missing_cache()):
            with falling_back(hook):
                response = Browser(support.unique()).visit(lambda request: request.user.pk)
                self.assertEqual((response.status_code, list(response.cookies)), (500, []))

    def test_an_older_daemon_is_reported(self):
        relay, key = support.Relay(self), stock_login(new_user())
        relay.reject, relay.error = "SESSION.CREATE", "ERR SESSION.CREATE: argument 6 is not a valid option"
        with falling_back(HOLDFAST_URL=relay.path):
            self.assertIn("upgrade holdfastd", str(Browser(key).visit(lambda request: request.user.pk).exc_info[1]))
        self.assertTrue(stock_store().exists(key))


class FlaskTests(unittest.TestCase):
    def setUp(self):
        self.config = {"HOLDFAST_FALLBACK": cookie_sessions, "HOLDFAST_FALLBACK_SINCE": YESTERDAY}

    def site(self, cookie=None, **data):
        site = flask_site.Site(**self.config)
        with site.app.test_request_context():
            signer = SecureCookieSessionInterface().get_signing_serializer(site.app)
            site.cookies["session"] = cookie or signer.dumps(data)
        return site

    def test_requests_with_one_cookie_arrive_at_one_session(self):
        user, text = support.unique(), "".join(support.unique() for _ in range(20))
        first = self.site(_user_id=user, pair=(1, 2), text=text)
        second = self.site(first.cookies["session"])
        first.text(lambda: session.update(a=1))
        self.assertEqual(second.text(lambda: (session["a"], session["pair"], session["text"])), str((1, (1, 2), text)))
        self.assertEqual((first.cookies, len(first.cookies["session"])), (second.cookies, 40))
        self.assertEqual(len(first.holdfast.devices(user)), 1)

    def test_a_logout_holds_for_every_spelling_of_the_cookie(self):
        site = self.site(_user_id=support.unique())
        cookie = site.cookies["session"]
        site.text(site.holdfast.logout)
        self.assertEqual([self.site(each).text(lambda: dict(session)) for each in (cookie, cookie + "=")], ["{}"] * 2)

    def test_an_earlier_cookie_of_the_same_login_does_not_undo_a_logout(self):
        def revoke(site, user):
            site.text(lambda: site.holdfast.revoke(user, site.holdfast.devices(user)[0]["handle"]))
        # A login that Flask-Login has restored from a remember-me cookie has no _id.
        for url, login, end in itertools.product(support.BACKENDS, ({"_id": "laptop"}, {}),
                                                 (lambda site, _: site.text(site.holdfast.logout), revoke)):
            with self.subTest(url=url, login=login, end=end.__name__):
                self.config["HOLDFAST_URL"], user = url, support.unique()
                earlier, latest = (self.site(_user_id=user, cart=cart, **login) for cart in (1, 2))
                end(latest, user)
                self.assertEqual((earlier.text(lambda: dict(session)), latest.holdfast.devices(user)), ("{}", []))

    def test_an_earlier_cookie_gets_no_session_before_the_logout_either(self):
        user = support.unique()
        earlier, latest = (self.site(_user_id=user, _id="laptop", awaits_code=flag) for flag in (True, False))
        self.assertEqual([site.text(lambda: session.get("awaits_code")) for site in (latest, earlier, latest)],
                         ["False", "None", "False"])

    def test_apps_that_share_a_user_each_adopt_their_cookie(self):
        user = support.unique()
        for name in ("shop", "forum"):
            site = self.site(_user_id=user, _id="laptop", app=name)
            site.app.name = name
            self.assertEqual(site.text(lambda: session.get("app")), name)

    def test_a_logout_leaves_the_other_devices_logged_in(self):
        for key, device_key in (("_user_id", "_id"), ("user", "cart")):
            self.config["HOLDFAST_USER_KEY"], user = key, support.unique()
            laptop, phone = (self.site(**{key: user, device_key: device}) for device in ("laptop", "phone"))
            laptop.text(laptop.holdfast.logout)
            self.assertEqual(phone.text(lambda: "phone" in session.values()), "True")
            self.assertEqual(len(phone.holdfast.devices(user)), 1)

    def test_once_per_user_needs_nothing_that_identifies_the_login(self):
        self.config.update(HOLDFAST_FALLBACK=lambda cookie: cookie_sessions(cookie, once_per_user=True),
                           HOLDFAST_USER_KEY="user")
        user = support.unique()
        earlier, latest = (self.site(user=user, cart=cart) for cart in (1, 2))
        self.assertEqual(latest.text(lambda: (session["cart"], latest.holdfast.logout())), "(2, None)")
        self.assertEqual(earlier.text(lambda: dict(session)), "{}")

    def test_the_adopted_cookie_still_works_after_its_claim_has_expired(self):
        relay, user = support.Relay(self), support.unique()
        self.config["HOLDFAST_URL"] = relay.path
        earlier, latest = (self.site(_user_id=user, _id="laptop", cart=cart) for cart in (1, 2))
        self.assertEqual(self.site(latest.cookies["session"]).text(lambda: session["cart"]), "2")
        claim = next(request for request in relay.requests if b"SESSION.CREATE" in request).split(b"\r\n")[8]
        self.assertEqual(support.call("SESSION.DESTROY", claim)[0], 1)
        self.assertEqual([site.text(lambda: session.get("cart")) for site in (earlier, latest)], ["None", "2"])

    def test_equal_anonymous_cookies_share_no_session(self):
        first = self.site(language="en")
        second = self.site(first.cookies["session"])
        first.text(lambda: session.update(awaits_code="ann"))
        self.assertEqual(second.text(lambda: dict(session)), "{'language': 'en'}")

    def test_a_guests_slow_read_leaves_a_concurrent_change_alone(self):
        for change in ({"cart": 7}, {"_user_id": support.unique()}):
            site = self.site(language="en")
            site.text(lambda site=site, change=change: (session["language"], site.text(lambda: session.update(change))))
            self.assertEqual(site.text(lambda change=change: dict(session) == {"language": "en", **change}), "True")

    def test_a_guest_who_only_reads_keeps_the_session_after_the_fallback(self):
        for config in ({}, {**self.config, "HOLDFAST_FALLBACK_SINCE": "2020-01-01"}):
            site, relay = self.site(language="en"), support.Relay(self)
            site.text(lambda: session["language"])
            later = flask_site.Site(**config, HOLDFAST_URL=relay.path, HOLDFAST_SESSION_LOCK=False)
            later.cookies = site.cookies
            response = later.visit(lambda: session.get("language"))
            self.assertEqual((response.text, response.headers.get("Set-Cookie"), relay.take()), ("en", None, ["GET"]))
            later.text(lambda: session.update(cart=7))
            self.assertEqual((list(later.cookies), later.text(lambda: len(session))), (["session"], "2"))

    def test_a_guests_slow_read_leaves_a_later_read_and_change_alone(self):
        site = self.site(language="en")
        site.text(lambda: (
            session["language"], site.text(lambda: session["language"]), site.text(lambda: session.update(cart=7))))
        self.assertEqual((site.text(lambda: session.get("cart")), list(site.cookies)), ("7", ["session"]))

    def test_a_cookie_that_an_old_worker_changed_wins_over_a_guests_earlier_read(self):
        site = self.site(language="en")
        site.text(lambda: session["language"])
        site.cookies.update(self.site(language="de").cookies)
        self.assertEqual(site.text(lambda: session["language"]), "de")

    def test_a_logout_ends_the_session_that_a_guests_read_adopted(self):
        site = self.site(language="en")
        site.text(lambda: session["language"])
        copied = site.cookies
        site.text(site.holdfast.logout)
        self.assertEqual(site.cookies, {})
        site.cookies = copied
        self.assertEqual(site.text(lambda: dict(session)), "{}")

    def test_a_logout_of_everybody_covers_a_guests_cookie(self):
        relay = support.Relay(self)
        # A real one would affect the other tests for 30 days.
        relay.reject, relay.error = "SESSION.CREATE", "NOSESSION logout"
        self.config["HOLDFAST_URL"] = relay.path
        self.assertEqual(self.site(is_admin=True).text(lambda: dict(session)), "{}")

    def test_a_hook_can_choose_a_guests_id(self):
        chosen = support.unique()
        self.config["HOLDFAST_FALLBACK"] = lambda cookie: dataclasses.replace(cookie_sessions(cookie), id=chosen)
        site = self.site(language="en")
        self.assertEqual((site.text(lambda: session["language"]), site.cookies["session"]), ("en", chosen))

    def test_emptying_a_guests_session_removes_its_signed_cookie(self):
        cleared, emptied = self.site(language="en"), self.site(language="en")
        cleared.text(lambda: session.clear())
        emptied.text(lambda: session.pop("language"))
        self.assertEqual((cleared.cookies, len(emptied.cookies["session"]), emptied.text(lambda: dict(session))),
                         ({}, 40, "{}"))

    def test_a_rotation_or_a_refresh_replaces_a_guests_signed_cookie(self):
        rotated, refreshed = self.site(language="en"), self.site(language="en", _permanent=True)
        for site, action in ((rotated, rotated.holdfast.rotate), (refreshed, lambda: session["language"])):
            site.text(action)
            self.assertEqual((len(site.cookies["session"]), site.text(lambda: session["language"])), (40, "en"))

    def test_forged_and_expired_cookies_are_ignored(self):
        cookie = self.site(_user_id=support.unique()).cookies["session"]
        with mock.patch("itsdangerous.TimestampSigner.get_timestamp", return_value=1_600_000_000):
            expired = self.site(_user_id=support.unique())
        for site in (self.site("x" + cookie), self.site("."), expired):
            self.assertEqual(site.text(lambda: dict(session)), "{}")

    def test_a_slow_first_request_leaves_a_newer_cookie_alone(self):
        slow = self.site(_user_id=support.unique())
        quick = self.site(slow.cookies["session"])
        response = slow.visit(lambda: (session["_user_id"], quick.text(quick.holdfast.rotate)))
        self.assertEqual((response.status_code, response.headers.get("Set-Cookie")), (200, None))


class StarletteTests(unittest.TestCase):
    def test_an_asynchronous_hook(self):
        user, cookie = support.unique(), support.unique()
        rows = {cookie: {"cart": 7}}

        async def delete():
            del rows[cookie]

        async def hook(key):
            return FallbackSession(rows[key], user, delete=delete)
        holdfast = holdfast_starlette.Holdfast(
            support.URL, namespace="-", user_key=False, fallback=hook, fallback_since=YESTERDAY)

        async def app(scope, *rest):
            await PlainTextResponse(str(scope["session"]))(scope, *rest)

        async def visit():
            browser = AsgiBrowser(holdfast_starlette.SessionMiddleware(app, holdfast), session=cookie)
            try:
                return await browser.get(), await browser.get(), len(await holdfast.devices(user))
            finally:
                await holdfast.close()
        self.assertEqual((asyncio.run(visit()), rows), (("{'cart': 7}", "{'cart': 7}", 1), {}))

# SPDX-License-Identifier: Apache-2.0
"""Behavior that is specific to Django."""
import asyncio
import contextlib
import pickle
import sys
import unittest
from datetime import timedelta
from unittest import mock

import django
import django_site
import redis
import support
from asgiref.sync import sync_to_async
from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.base import UpdateError
from django.core import checks
from django.db import transaction
from django.http import HttpResponse, StreamingHttpResponse
from django.test import AsyncClient, RequestFactory, override_settings
from django_site import Browser, new_user

import holdfast_django
from holdfast_django import SessionConflictError, SessionStore
from holdfast_sessions import session_writer


class PickleSerializer:
    dumps, loads = staticmethod(pickle.dumps), staticmethod(pickle.loads)


STOCK_MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware", *settings.MIDDLEWARE[1:]]


def login_middleware(get_response):
    """Logs in before the view, as RemoteUserMiddleware does."""
    def middleware(request):
        auth.login(request, auth.get_user_model().objects.get(pk=request.GET["user"]))
        return get_response(request)
    return middleware


def logged_in(user):
    browser = Browser()
    browser.text(lambda request: auth.login(request, user))
    return browser


def store(request, **values):
    for key, value in values.items():
        request.session[key] = value


class LoginTests(unittest.TestCase):
    def test_an_anonymous_user_has_no_sessions(self):
        user = auth.models.AnonymousUser()
        results = [holdfast_django.devices(user), holdfast_django.revoke(user, "0" * 24).count,
                   holdfast_django.logout_everywhere(user).count]
        self.assertEqual(results, [[], 0, 0])

    def test_the_signal_sees_the_final_id(self):
        seen = []

        def receiver(request, **_):
            seen.append(request.session.session_key)
        auth.user_logged_in.connect(receiver)
        self.addCleanup(auth.user_logged_in.disconnect, receiver)
        user = new_user()
        self.assertEqual([logged_in(user).session_id], seen)
        with override_settings(HOLDFAST_SESSION_LIMIT=1, HOLDFAST_SESSION_LIMIT_POLICY="reject"):
            self.assertEqual(Browser().visit(lambda request: auth.login(request, user)).status_code, 409)
        self.assertEqual(len(seen), 1)

    def test_the_new_session_can_be_listed_and_deleted_before_it_is_saved(self):
        browser, user = Browser(), new_user()
        self.assertEqual(browser.text(lambda request: (
            auth.login(request, user), request.session.exists(request.session.session_key),
            [device["current"] for device in holdfast_django.devices(user, request.session)])), "(None, True, [True])")
        browser.text(lambda request: (auth.login(request, user), request.session.delete()))
        self.assertEqual(holdfast_django.devices(user), [])

    @override_settings(HOLDFAST_REMEMBER_COOKIES=["remember"])
    def test_a_password_change_without_a_remember_me_hook_revokes_and_logs(self):
        logged_in(user := new_user())
        user.set_password("new")
        with self.assertLogs("holdfast_sessions", "ERROR") as log:
            user.save()
        self.assertEqual(holdfast_django.devices(user), [])
        self.assertIn("HOLDFAST_INVALIDATE_REMEMBER_TOKENS", log.output[0])

    def test_a_logout_everywhere_revokes_the_requests_own_login(self):
        # Django's own middleware responds with 400 if the session was deleted during the request.
        for middleware, status in ((settings.MIDDLEWARE, 200), (STOCK_MIDDLEWARE, 400)):
            with self.subTest(middleware[0]), override_settings(MIDDLEWARE=middleware):
                browser, user, counts = Browser(), new_user(), []

                def log_in(request, user=user, counts=counts):
                    auth.login(request, user)
                    counts.extend(holdfast_django.logout_everywhere(each).count for each in (new_user(), user))
                self.assertEqual((browser.visit(log_in).status_code, counts), (status, [0, 1]))
                self.assertEqual((holdfast_django.devices(user), browser.text(lambda request: request.user.pk)),
                                 ([], "None"))

    def test_another_requests_logout_everywhere_revokes_a_login_in_flight(self):
        for middleware in (settings.MIDDLEWARE, STOCK_MIDDLEWARE):
            for is_repeated in (False, True):
                with self.subTest(middleware[0], is_repeated=is_repeated), override_settings(MIDDLEWARE=middleware):
                    user = new_user()
                    browser = logged_in(user) if is_repeated else Browser()

                    def log_in(request, user=user):
                        auth.login(request, user)
                        support.in_thread(lambda: holdfast_django.logout_everywhere(user))
                        with contextlib.suppress(UpdateError):
                            request.session.save()
                    self.assertLess(browser.visit(log_in).status_code, 500)
                    self.assertEqual((holdfast_django.devices(user), browser.text(lambda request: request.user.pk)),
                                     ([], "None"))

    def test_a_login_after_a_logout_everywhere_succeeds(self):
        browser = logged_in(user := new_user())
        browser.text(lambda request: (
            request.user.pk, holdfast_django.logout_everywhere(user), auth.login(request, user)))
        self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))

    def test_a_password_change_updates_the_device_list(self):
        def change(request):
            request.user.set_password("new")
            request.user.save()
            auth.update_session_auth_hash(request, request.user)
        for middleware in (settings.MIDDLEWARE, STOCK_MIDDLEWARE):
            for view in (change, transaction.atomic(change)):
                with self.subTest(middleware[0]), override_settings(
                        MIDDLEWARE=middleware, HOLDFAST_INVALIDATE_REMEMBER_TOKENS=lambda user: user.save()):
                    browser = logged_in(user := new_user())
                    logged_in(user)
                    browser.text(view)
                    self.assertEqual(len(holdfast_django.devices(user)), 1)
                    self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))

    def test_only_a_committed_password_change_revokes(self):
        logged_in(user := new_user())
        user.save()
        with self.assertRaises(ZeroDivisionError), transaction.atomic():
            user.set_password("rolled back")
            user.save()
            raise ZeroDivisionError
        self.assertEqual(len(holdfast_django.devices(user)), 1)
        user.set_password("reset")
        user.save()
        self.assertEqual(holdfast_django.devices(user), [])

    def test_a_password_change_works_without_autocommit(self):
        logged_in(user := new_user())
        transaction.set_autocommit(False)
        try:
            user.set_password("new")
            user.save()
        finally:
            transaction.commit()
            transaction.set_autocommit(True)
        self.assertEqual(holdfast_django.devices(user), [])

    def test_a_failed_revocation_does_not_fail_a_password_change(self):
        for url in (support.MISSING_SOCKET, ""):
            with self.subTest(url), override_settings(HOLDFAST_URL=url):
                user = new_user()
                user.set_password("new")
                with self.assertLogs("holdfast_sessions", "ERROR"):
                    user.save()
                user.refresh_from_db()
                self.assertTrue(user.check_password("new"))

    def test_other_models_with_a_password_need_no_user_model(self):
        group = auth.models.Group.objects.create(name=support.unique())
        group._password, group.name = "secret", support.unique()
        with mock.patch("django.conf.settings.AUTH_USER_MODEL", "missing.User"):
            group.save()
        self.assertEqual(auth.models.Group.objects.get(pk=group.pk).name, group.name)

    def test_a_hash_upgrade_revokes_nothing(self):
        logged_in(user := new_user())
        with mock.patch("django.contrib.auth.hashers.MD5PasswordHasher.must_update", return_value=True):
            self.assertNotEqual(auth.authenticate(username=user.username, password="right").password, user.password)
        self.assertEqual(len(holdfast_django.devices(user)), 1)

    def test_the_contracts_names(self):
        browser = logged_in(user := new_user())
        logged_in(user)
        self.assertEqual(browser.text(holdfast_django.logout_others), "Revocation(count=1, state='confirmed')")
        handle = holdfast_django.devices(user)[0]["handle"]
        self.assertEqual([bool(asyncio.run(holdfast_django.arevoke(user, handle))) for _ in range(2)], [True, False])
        self.assertEqual(holdfast_django.count_failed_login(user), 1)

    def test_a_rejected_login_in_a_middleware_gives_409(self):
        logged_in(user := new_user())
        with override_settings(HOLDFAST_SESSION_LIMIT=1, HOLDFAST_SESSION_LIMIT_POLICY="reject",
                               MIDDLEWARE=[*settings.MIDDLEWARE, f"{__name__}.login_middleware"]):
            self.assertEqual(Browser().get("/", {"user": user.pk}).status_code, 409)

    def test_a_repeated_login_changes_the_id(self):
        user = new_user()
        browser = logged_in(user)
        first = browser.session_id
        browser.text(lambda request: auth.login(request, user))
        self.assertNotEqual(browser.session_id, first)
        self.assertEqual(len(holdfast_django.devices(user)), 1)

    def test_a_login_changes_the_id_once(self):
        relay, user = support.Relay(self), new_user()

        def log_in(browser):
            browser.text(lambda request: auth.login(request, user))
            return relay.take()
        with override_settings(HOLDFAST_URL=relay.path):
            browser = Browser(support.create('{"cart":1}'))
            self.assertEqual([log_in(Browser()), log_in(browser), log_in(browser)],
                             [["CREATE", "SET"], *[["GET", "REGENERATE", "SET"]] * 2])
            self.assertFalse(any(b"REGENERATE" in each and b"cart" in each for each in relay.requests))
            if django.VERSION >= (5, 1):
                client = AsyncClient()
                client.cookies["sessionid"] = support.create('{"cart":1}')
                django_site.actions.append(lambda request: auth.alogin(request, user))
                asyncio.run(client.get("/async"))
                self.assertEqual(relay.take(), ["GET", "REGENERATE", "SET"])

    def test_a_lifetime_that_is_set_around_a_login_applies(self):
        user = new_user()
        for before, after, days in ((None, 90, 90), (90, None, 90), (90, 0, 14), (2, 3, 3)):
            def log_in(request, before=before, after=after):
                if before is not None:
                    request.session.set_expiry(before * 86_400)
                auth.login(request, user)
                if after is not None:
                    request.session.set_expiry(after * 86_400 or None)
            for browser in (Browser(), Browser(support.create("{}")), logged_in(user)):
                browser.text(log_in)
                self.assertEqual(round(support.call("SESSION.GET", browser.session_id)[3] / 86_400_000), days)

    @override_settings(HOLDFAST_SESSION_LOCK_WAIT=0)
    def test_a_login_does_not_wait_for_another_requests_lock(self):
        browser, user = Browser(key := support.create('{"a":1}')), new_user()
        browser.text(lambda request: (
            request.session["a"], support.call("SESSION.LOCK", key, "TTL", 60_000), auth.login(request, user)))
        self.assertEqual(support.call("SESSION.GET", browser.session_id)[2].decode(), str(user.pk))

    def test_a_rotation_does_not_revive_a_revoked_login(self):
        user = new_user()
        Browser().text(lambda request: (
            auth.login(request, user), holdfast_django.logout_everywhere(user), request.session.cycle_key()))
        self.assertEqual(holdfast_django.devices(user), [])

    def test_a_login_keeps_a_concurrent_write(self):
        for url in support.BACKENDS:
            with self.subTest(url), override_settings(HOLDFAST_URL=url):
                browser, user = Browser(), new_user()
                browser.text(lambda request: store(request, kept=1, gone=1))

                def log_in(request, user=user, session_id=browser.session_id):
                    store(request, mine=1)
                    Browser(session_id).text(lambda other: (store(other, kept=True), other.session.pop("gone")))
                    auth.login(request, user)
                browser.text(log_in)
                self.assertEqual(browser.text(lambda request: [request.session.get(key) for key in (
                    "kept", "gone", "mine")]), "[True, None, 1]")

    def test_a_password_change_keeps_only_this_session(self):
        user = new_user()
        browser, other = logged_in(user), logged_in(user)
        thief = Browser(browser.session_id)

        def change(request):
            request.user.set_password("new")
            request.user.save()
            auth.update_session_auth_hash(request, request.user)
        browser.text(change)
        self.assertEqual([each.text(lambda request: request.user.pk) for each in (browser, other, thief)],
                         [str(user.pk), "None", "None"])

    def test_the_test_client_logs_in_and_edits_the_session(self):
        for url in support.BACKENDS:
            with self.subTest(url), override_settings(HOLDFAST_URL=url, HOLDFAST_SESSION_LOCK=True):
                browser, user = Browser(), new_user()
                session = browser.session
                session.clear()
                session["a"] = 1
                session.save()
                browser.force_login(user)
                self.assertEqual(browser.text(lambda request: (request.user.pk, request.session["a"])),
                                 f"({user.pk}, 1)")
                browser.logout()
                self.assertEqual(holdfast_django.devices(user), [])

    def test_failed_logins_are_counted_by_primary_key(self):
        user = new_user()
        self.assertIsNone(auth.authenticate(username=user.username, password="wrong"))
        with override_settings(HOLDFAST_COUNT_FAILED_LOGINS=True):
            for name in (user.username, user.username, "", "*", "x" * 5000):
                self.assertIsNone(auth.authenticate(username=name, password="wrong"))
        self.assertEqual(holdfast_django.count_failed_login(user), 3)

    def test_remember_me_hook_and_cookies(self):
        user, live = new_user(), []
        browser = logged_in(user)
        browser.cookies["remember"] = "token"
        with override_settings(
                HOLDFAST_REMEMBER_COOKIES=["remember"],
                HOLDFAST_INVALIDATE_REMEMBER_TOKENS=lambda user: live.append(len(holdfast_django.devices(user)))):
            self.assertEqual((holdfast_django.logout_everywhere(user).count, live), (1, [1]))
            self.assertEqual(browser.visit(auth.logout).cookies["remember"]["max-age"], 0)

    def test_no_user_id_means_all_users(self):
        for user in ("*", "", None):
            self.assertRaises(ValueError, holdfast_django.logout_everywhere, user)

    def test_a_malformed_handle_revokes_nothing(self):
        user = new_user()
        logged_in(user)
        self.assertEqual([holdfast_django.revoke(user, handle).count for handle in ("", "é" * 24, "0" * 24)], [0] * 3)


class FailedLoginTests(unittest.TestCase):
    def check_nothing_is_stored(self, status, finish):
        for has_session in (False, True):
            browser, user = Browser(), new_user()
            if has_session:
                browser.text(lambda request: store(request, cart=1))

            def log_in(request, user=user):
                store(request, before=1)
                auth.login(request, user)
                return finish(request)
            self.assertEqual(browser.visit(log_in).status_code, status)
            self.assertEqual(browser.text(lambda request: dict(request.session)),
                             "{'cart': 1}" if has_session else "{}")
            self.assertEqual((holdfast_django.devices(user), "remember" in browser.cookies), ([], False))

    def test_an_exception_stores_nothing(self):
        for url in support.BACKENDS:
            with self.subTest(url), override_settings(HOLDFAST_URL=url):
                self.check_nothing_is_stored(500, lambda request: (store(request, awaits_code=True), 1 / 0))

    def test_a_failed_save_stores_nothing(self):
        self.check_nothing_is_stored(500, lambda request: store(request, awaits_code=object()))

    def test_an_early_save_is_undone(self):
        self.check_nothing_is_stored(500, lambda request: (request.session.save(), 1 / 0))

    @override_settings(HOLDFAST_REMEMBER_COOKIES=["remember"])
    def test_an_error_status_sets_no_remember_me_cookie(self):
        def respond(_):
            response = HttpResponse(status=502)
            response.set_cookie("remember", "token")
            return response
        self.check_nothing_is_stored(502, respond)

    @override_settings(HOLDFAST_SESSION_LIMIT=1)
    def test_no_device_is_evicted(self):
        user = new_user()
        browser = logged_in(user)
        Browser().visit(lambda request: (auth.login(request, user), 1 / 0))
        self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))

    def test_the_login_and_later_changes_are_one_write(self):
        relay, user = support.Relay(self), new_user()
        with override_settings(HOLDFAST_URL=relay.path):
            browser = Browser()
            browser.text(lambda request: (auth.login(request, user), store(request, awaits_code=True)))
            self.assertEqual([b"awaits_code" in each for each in relay.requests if b"_auth_user_id" in each], [True])
            self.assertEqual(browser.text(lambda request: (request.user.pk, request.session["awaits_code"])),
                             f"({user.pk}, True)")


class OtherComponentTests(unittest.TestCase):
    def test_keys_fit_djangos_column(self):
        browser = Browser()
        for action in (lambda request: store(request, a=1), lambda request: request.session.cycle_key(),
                       lambda request: auth.login(request, new_user())):
            browser.text(action)
            self.assertLessEqual(len(browser.session_id), 40)

    def test_the_apps_own_redis_error_is_reported(self):
        response = Browser().visit(lambda _: support.use_missing_cache())
        self.assertEqual(response.status_code, 500)
        self.assertIsInstance(response.exc_info[1], redis.ConnectionError)

    def test_only_the_visitors_own_session_is_extended(self):
        relay, own, other = support.Relay(self), support.create('{"a":1}'), support.create('{"a":2}')
        with override_settings(HOLDFAST_URL=relay.path):
            self.assertEqual(Browser(own).text(lambda request: (request.session["a"], SessionStore(other)["a"])),
                             "(1, 2)")
            SessionStore(own).load()
        self.assertEqual([b"NOTOUCH" in request for request in relay.requests if b"SESSION.GET" in request],
                         [False, True, True])

    def test_with_djangos_own_middleware_only_the_visitors_session_is_extended(self):
        relay, own, other = support.Relay(self), support.create('{"a":1}'), support.create('{"a":2}')

        def look(request):
            return request.session["a"], SessionStore(other)["a"]
        with override_settings(HOLDFAST_URL=relay.path, MIDDLEWARE=STOCK_MIDDLEWARE):
            Browser(own).text(look)
            django_site.actions.append(look)
            client = AsyncClient()
            client.cookies["sessionid"] = own
            asyncio.run(client.get("/"))
            SessionStore(own).load()
        self.assertEqual([b"SLIDE" in request for request in relay.requests if b"SESSION.GET" in request],
                         [True, False, True, False, False])

    @override_settings(HOLDFAST_SESSION_BIND="enforce")
    def test_only_lookups_skip_the_binding(self):
        key = logged_in(user := new_user()).session_id

        def look(_):
            return SessionStore(key).get(auth.SESSION_KEY)

        def replace(request):
            request.session = SessionStore(key)
            return request.session.get(auth.SESSION_KEY)

        def from_elsewhere(action, cookie=None, **headers):
            browser = Browser(cookie)
            browser.defaults.update(REMOTE_ADDR="127.0.0.2", **headers)
            return browser.text(action)

        def look_as(viewer):
            browser = Browser()
            browser.defaults.update(REMOTE_ADDR="127.0.0.2")
            browser.text(lambda request: auth.login(request, viewer))
            return browser.text(lambda request: request.session.get(auth.SESSION_KEY) and look(request))
        self.assertEqual([Browser(key).text(look), look_as(user)], [str(user.pk)] * 2)
        # The key could have come from the request's body.
        self.assertEqual([from_elsewhere(look), look_as(new_user())], ["None"] * 2)
        self.assertEqual([from_elsewhere(look, key), from_elsewhere(look, HTTP_X_SESSION_TOKEN=key),
                          from_elsewhere(replace)], ["None"] * 3)
        django_site.actions.append(look)
        escaped = f"{key[:9]}%{ord(key[9]):x}{key[10:]}"
        self.assertEqual(Browser().get(f"/?key={escaped}", REMOTE_ADDR="127.0.0.2").content, b"None")
        with mock.patch.dict("sys.modules"):
            sys.modules.pop("channels.sessions", None)
            self.assertEqual(look(None), str(user.pk))

    @override_settings(HOLDFAST_SESSION_BIND="enforce")
    def test_a_socket_never_skips_the_binding(self):
        key = logged_in(user := new_user()).session_id

        async def read(*_):
            return SessionStore(key).get(auth.SESSION_KEY)

        def connect(app, address, **scope):
            return asyncio.run(app({"client": (address, 1), **scope}, None, None))
        wrapped = holdfast_django.ASGIMiddleware(read)
        # Channels decodes the escapes of a quoted cookie.
        cookies = (f"sessionid={key}", f'sessionid="{key[:9]}\\{ord(key[9]):03o}{key[10:]}"')
        scopes = [{"path": f"/socket/{key}"}, *({"headers": [(b"cookie", each.encode())]} for each in cookies)]
        with mock.patch.dict("sys.modules", {"channels.sessions": None}):
            for scope in scopes:
                with self.subTest(scope):
                    self.assertEqual([connect(wrapped, address, **scope) for address in ("127.0.0.1", "127.0.0.2")],
                                     [str(user.pk), None])
            self.assertEqual(connect(wrapped, None, type="channel"), str(user.pk))
            # Another route can lack the driver's middleware, or have it inside Channels' own.
            with self.assertLogs("holdfast_sessions", "WARNING") as log:
                self.assertIsNone(connect(read, "127.0.0.2"))
        self.assertIn("no client IP address", log.output[0])


class SaveTests(unittest.TestCase):
    def test_only_changes_and_refreshes_are_written(self):
        relay = support.Relay(self)
        with override_settings(HOLDFAST_URL=relay.path, HOLDFAST_SESSION_LOCK=False):
            browser = Browser()
            browser.text(lambda request: store(request, a=1))
            relay.take()
            response = browser.visit(lambda request: store(request, a=1))
            self.assertEqual((relay.take(), list(response.cookies), response["Vary"]), (["GET"], [], "Cookie"))
            response = browser.visit(lambda request: setattr(request.session, "modified", True))
            self.assertEqual((relay.take(), list(response.cookies)), (["GET", "SET"], ["sessionid"]))
            browser.text(lambda request: None)
            self.assertEqual(relay.take(), [])
            with override_settings(SESSION_SAVE_EVERY_REQUEST=True):
                self.assertEqual(list(browser.visit(lambda request: None).cookies), ["sessionid"])
                self.assertEqual(list(Browser().visit(lambda request: None).cookies), [])

    def test_a_second_save_keeps_merged_keys(self):
        for url in support.BACKENDS:
            with self.subTest(url), override_settings(HOLDFAST_URL=url):
                first = SessionStore()
                first.create()
                second = SessionStore(first.session_key)
                for session, key in ((second, "a"), (first, "b"), (first, "c")):
                    session[key] = 1
                    session.save()
                self.assertEqual(SessionStore(first.session_key).load(), {"a": 1, "b": 1, "c": 1})

    @override_settings(SESSION_SERIALIZER=f"{__name__}.PickleSerializer")
    def test_another_serializer_merges_or_fails_the_request(self):
        browser = Browser()
        browser.text(lambda request: store(request, a={1}))

        def overlap(request):
            store(request, mine=request.session.get("mine", 0) + 1)
            Browser(browser.session_id).text(lambda other: store(other, theirs=other.session.get("theirs", 0) + 1))
        browser.text(overlap)
        self.assertEqual(SessionStore(browser.session_id).load(), {"a": {1}, "mine": 1, "theirs": 1})
        with mock.patch.object(session_writer, "MERGES_MAX", 1):
            response = browser.visit(overlap)
        self.assertEqual((response.status_code, response.exc_info[0]), (500, SessionConflictError))

    def test_an_error_response_carries_the_new_id(self):
        relay, user = support.Relay(self), new_user()
        failures = [(500, lambda _: 1 / 0), (500, lambda request: store(request, a=object())),
                    (503, lambda request: store(request, a=1))]
        with override_settings(HOLDFAST_URL=relay.path):
            browser = logged_in(user)
            relay.reject = "SESSION.SET"
            for status, fail in failures:
                response = browser.visit(lambda request, fail=fail: (request.session.cycle_key(), fail(request)))
                self.assertEqual(response.status_code, status)
                self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))

    def test_an_error_after_a_saved_rotation_keeps_the_login(self):
        browser = logged_in(user := new_user())
        response = browser.visit(lambda request: (
            request.session.cycle_key(), store(request, a=1), request.session.save(), store(request, b=1), 1 / 0))
        self.assertEqual(response.status_code, 500)
        self.assertEqual(browser.text(lambda request: (request.user.pk, *map(request.session.get, "ab"))),
                         f"({user.pk}, 1, None)")

    def test_a_lost_reply_does_not_log_the_user_out(self):
        relay, user = support.Relay(self), new_user()
        with override_settings(HOLDFAST_URL=relay.path):
            browser = logged_in(user)
            for action in (lambda request: request.session.cycle_key(), lambda request: auth.login(request, user)):
                relay.lose = "SESSION.REGENERATE"
                browser.text(action)
                self.assertIsNone(relay.lose)
                self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))
                self.assertEqual(len(holdfast_django.devices(user)), 1)

    def test_a_superseded_session_still_has_a_key(self):
        browser = Browser(support.create('{"a":1}'))
        stale = Browser(browser.session_id)
        browser.text(lambda request: auth.login(request, new_user()))

        def ensure_key(request):
            if not request.user.is_authenticated and not request.session.session_key:
                request.session.save()
        response = stale.visit(ensure_key)
        self.assertEqual((response.status_code, list(response.cookies)), (200, []))

    def test_rotation_does_not_extend_the_absolute_lifetime(self):
        session = SessionStore(support.create("{}", "ABSOLUTE", 1000))
        session.cycle_key()
        self.assertLessEqual(support.call("SESSION.GET", session.session_key)[3], 1_000_000)

    @unittest.skipIf(django.VERSION < (4, 1), "earlier versions cannot store a date as JSON")
    def test_a_fixed_expiry_date_is_enforced(self):
        session = SessionStore(support.create('{"a":1,"_session_expiry":"2020-01-01T00:00:00+00:00"}'))
        self.assertEqual((session.load(), session.session_key), ({}, None))
        session.set_expiry(timedelta(days=2))
        session.save()
        self.assertEqual(round(support.call("SESSION.GET", session.session_key)[3] / 86_400_000), 2)

    def test_a_slow_request_extends_its_lock(self):
        relay = support.Relay(self)
        browser = Browser(support.create('{"a":1}'))
        with override_settings(HOLDFAST_URL=relay.path, HOLDFAST_SESSION_LOCK=True), support.frequent_extensions():
            browser.text(lambda request: (request.session.cycle_key(), support.wait_until(
                lambda: relay.has_extended(request.session.session_key))))
        self.assertFalse(support.is_locked(browser.session_id))

    @override_settings(HOLDFAST_SESSION_LOCK=True)
    def test_the_lock_ends_with_the_view(self):
        browser = Browser(support.create('{"a":1}'))
        response = browser.visit(lambda request: StreamingHttpResponse(str(request.session["a"]) for _ in range(1)))
        self.assertEqual((list(response.streaming_content), support.is_locked(browser.session_id)), ([b"1"], False))
        self.assertEqual(browser.text(lambda request: (
            auth.login(request, new_user()), request.session.save(),
            support.is_locked(request.session.session_key))[2]), "True")
        self.assertFalse(support.is_locked(browser.session_id))

    @override_settings(HOLDFAST_SESSION_LOCK=True)
    def test_a_view_that_replaces_the_session_does_not_keep_the_lock(self):
        def replace(request):
            self.assertEqual((request.session["a"], support.is_locked(request.session.session_key)), (1, True))
            request.session = SessionStore(request.session.session_key)
        endings = (
            ("nothing", lambda _: None, 200), ("change", lambda request: store(request, b=2), 200),
            ("login", lambda request: auth.login(request, new_user()), 200),
            ("exception", lambda _: support.fail(ValueError()), 500))
        for name, ending, status in endings:
            with self.subTest(name):
                browser = Browser(support.create('{"a":1}'))
                response = browser.visit(lambda request, ending=ending: (replace(request), ending(request)))
                self.assertEqual((response.status_code, support.is_locked(browser.session_id)), (status, False))
                self.assertNotIsInstance(response.exc_info and response.exc_info[1], AssertionError)
                self.assertEqual(browser.text(lambda request: request.session["a"]), "1")

    @override_settings(SESSION_SAVE_EVERY_REQUEST=True, HOLDFAST_SESSION_LOCK_WAIT=0)
    def test_a_request_that_never_uses_the_session_takes_no_lock_or_turn(self):
        for lock in (True, None):
            relay, browser = support.Relay(self), Browser(support.create('{"a":1}'))
            support.call("SESSION.LOCK", browser.session_id)
            with self.subTest(lock=lock), override_settings(HOLDFAST_URL=relay.path, HOLDFAST_SESSION_LOCK=lock):
                response = browser.visit(lambda _: None)
                self.assertEqual((response.status_code, list(response.cookies)), (200, ["sessionid"]))
                self.assertNotIn("LOCK", relay.take())
                self.assertNotIn(b"\r\nTURN\r\n", b"".join(relay.requests))


class CompatibilityTests(unittest.TestCase):
    def test_sessions_of_the_single_file_driver(self):
        user = new_user()
        session = SessionStore(support.create(f'{{"_auth_user_id":"{user.pk}","a":"\\u00fc"}}', "USER", user.pk))
        key, session["b"] = session.session_key, [session["a"]]
        session.save()
        self.assertEqual(support.call("SESSION.GET", key)[0].decode(),
                         f'{{"_auth_user_id":"{user.pk}","a":"\\u00fc","b":["\\u00fc"]}}')
        self.assertLessEqual({"handle", "created", "seen", "ttl", "ip", "meta"},
                             holdfast_django.devices(user)[0].keys())

    def test_a_session_without_its_user_is_indexed_but_not_revived(self):
        user = new_user()
        live, revoked = (SessionStore(support.create(f'{{"_auth_user_id":"{user.pk}"}}')) for _ in range(2))
        live["a"] = revoked["a"] = 1
        support.call("SESSION.DESTROY", revoked.session_key)
        self.assertRaises(UpdateError, revoked.save)
        live.save()
        self.assertEqual(holdfast_django.logout_everywhere(user).count, 1)


class AsgiTests(unittest.TestCase):
    @unittest.skipIf(django.VERSION < (5, 1), "earlier versions have no asynchronous session API")
    @override_settings(HOLDFAST_SESSION_LOCK=True)
    def test_an_asynchronous_view(self):
        user = new_user()
        logged_in(user)

        async def log_in(request):
            await request.session.aset("a", 1)
            await auth.alogin(request, user)
            return (await holdfast_django.alogout_everywhere(user, but=request.session)).count

        async def look(request):
            devices = await holdfast_django.adevices(await request.auser(), request.session)
            return await request.session.aget("a"), [device["current"] for device in devices]

        async def visit():
            client = AsyncClient()
            django_site.actions += [auth.alogout, look, log_in]
            return [(await client.get("/async")).content for _ in range(3)]
        self.assertEqual(asyncio.run(visit()), [b"1", b"(1, [True])", b"None"])
        self.assertEqual(holdfast_django.devices(user), [])

    @unittest.skipIf(django.VERSION < (5, 1), "earlier versions have no asynchronous session API")
    def test_a_logout_everywhere_revokes_an_asynchronous_login(self):
        user = new_user()

        async def log_in(request):
            await auth.alogin(request, user)
            return (await holdfast_django.alogout_everywhere(user)).count
        django_site.actions.append(log_in)
        self.assertEqual((asyncio.run(AsyncClient().get("/async")).content, holdfast_django.devices(user)), (b"1", []))

    @override_settings(HOLDFAST_SESSION_LOCK=True)
    def test_a_canceled_request_releases_the_lock(self):
        """Django cancels an ASGI request when the client disconnects."""
        def blocking_view(request):
            request.session.get("a")
            raise asyncio.CancelledError

        async def asynchronous_view(request):
            await sync_to_async(request.session.get)("a")
            asyncio.current_task().cancel()
            await asyncio.Event().wait()
        for view, finish in ((blocking_view, str), (asynchronous_view, asyncio.run)):
            with self.subTest(view.__name__):
                request = RequestFactory().get("/")
                request.COOKIES["sessionid"] = session_id = support.create('{"a":1}')
                with self.assertRaises(asyncio.CancelledError):
                    finish(holdfast_django.SessionMiddleware(view)(request))
                self.assertFalse(support.is_locked(session_id))

    @override_settings(HOLDFAST_URL=support.MISSING_SOCKET)
    def test_an_outage_under_asgi(self):
        django_site.actions.append(lambda request: store(request, a=1))
        response = asyncio.run(AsyncClient().get("/"))
        self.assertEqual((response.status_code, response["Retry-After"], list(response.cookies)), (503, "2", []))


class CheckTests(unittest.TestCase):
    def test_each_check(self):
        cases = [
            ({}, []),
            ({"HOLDFAST_URL": support.MISSING_SOCKET}, []),
            ({"HOLDFAST_URL": "http://127.0.0.1"}, ["E001"]),
            ({"HOLDFAST_NAMESPACE": None}, ["E001"]),
            ({"HOLDFAST_SESSION_LIMIT": "3"}, ["E001"]),
            ({"HOLDFAST_SESSION_LOCK_PATHS": "/cart"}, ["E001"]),
            ({"HOLDFAST_SESSION_LAST_WRITE_WINS": "seen"}, ["E001"]),
            ({"HOLDFAST_MIGRATE_FROM": "default"}, ["E001"]),
            ({"HOLDFAST_MIGRATE_FROM": "missing"}, ["E001"]),
            ({"HOLDFAST_INVALIDATE_REMEMBER_TOKENS": "support.missing"}, ["E001"]),
            ({"SESSION_ENGINE": "django.contrib.sessions.backends.db"}, ["W001"]),
            ({"MIDDLEWARE": ["django.contrib.sessions.middleware.SessionMiddleware"]}, ["W002"]),
            ({"SESSION_SERIALIZER": f"{__name__}.PickleSerializer"}, ["W003"]),
            ({"HOLDFAST_URL": "memory://"}, ["W004"]),
        ]
        for changes, expected in cases:
            with self.subTest(changes), override_settings(**changes):
                found = checks.run_checks(tags=["holdfast"], include_deployment_checks=True)
                self.assertEqual([message.id.removeprefix("holdfast.") for message in found], expected)

# SPDX-License-Identifier: Apache-2.0
"""Behavior that is specific to Flask and Flask-Login."""
import gc
import unittest
from unittest import mock
from datetime import datetime, timedelta, timezone

import flask
import flask_login
import redis
import support
from flask import session
from flask_site import Site

from holdfast_flask import Holdfast
from holdfast_sessions import ConfigurationError, RememberMeError, Revocation, clear_memory


class SessionTests(unittest.TestCase):
    def test_one_extension_serves_several_apps(self):
        holdfast, apps = Holdfast(namespace="-"), [flask.Flask(name) for name in "ab"]
        for app, url in zip(apps, support.BACKENDS, strict=True):
            app.config["HOLDFAST_URL"] = url
            holdfast.init_app(app)
        user = support.unique()
        support.create("{}", "USER", user)
        for app, count in zip(apps, (1, 0), strict=True):
            with app.app_context():
                self.assertEqual(len(app.extensions["holdfast"].devices(user)), count)

    def test_an_invalid_setting_fails_at_startup(self):
        self.assertRaisesRegex(ConfigurationError, "HOLDFAST_SESSION_BIND", Site, HOLDFAST_SESSION_BIND="yes")

    def test_an_app_without_flask_login_must_say_how_it_logs_in(self):
        message = "user_key.*session key.*False"
        self.assertRaisesRegex(ConfigurationError, message, Site, HOLDFAST_USER_KEY=True)
        with mock.patch.dict("sys.modules", flask_login=None):
            self.assertRaisesRegex(ConfigurationError, message, Site, HOLDFAST_USER_KEY=None)
        site = Site(HOLDFAST_USER_KEY=None, PROPAGATE_EXCEPTIONS=True)
        self.assertRaisesRegex(ConfigurationError, message, site.visit, str)

    def test_the_session_is_a_mapping(self):
        site = Site()
        site.text(lambda: session.update(user="ann", key="k"))
        self.assertEqual(site.text(lambda: (sorted(session.values()), len(session))), "(['ann', 'k'], 2)")

    def test_the_test_client_edits_the_session(self):
        site, user = Site(HOLDFAST_URL="memory://", HOLDFAST_SESSION_LOCK=True), support.unique()
        client = site.app.test_client()
        for values in ({"a": 1}, {"_user_id": user}):
            with client.session_transaction() as edited:
                edited.update(values)
        with client.session_transaction() as edited:
            self.assertEqual(dict(edited), {"a": 1, "_user_id": user})
        self.assertEqual(len(site.holdfast.devices(user)), 1)
        clear_memory()
        self.assertEqual(site.holdfast.devices(user), [])

    def test_the_apps_own_user_key_logs_in_and_out(self):
        site, user = Site(HOLDFAST_USER_KEY="user_id"), support.unique()
        site.text(lambda: session.update(cart=1))
        planted = site.cookies["session"]
        site.text(lambda: session.update(user_id=user))
        self.assertEqual((support.call("SESSION.GET", planted), len(site.holdfast.devices(user))), (None, 1))
        site.text(lambda: session.pop("user_id"))
        self.assertEqual((site.holdfast.devices(user), site.text(lambda: dict(session))), ([], "{'cart': 1}"))

    def test_clearing_and_refilling_does_not_revive_a_session(self):
        site, user = Site(HOLDFAST_USER_KEY="user_id"), support.unique()
        site.text(lambda: session.update(user_id=user))

        def refill():
            values = dict(session)
            site.holdfast.logout_everywhere(user)
            session.clear()
            session.update(values)
        site.text(refill)
        self.assertEqual((site.holdfast.devices(user), site.text(lambda: dict(session))), ([], "{}"))

    def test_clear_and_flash_logs_out(self):
        site, user = Site(), support.unique()
        site.text(lambda: (site.holdfast.login(user), session.clear(), session.update(name=user)))
        self.assertEqual(site.text(lambda: site.holdfast.user), user)
        site.text(lambda: (session.clear(), flask.flash("Goodbye")))
        self.assertEqual((site.holdfast.devices(user), site.text(flask.get_flashed_messages)), ([], "['Goodbye']"))

    def test_a_rejected_login_drops_the_former_users_session(self):
        site = Site(HOLDFAST_SESSION_LIMIT=1, HOLDFAST_SESSION_LIMIT_POLICY="reject")
        first, second = support.unique(), support.unique()
        support.create("{}", "USER", second)
        site.text(lambda: (site.holdfast.login(first), session.update(name=first)))
        self.assertEqual(site.visit(lambda: site.holdfast.login(second)).status_code, 409)
        self.assertEqual((site.cookies, site.holdfast.devices(first)), ({}, []))

    def test_a_lost_reply_does_not_create_a_second_session(self):
        relay, user = support.Relay(self), support.unique()
        relay.lose = "SESSION.CREATE"
        site = Site(HOLDFAST_URL=relay.path, HOLDFAST_SESSION_LIMIT=1, HOLDFAST_SESSION_LIMIT_POLICY="reject")
        site.text(lambda: site.holdfast.login(user))
        self.assertEqual((relay.lose, site.text(lambda: site.holdfast.user)), (None, user))
        self.assertEqual(len(site.holdfast.devices(user)), 1)

    def test_false_is_not_a_user(self):
        site = Site(HOLDFAST_USER_KEY=lambda data: "name" in data and data["name"])
        site.text(lambda: session.update(name=support.unique()))
        site.text(lambda: (session.pop("name"), session.update(cart=1)))
        self.assertEqual(site.text(lambda: site.holdfast.user), "None")

    def test_the_cookie_follows_the_sessions_lifetime(self):
        site = Site(SESSION_REFRESH_EACH_REQUEST=False)
        site.text(lambda: session.update(a=1))
        with site.app.test_request_context():
            site.holdfast.set_lifetime(timedelta(days=2))
            left = site.holdfast.get_expiration_time(site.app, session) - datetime.now(timezone.utc)
        self.assertEqual(round(left / timedelta(days=1)), 2)
        self.assertIn("Expires=", site.visit(lambda: site.holdfast.set_lifetime(500)).headers["Set-Cookie"])
        self.assertNotIn("Set-Cookie", site.visit(lambda: session.update(a=2)).headers)

    def test_an_error_response_carries_the_new_id(self):
        relay, user = support.Relay(self), support.unique()
        relay.reject = "SESSION.SET"
        site = Site(HOLDFAST_URL=relay.path)
        site.text(lambda: site.holdfast.login(user))
        failures = [(500, lambda: 1 / 0), (500, lambda: session.update(a=object())), (503, lambda: session.update(a=1))]
        for status, fail in failures:
            response = site.visit(lambda fail=fail: (site.holdfast.rotate(), fail(), flask.redirect("/next"))[2])
            self.assertEqual((response.status_code, response.location), (status, None))
            self.assertEqual(site.text(lambda: site.holdfast.user), user)

    def test_a_streamed_body_takes_no_lock(self):
        site = Site(HOLDFAST_SESSION_LOCK=True)
        site.cookies["session"] = session_id = support.create('{"a":1}')

        def body():
            yield f"{session['a']} {support.is_locked(session_id)}"
        self.assertEqual(site.text(lambda: flask.Response(flask.stream_with_context(body()))), "1 False")

    def test_sessions_of_the_single_file_driver(self):
        site = Site()
        site.cookies["session"] = session_id = support.create('{"a":{" t":[1,2]},"b":{" b":"/w=="}}')
        self.assertEqual(site.text(lambda: (session["a"], session.pop("b"))), r"((1, 2), b'\xff')")
        self.assertEqual(support.call("SESSION.GET", session_id)[0], b'{"a":{" t":[1,2]}}')
        holdfast = Holdfast(flask.Flask(__name__), support.URL, True, 7, namespace="-")
        self.assertEqual((holdfast.lock, holdfast.days, holdfast.redis.ping()), (True, 7, True))


class FailureTests(unittest.TestCase):
    def test_a_failed_login_stores_nothing(self):
        relay = support.Relay(self)
        relay.reject = "SESSION.SET"
        failures = [(500, lambda: 1 / 0), (502, lambda: flask.abort(502)), (503, lambda: session.update(a=1)),
                    (500, lambda: session.update(a=object()))]
        for status, fail in failures:
            with self.subTest(status):
                site, user = Site(HOLDFAST_URL=relay.path), support.unique()
                site.text(lambda: session.update(cart=1))
                response = site.visit(lambda site=site, user=user, fail=fail: (
                    session.update(before=1), site.holdfast.login(user), fail()))
                self.assertEqual((response.status_code, site.holdfast.devices(user)), (status, []))
                self.assertEqual(site.text(lambda site=site: (site.holdfast.user, dict(session))),
                                 "(None, {'cart': 1})")

    def test_a_login_that_cannot_be_revoked_gets_no_cookie(self):
        relay = support.Relay(self)
        relay.reject = "SESSION.DESTROY"
        site = Site(HOLDFAST_URL=relay.path)
        response = site.visit(lambda: (site.holdfast.login(support.unique()), 1 / 0))
        self.assertEqual((response.status_code, site.cookies), (500, {}))

    def test_other_failed_requests_store_everything(self):
        site = Site()
        self.assertEqual(site.visit(lambda: (session.update(a=1, b=2), 1 / 0)).status_code, 500)
        self.assertEqual(site.text(lambda: dict(session)), "{'a': 1, 'b': 2}")

    def test_error_handlers_see_the_apps_own_redis_errors(self):
        for handled, outage_status in ((redis.RedisError, 503), (Exception, 503), (redis.ConnectionError, 502)):
            with self.subTest(handled):
                site = Site(HOLDFAST_URL=support.MISSING_SOCKET)
                site.app.register_error_handler(handled, lambda _: ("The app's page", 502))
                self.assertEqual(site.visit(support.use_missing_cache).status_code, 502)
                self.assertEqual(site.visit(lambda site=site: site.holdfast.devices("ann")).status_code, outage_status)


class SupersededIdTests(unittest.TestCase):
    def test_the_protection_ends(self):
        for url in support.BACKENDS:
            with self.subTest(url):
                site = Site(HOLDFAST_URL=url)
                site.text(lambda: session.update(state=1))
                before = dict(site.cookies)
                site.text(lambda site=site: site.holdfast.login(support.unique()))
                site.cookies = before
                with mock.patch("holdfast_sessions.superseded.PROTECTION_MILLISECONDS", 0):
                    site.text(lambda: session.update(state=2))
                self.assertEqual(site.text(lambda site=site: (site.holdfast.user, dict(session))),
                                 "(None, {'state': 2})")

    def test_the_daemons_age_decides(self):
        relay = support.Relay(self)
        relay.reject = "SESSION.GET"
        for age, starts_over in ((" (9999 ms ago)", False), (" (10000 ms ago)", True), ("", False)):
            with self.subTest(age):
                relay.error = f"NOSESSION regenerated: the session has a new id{age}"
                site = Site(HOLDFAST_URL=relay.path)
                site.cookies["session"] = support.unique()
                self.assertEqual("Set-Cookie" in site.visit(lambda: session.update(a=1)).headers, starts_over)


class User(flask_login.UserMixin):
    def __init__(self):
        self.name, self.id = support.unique(), support.unique()

    def replace_token(self, _):
        self.id = support.unique()


class FlaskLoginTests(unittest.TestCase):
    def site(self, **config):
        site = Site(HOLDFAST_USER_KEY=lambda data: "_user_id" in data and self.user.name or None,
                    HOLDFAST_INVALIDATE_REMEMBER_TOKENS=self.user.replace_token, **config)
        flask_login.LoginManager(site.app).user_loader(lambda token: self.user if token == self.user.id else None)
        return site

    def remembered(self, **config):
        site = self.site(**config)
        site.text(lambda: flask_login.login_user(self.user, remember=True))
        return site

    def setUp(self):
        self.user = User()

    def is_logged_in(self, site):
        return site.text(lambda: flask_login.current_user.is_authenticated) == "True"

    def test_a_login_counts_with_any_user_key(self):
        for user_key in (None, False, "user_id"):
            site, user = Site(HOLDFAST_USER_KEY=user_key), User()
            flask_login.LoginManager(site.app).user_loader(lambda _, user=user: user)
            site.text(lambda: session.update(cart=1))
            planted = site.cookies["session"]
            site.text(lambda user=user: flask_login.login_user(user))
            self.assertEqual((support.call("SESSION.GET", planted), len(site.holdfast.devices(user.id))), (None, 1))

    def test_a_login_changes_the_id_once(self):
        relay = support.Relay(self)
        site = self.site(HOLDFAST_URL=relay.path)
        site.cookies["session"] = support.create('{"cart":1}')
        site.text(lambda: flask_login.login_user(self.user, remember=True))
        self.assertEqual((relay.take(), self.is_logged_in(site)), (["GET", "REGENERATE", "SET"], True))

    def test_a_failed_login_sets_no_remember_me_cookie(self):
        for fail in (lambda: 1 / 0, lambda: session.update(awaits_code=object())):
            site = self.site()
            response = site.visit(lambda fail=fail: (flask_login.login_user(self.user, remember=True), fail()))
            self.assertEqual((response.status_code, site.cookies, site.holdfast.devices(self.user.name)), (500, {}, []))

    def test_helpers_accept_the_user_object(self):
        site = self.site()
        self.assertEqual(site.text(lambda: (flask_login.login_user(self.user), [
            device["current"] for device in site.holdfast.devices(flask_login.current_user)])), "(True, [True])")
        (other := self.site()).text(lambda: flask_login.login_user(self.user))
        self.assertTrue(site.holdfast.revoke(self.user, self.handle(other, self.user)))
        self.assertEqual([site.holdfast.count_failed_login(each) for each in (self.user, self.user.name)], [1, 2])
        self.assertEqual(site.holdfast.logout_everywhere(self.user, but_here=True).count, 1)
        self.assertEqual(site.text(lambda: site.holdfast.devices(flask_login.current_user)), "[]")

    def test_a_logout_everywhere_revokes_the_requests_own_login(self):
        site = self.site_without_hook(HOLDFAST_INVALIDATE_REMEMBER_TOKENS=False)
        self.assertEqual(site.text(lambda: (
            flask_login.login_user(self.user), site.holdfast.logout_everywhere(support.unique()).count,
            site.holdfast.logout_everywhere(self.user).count, session.update(a=1))), "(True, 0, 1, None)")
        self.assertEqual((site.holdfast.devices(self.user), self.is_logged_in(site)), ([], False))

    def test_another_requests_logout_everywhere_revokes_a_login_in_flight(self):
        for url in support.BACKENDS:
            for before in (lambda: None, lambda: session.update(a=1), lambda: flask_login.login_user(self.user)):
                with self.subTest(url):
                    site = Site(HOLDFAST_URL=url)
                    flask_login.LoginManager(site.app).user_loader(lambda _: self.user)
                    site.text(before)
                    site.text(lambda url=url: (flask_login.login_user(self.user, remember=True), support.in_thread(
                        lambda: Site(HOLDFAST_URL=url).holdfast.logout_everywhere(self.user.id))))
                    self.assertEqual((site.holdfast.devices(self.user), self.is_logged_in(site)), ([], False))

    def test_a_login_that_is_never_saved_leaves_no_device(self):
        site = self.site(PROPAGATE_EXCEPTIONS=True)
        self.assertRaises(ZeroDivisionError, site.visit, lambda: (flask_login.login_user(self.user), 1 / 0))
        self.assertEqual(site.holdfast.devices(self.user.name), [])
        site.text(lambda: (flask_login.login_user(self.user), session.pop("_user_id")))
        self.assertEqual(site.holdfast.devices(self.user.name), [])

    def test_the_contracts_names(self):
        site, other = self.remembered(), self.remembered()
        self.assertEqual(site.text(site.holdfast.logout_others), str(Revocation(1, "confirmed")))
        self.assertEqual((self.is_logged_in(site), self.is_logged_in(other)), (True, False))
        self.assertEqual(other.text(other.holdfast.logout_others), str(Revocation(0, "confirmed")))
        handle = site.holdfast.devices(self.user)[0]["handle"]
        self.assertEqual([site.holdfast.revoke(self.user, handle).count for _ in range(2)], [1, 0])
        self.assertEqual(site.holdfast.count_failed_login(self.user), 1)
        with mock.patch.object(site.holdfast.redis, "execute_command", return_value=[2, b"pending"]):
            self.assertEqual(site.holdfast.logout_everywhere(self.user), Revocation(2, "pending"))

    def test_an_object_without_an_id_is_refused(self):
        self.assertRaises(TypeError, self.site().holdfast.logout_everywhere, object())
        self.assertRaises(TypeError, Site(HOLDFAST_USER_KEY="name").holdfast.logout_everywhere, self.user)

    def test_sessions_report_flask_logins_cookie_unless_the_app_rules_it_out(self):
        for hook, remember, expected in ((None, False, True), (False, False, False), (False, True, True)):
            with self.subTest(hook=hook, remember=remember):
                site = self.site_without_hook(HOLDFAST_INVALIDATE_REMEMBER_TOKENS=hook)
                site.text(lambda remember=remember: flask_login.login_user(self.user, remember=remember))
                (device,) = site.holdfast.devices(self.user)
                self.assertEqual('"remember_me": true' in device["meta"], expected)
                support.call("SESSION.DESTROY", site.cookies["session"])

    def site_without_hook(self, **config):
        site = Site(**config)
        flask_login.LoginManager(site.app).user_loader(lambda _: self.user)
        return site

    def handle(self, site, user):
        return site.text(lambda: next(each["handle"] for each in site.holdfast.devices(user) if each["current"]))

    def test_without_a_hook_a_revocation_fails_in_every_process(self):
        laptop, job = self.site_without_hook(), self.site_without_hook().holdfast
        # A job may keep only the extension, not its app.
        gc.collect()
        for end in (job.logout_everywhere, lambda user: job.revoke(user, self.handle(laptop, user))):
            laptop.text(lambda: flask_login.login_user(self.user, remember=True))
            with self.assertRaisesRegex(RememberMeError, "HOLDFAST_INVALIDATE_REMEMBER_TOKENS") as raised:
                end(self.user)
            self.assertEqual((raised.exception.revocation.count, job.devices(self.user)), (1, []))

    def test_an_app_can_rule_out_remember_me_until_it_uses_it(self):
        site = self.site_without_hook(HOLDFAST_INVALIDATE_REMEMBER_TOKENS=False)
        site.text(lambda: flask_login.login_user(self.user))
        self.assertEqual(site.holdfast.logout_everywhere(self.user).count, 1)
        site.text(lambda: flask_login.login_user(self.user, remember=True))
        self.assertRaises(RememberMeError, site.holdfast.logout_everywhere, self.user)

    def test_revoking_a_device_replaces_the_token_only_if_it_is_remembered(self):
        phone, laptop, kiosk = self.remembered(), self.site(), self.site()
        laptop.text(lambda: (laptop.holdfast.login(self.user.name), flask_login.login_user(self.user, remember=True)))
        kiosk.text(lambda: flask_login.login_user(self.user))
        for site, expected in ((kiosk, [True, True, False]), (laptop, [True, False, False]), (phone, [False] * 3)):
            handle = self.handle(site, self.user.name)
            counts = [phone.text(lambda handle=handle: phone.holdfast.revoke(self.user.name, handle).count)
                      for _ in range(2)]
            self.assertEqual((counts, list(map(self.is_logged_in, (phone, laptop, kiosk)))), (["1", "0"], expected))

    def test_logging_out_others_renews_this_devices_token(self):
        site, other = self.remembered(), self.remembered()
        site.text(lambda: site.holdfast.logout_everywhere(self.user.name, but_here=True))
        self.assertEqual((self.is_logged_in(site), self.is_logged_in(other)), (True, False))
        self.assertEqual(len(site.holdfast.devices(self.user.name)), 1)
        del site.cookies["session"]
        self.assertTrue(self.is_logged_in(site))

    def test_the_drivers_logout_deletes_remember_me_cookies(self):
        site = self.remembered(HOLDFAST_REMEMBER_COOKIES=["other"])
        site.cookies["other"] = "token"
        self.assertEqual(site.text(lambda: (site.holdfast.logout(), flask_login.current_user.is_anonymous)[1]), "True")
        self.assertEqual(site.cookies, {})

    def test_clear_after_a_logout_does_not_keep_the_remember_me_cookie(self):
        site = self.remembered()
        site.text(lambda: (flask_login.logout_user(), session.clear()))
        self.assertEqual(site.cookies, {})

    def test_an_app_without_signals_still_starts(self):
        with mock.patch("flask_login.user_logged_in") as signal, self.assertLogs(level="WARNING") as logs:
            signal.connect.side_effect = RuntimeError("the blinker library is not installed")
            self.site()
        self.assertIn("Install blinker", logs.output[0])

    def test_a_rejected_remember_me_login_is_not_repeated(self):
        site = self.remembered(HOLDFAST_SESSION_LIMIT=1, HOLDFAST_SESSION_LIMIT_POLICY="reject")
        del site.cookies["session"]
        self.assertEqual(site.visit(lambda: flask_login.current_user.name).status_code, 409)
        self.assertFalse(self.is_logged_in(site))

    def test_an_explicit_login_names_the_user(self):
        site, name = self.site(), support.unique()
        site.text(lambda: (site.holdfast.login(name), flask_login.login_user(self.user)))
        site.text(lambda: session.update(a=1))
        self.assertEqual((site.text(lambda: site.holdfast.user), self.is_logged_in(site)), (name, True))

    def test_an_outage_after_the_view_gives_503(self):
        site = self.site(HOLDFAST_URL=support.MISSING_SOCKET)
        site.cookies["session"] = support.unique()
        response = site.visit(lambda: "Only Flask-Login reads the session.")
        self.assertEqual((response.status_code, response.headers.get("Set-Cookie")), (503, None))

# SPDX-License-Identifier: Apache-2.0
"""What each driver guarantees with only its required settings."""
import itertools
import json
import unittest

import redis
import sites
import support
from django.conf import settings
from django_site import new_user

from holdfast_sessions import RememberMeError
from holdfast_sessions.client import Client
from holdfast_sessions.data import DataFormat
from holdfast_sessions.lifecycle import Lifecycle
from holdfast_sessions.migration import PreviousStore

DAY = 86_400
PUBLIC = {"Cache-Control": 'Public, max-age=60, s-maxage=600, private="a, b"', "CDN-Cache-Control": "max-age=600",
          "Surrogate-Control": "max-age=600"}


def publish(response):
    for name, value in PUBLIC.items():
        response.headers[name] = value
    return response


def public_middleware(get_response):
    return lambda request: publish(get_response(request))


def caching(reply):
    return [value for name in PUBLIC for value in reply.headers[name.lower()]]


def attributes(reply):
    (cookie,) = reply.headers["set-cookie"]
    return {part for part in cookie.lower().split("; ") if part.startswith(("secure", "httponly", "samesite"))}


def days_left(site):
    return round(support.call("SESSION.GET", site.session_id, "NOTOUCH")[3] / 1000 / DAY)


class Guarantees:
    def site(self, **options):
        return self.framework(self, **options)

    def test_an_unconfirmed_save_is_an_outage(self):
        relay = support.Relay(self)
        relay.unconfirmed = "SESSION.SET"
        for lock in (False, True):
            site = self.site(url=relay.path, lock=lock)
            site.store(a=1)
            reply = site.store(a=2)
            self.assertEqual((reply.status, reply.headers["retry-after"]), (503, ["2"]))
            self.assertEqual(reply.headers["set-cookie"], [])
            self.assertFalse(support.is_locked(site.session_id))

    def test_an_unconfirmed_lifetime_is_an_outage_and_can_be_repeated(self):
        relay = support.Relay(self)
        relay.error = "UNREPLICATED no replica confirmed"
        for relay.reject, relay.unconfirmed in (("SESSION.TOUCH", None), (None, "SESSION.SET")):
            site = self.site(url=relay.path)
            site.store(a=1)
            self.assertEqual(site.visit(lambda _, site=site: site.set_lifetime(3 * DAY)).status, 503)
            relay.reject = relay.unconfirmed = None
            self.assertEqual(site.visit(lambda _, site=site: site.set_lifetime(3 * DAY)).status, 200)
            self.assertEqual(days_left(site), 3)

    def test_an_unconfirmed_release_is_no_outage(self):
        relay = support.Relay(self)
        relay.unconfirmed = "SESSION.UNLOCK"
        site = self.site(url=relay.path, lock=True)
        site.store(a=1)
        self.assertEqual((site.visit(lambda session: session["a"]).status, relay.take()[-1]), (200, "UNLOCK"))

    def test_a_request_that_lost_its_lock_fails_after_an_equal_change(self):
        relay = support.Relay(self)
        for key, status in (("count", 503), ("other", 200)):
            site = self.site(url=relay.path, lock=True)
            site.store(count=0)

            def increment(session, site=site, key=key):
                session["count"] += 1
                support.call("SESSION.UNLOCK", site.session_id, relay.token)
                other = self.site(lock=True)
                other.cookies = dict(site.cookies)
                self.assertEqual(support.in_thread(lambda: other.store(**{key: 1})).status, 200)
            self.assertEqual(site.visit(increment).status, status)

    def test_a_lost_reply_does_not_fail_the_lock_holder(self):
        relay = support.Relay(self)
        site = self.site(url=relay.path, lock=True)
        site.store(count=0)
        relay.lose = "SESSION.SET"
        self.assertEqual((site.store(count=1).status, relay.lose), (200, None))

    def test_the_cookie_is_safe_by_default(self):
        cases = [({}, set()), ({"forwarded": "http"}, set()), ({"scheme": "https"}, {"secure"}),
                 ({"forwarded": "HTTPS, http"}, {"secure"})]
        for request, secure in cases:
            site = self.site()
            for value in (1, 2):
                reply = site.visit(lambda session, site=site, value=value: site.set_lifetime(value * DAY), **request)
                self.assertEqual(attributes(reply), {"httponly", "samesite=lax", *secure}, request)

    def test_the_apps_cookie_attributes_win(self):
        site = self.site(settings=self.chosen_attributes)
        reply = site.visit(lambda session: session.update({"a": 1}), scheme="https")
        self.assertEqual(attributes(reply), {"httponly", "samesite=strict"})

    def test_only_a_response_with_the_drivers_cookie_becomes_private(self):
        site = self.site(remember_cookies=["remember"])
        private = ["max-age=60, private"]
        self.assertEqual(caching(site.visit(lambda session: session.update({"a": 1}), PUBLIC)), private)
        self.assertEqual(caching(site.visit(lambda session: session["a"], PUBLIC)), list(PUBLIC.values()))
        self.assertEqual(caching(site.visit(site.logout, PUBLIC)), private)
        site.cookies = {"remember": "token"}
        self.assertEqual(caching(site.visit(site.logout, PUBLIC)), private)
        self.assertEqual(caching(site.store(a=1)), ["private"])

    def test_a_failed_save_is_not_cacheable(self):
        reply = self.site(url=support.MISSING_SOCKET).visit(lambda session: session.update({"a": 1}), PUBLIC)
        self.assertEqual((reply.status, caching(reply)), (503, ["no-store"]))

    def test_a_session_lasts_as_long_as_its_cookie_until_a_logout(self):
        for lifetime, days, expected in ((399, None, 399), (399, 40, 40), (36_500, None, 3650)):
            site, user = self.site(lifetime=lifetime * DAY, days=days), new_user()
            site.visit(lambda _, site=site, user=user: site.login(user))
            site.store(a=1)
            self.assertEqual(days_left(site), expected)
            self.assertEqual(site.helper("logout_everywhere", user.pk).count, 1)
            self.assertIsNone(support.call("SESSION.GET", site.session_id))

    def test_a_request_can_set_a_long_lifetime(self):
        for days, expected in ((None, 90), (40, 40)):
            site = self.site(days=days)
            site.store(a=1)
            site.visit(lambda _, site=site: site.set_lifetime(90 * DAY))
            self.assertEqual(days_left(site), expected)

    def test_a_renewed_cookie_moves_only_the_default_deadline(self):
        relay = support.Relay(self)
        for days, expected, touches in ((None, 14, 1), (30, 2, 0)):
            site = self.site(url=relay.path, lifetime=14 * DAY, days=days)
            site.store(a=0)
            support.call("SESSION.TOUCH", site.session_id, "ABSOLUTE", 2 * DAY)
            for value in (1, 2):
                self.assertTrue(site.store(a=value).headers["set-cookie"])
            self.assertEqual((days_left(site), relay.take().count("TOUCH")), (expected, touches))

    def test_a_rotated_session_lasts_as_long_as_its_new_cookie(self):
        site = self.site(lifetime=14 * DAY)
        site.store(a=1)
        support.call("SESSION.TOUCH", site.session_id, "ABSOLUTE", 2 * DAY)
        site.visit(site.rotate)
        self.assertEqual(days_left(site), 14)

    def test_a_renewed_cookie_applies_a_changed_setting(self):
        cookies = {}
        for days in (10, 60, 5):
            site = self.site(lifetime=days * DAY)
            site.cookies = cookies
            site.store(a=days)
            self.assertEqual(days_left(site), days)
            cookies = site.cookies

    def logged_in(self, **options):
        """Returns the site, the user's id and the session's handle."""
        site, user = self.site(**options), new_user()
        site.visit(lambda _: site.login(user))
        return site, user.pk, site.helper("devices", user.pk)[0]["handle"]

    def test_without_a_remember_me_hook_a_revocation_ends_the_session_and_fails(self):
        for name, hook in itertools.product(("logout_everywhere", "revoke"), (None, False)):
            site, user, handle = self.logged_in(remember_cookies=["remember"], invalidate_remember_tokens=hook)
            with self.assertRaisesRegex(RememberMeError, "invalidate_remember_tokens") as raised:
                site.helper(name, user, *([handle] if name == "revoke" else []))
            self.assertEqual((raised.exception.revocation.count, site.helper("devices", user)), (1, []))

    def test_sessions_say_whether_the_app_has_remember_me_cookies(self):
        cases = (({}, None), ({"invalidate_remember_tokens": False}, None), ({"remember_cookies": ["remember"]}, True),
                 ({"invalidate_remember_tokens": print}, True))
        for options, expected in cases:
            with self.subTest(options):
                site, user, _ = self.logged_in(**options)
                site.visit(site.rotate)
                self.assertIs(json.loads(site.helper("devices", user)[0]["meta"]).get("remember_me"), expected)

    def test_revoking_a_device_invalidates_remember_me_tokens(self):
        for rotates in (False, True):
            site, user, handle = self.logged_in(invalidate_remember_tokens=(calls := []).append)
            if rotates:
                support.call("SESSION.REGENERATE", site.session_id)
            self.assertEqual(([site.helper("revoke", user, handle).count for _ in range(2)], calls), ([1, 0], [user]))


class DjangoTests(Guarantees, unittest.TestCase):
    framework = sites.Django
    chosen_attributes = {"SESSION_COOKIE_SECURE": False, "SESSION_COOKIE_SAMESITE": "Strict"}

    def test_other_middleware_cannot_make_an_error_page_public(self):
        middleware = [*settings.MIDDLEWARE, f"{__name__}.public_middleware"]
        site = self.site(url=support.MISSING_SOCKET, settings={"MIDDLEWARE": middleware})
        reply = site.visit(lambda _: site.helper("devices", "ann"))
        self.assertEqual((reply.status, caching(reply)), (503, ["max-age=60, private"]))

    def test_a_request_that_gave_up_its_lock_fails_after_an_equal_change(self):
        for lock, status in ((True, 503), (False, 200)):
            site = self.site(lock=lock)
            site.store(count=0)

            def increment(session, site=site):
                session.release()
                session["count"] += 1
                support.call("SESSION.SET", site.session_id, '{"count":1}')
            self.assertEqual(site.visit(increment).status, status)


class FlaskTests(Guarantees, unittest.TestCase):
    framework = sites.Flask
    chosen_attributes = {"HOLDFAST_SAFE_COOKIE": False, "SESSION_COOKIE_SAMESITE": "Strict"}

    def test_after_request_cannot_make_an_error_page_public(self):
        site = self.site(url=support.MISSING_SOCKET)
        site.app.after_request(publish)
        reply = site.visit(lambda _: site.helper("revoke", "ann", "0" * 24))
        self.assertEqual((reply.status, caching(reply)), (503, ["max-age=60, private"]))


class StarletteTests(Guarantees, unittest.TestCase):
    framework = sites.Starlette
    chosen_attributes = {"https_only": False, "same_site": "strict"}


class MigrationTests(unittest.TestCase):
    def test_an_unconfirmed_deletion_in_the_previous_store_fails_the_logout(self):
        relay, session_id = support.Relay(self), support.create("{}")
        relay.unconfirmed, options = "DEL", support.unnamed(relay.path)
        lifecycle = Lifecycle(session_id, options, DataFormat(bytes, dict, len, None), PreviousStore(0, str, dict))
        self.assertRaisesRegex(redis.ResponseError, "UNREPLICATED", Client(options).run, lifecycle.logout())
        self.assertIsNone(support.call("SESSION.GET", session_id))

# SPDX-License-Identifier: Apache-2.0
"""What each driver guarantees with only its required settings."""
import unittest

import redis
import sites
import support

from holdfast_sessions.client import Client
from holdfast_sessions.data import DataFormat
from holdfast_sessions.lifecycle import Lifecycle
from holdfast_sessions.migration import PreviousStore

DAY = 86_400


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


class DjangoTests(Guarantees, unittest.TestCase):
    framework = sites.Django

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


class StarletteTests(Guarantees, unittest.TestCase):
    framework = sites.Starlette


class MigrationTests(unittest.TestCase):
    def test_an_unconfirmed_deletion_in_the_previous_store_fails_the_logout(self):
        relay, session_id = support.Relay(self), support.create("{}")
        relay.unconfirmed, options = "DEL", support.unnamed(relay.path)
        lifecycle = Lifecycle(session_id, options, DataFormat(bytes, dict, len, None), PreviousStore(0, str, dict), str)
        self.assertRaisesRegex(redis.ResponseError, "UNREPLICATED", Client(options).run, lifecycle.logout())
        self.assertIsNone(support.call("SESSION.GET", session_id))

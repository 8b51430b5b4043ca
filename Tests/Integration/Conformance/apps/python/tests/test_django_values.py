# SPDX-License-Identifier: Apache-2.0
"""Values that Django's cache engine accepts, and JSON does not."""
import datetime
import decimal
import json
import random
import unittest
import uuid

import django
import support
from django.contrib import auth
from django.test import override_settings
from django.utils.safestring import mark_safe
from django_site import Browser, new_user

from holdfast_django import SessionStore

PICKLE = "holdfast_django.PickleSerializer"
VALUES = {
    "date": datetime.date(2027, 1, 5), "price": decimal.Decimal("1.10"), "order": uuid.UUID(int=5), "cart": {7: 2},
    "pair": (1, [2]), "tags": {"a"}, "raw": b"\xff", "limit": float("inf"), "html": mark_safe("<b>"),
    "deep": [{"at": datetime.timedelta(1)}], 0: "zero", "0": "text", "plain": {"items": [1, 1.5, None, True, "é"]},
}


class Item:
    """Has no hash of its own, so each copy of a set of items has another order."""

    def __init__(self, number):
        self.number = number


def typed(session):
    return {key: (type(value), value) for key, value in session.items()}


def save(**values):
    store = SessionStore()
    store.update(values)
    store.save()
    return store.session_key


class JSONTests(unittest.TestCase):
    def test_the_error_names_the_setting(self):
        for value in (VALUES["date"], {(1, 2): 3}):
            self.assertRaisesRegex(TypeError, f'SESSION_SERIALIZER = "{PICKLE}"', save, a=value)

    def test_stored_sessions_stay_readable_after_the_switch(self):
        key = save(plain=VALUES["plain"])
        with override_settings(SESSION_SERIALIZER=PICKLE):
            self.assertEqual(SessionStore(key)["plain"], VALUES["plain"])


class PickleTests(unittest.TestCase):
    def setUp(self):
        settings = override_settings(SESSION_SERIALIZER=PICKLE)
        settings.enable()
        self.addCleanup(settings.disable)

    def test_values_come_back_as_from_the_cache_engine(self):
        for engine, url in [("django.contrib.sessions.backends.cache", None),
                            *(("holdfast_django", url) for url in support.BACKENDS)]:
            with self.subTest(engine, url=url), override_settings(SESSION_ENGINE=engine, HOLDFAST_URL=url):
                browser, seen = Browser(), {}
                browser.text(lambda request: request.session.update(VALUES))
                browser.text(lambda request, seen=seen: seen.update(typed(request.session)))
                self.assertEqual(seen, typed(VALUES))

    def test_the_daemon_merges_changes_to_different_keys(self):
        key = save(date=VALUES["date"], cart={7: 2})
        first, second = SessionStore(key), SessionStore(key)
        first["date"], second["cart"] = datetime.date(2028, 1, 1), {7: 3}
        first.save()
        relay = support.Relay(self)
        with override_settings(HOLDFAST_URL=relay.path):
            second.save()
        self.assertEqual(relay.take(), ["SET"])
        self.assertEqual(dict(SessionStore(key).items()), {"date": datetime.date(2028, 1, 1), "cart": {7: 3}})

    def test_a_value_that_looks_like_a_pickle_stays_data(self):
        encoded = json.loads(support.call("SESSION.GET", save(date=VALUES["date"]))[0])["date"]
        self.assertEqual(SessionStore(save(form=encoded))["form"], encoded)

    def test_only_this_apps_pickles_are_loaded(self):
        with override_settings(SECRET_KEY="of another app"):
            key = save(date=VALUES["date"])
        with self.assertLogs("holdfast_sessions", "ERROR"):
            self.assertEqual(SessionStore(key).load(), {})

    def test_an_unchanged_value_with_many_encodings_is_no_conflict(self):
        key = save(items={Item(number) for number in range(200)}, a=0, b=0)
        first, second = SessionStore(key), SessionStore(key)
        first["a"], second["b"] = 1, 1
        first.save()
        second.save()
        self.assertEqual((SessionStore(key)["a"], SessionStore(key)["b"]), (1, 1))


@unittest.skipIf(django.VERSION < (4, 1), "needs SECRET_KEY_FALLBACKS")
class KeyRotationTests(unittest.TestCase):
    @staticmethod
    def keys(current, *fallbacks):
        return override_settings(SESSION_SERIALIZER=PICKLE, SECRET_KEY=current, SECRET_KEY_FALLBACKS=fallbacks)

    def test_each_kind_of_save_signs_again(self):
        user = new_user()
        cases = {
            "modified": (lambda request: setattr(request.session, "modified", True), {}),
            "every request": (lambda _: None, {"SESSION_SAVE_EVERY_REQUEST": True}),
            "another key": (lambda request: request.session.update({"count": 1}), {}),
            "login": (lambda request: auth.login(request, user), {}),
            "limited login": (lambda request: auth.login(request, user), {"HOLDFAST_SESSION_LIMIT": 9})}
        for name, (action, settings) in cases.items():
            with self.subTest(name):
                with self.keys("old"):
                    browser = Browser(save(date=VALUES["date"], padding="x" * 5000))
                with self.keys("new", "old"), override_settings(**settings):
                    browser.text(action)
                with self.keys("new"):
                    self.assertEqual(SessionStore(browser.session_id).get("date"), VALUES["date"])

    def test_parallel_saves_sign_again_without_a_conflict(self):
        for seed in range(40):
            dice, expected = random.Random(seed), {name: (0,) for name in "abcd"}
            with self.keys("old"):
                key = save(**expected)
            with self.keys("new", "old"):
                stores = {name: SessionStore(key) for name in dice.sample("abcd", dice.randint(1, 4))}
                for name, store in stores.items():
                    store[name] = expected[name] = (store[name][0] + dice.randrange(2),)
                for store in stores.values():
                    store.save()
            with self.keys("new"):
                self.assertEqual(SessionStore(key).load(), expected, seed)

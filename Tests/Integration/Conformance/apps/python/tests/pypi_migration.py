# SPDX-License-Identifier: Apache-2.0
"""Migration from the variants of the previous stores that the shared scenarios do not use."""
import pickle
import unittest
import warnings

import flask_session
import flask_site
import support
from django.contrib import auth
from django.contrib.sessions.backends import cache
from django.test import override_settings
from django_site import Browser, new_user
from flask import session

import holdfast_django

DATABASE = 3
LOCATION = f"unix://{support.URL}?db={DATABASE}"
BUILT_IN = {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": LOCATION}
DJANGO_REDIS = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": LOCATION, "KEY_PREFIX": "shop", "VERSION": 2}
JSON = {**DJANGO_REDIS, "OPTIONS": {"SERIALIZER": "django_redis.serializers.json.JSONSerializer"}}
COMPRESSED = {**DJANGO_REDIS, "OPTIONS": {"COMPRESSOR": "django_redis.compressors.zlib.ZlibCompressor"}}
previous = support.connect(DATABASE)


def migrating_from(backend):
    return override_settings(CACHES={"default": backend}, HOLDFAST_MIGRATE_FROM="default")


def cached_session(**values):
    store = cache.SessionStore()
    store.update(values)
    store.save()
    return store.session_key, str(store._cache.make_key(store.cache_key))


class DjangoTests(unittest.TestCase):
    def test_each_cache_backend(self):
        for backend in (BUILT_IN, DJANGO_REDIS, JSON, COMPRESSED):
            with self.subTest(backend), migrating_from(backend):
                user = new_user()
                session_id, key = cached_session(_auth_user_id=str(user.pk), cart=[7])
                self.assertEqual(Browser(session_id).text(lambda request: request.session["cart"]), "[7]")
                self.assertEqual((previous.exists(key), holdfast_django.logout_everywhere(user).count), (0, 1))

    @migrating_from(BUILT_IN)
    def test_a_password_change_bars_the_previous_key(self):
        user = new_user()
        session_id, key = cached_session(_auth_user_id=str(user.pk))
        user.set_password("new")
        user.save()
        self.assertEqual(Browser(session_id).text(lambda request: dict(request.session)), "{}")
        self.assertEqual((previous.exists(key), len(holdfast_django.devices(user))), (0, 0))

    def test_unusable_keys_are_left_unchanged(self):
        # The second case shows that a JSON cache is never unpickled.
        cases = [(BUILT_IN, pickle.dumps({"a": {1}})), (JSON, pickle.dumps({"a": 1})), (BUILT_IN, b"7"),
                 (BUILT_IN, pickle.dumps({"a": "x" * 4_200_000}))]
        for backend, value in cases:
            with self.subTest(value[:30]), migrating_from(backend), self.assertLogs("holdfast_sessions") as log:
                session_id, key = cached_session(a=1)
                previous.set(key, value, ex=600)
                self.assertEqual(Browser(session_id).text(lambda request: request.session.get("a")), "None")
                self.assertEqual(previous.get(key), value)
                self.assertNotIn(session_id, "".join(log.output))

    @migrating_from(BUILT_IN)
    def test_a_logout_without_a_read_deletes_the_previous_key(self):
        for action in (lambda request: request.session.flush(), lambda request: request.session.clear(), auth.logout):
            session_id, _ = cached_session(a=1)
            Browser(session_id).text(action)
            self.assertEqual(Browser(session_id).text(lambda request: request.session.get("a")), "None")


class FlaskTests(unittest.TestCase):
    def test_formats_prefixes_and_signed_cookies(self):
        for variant in ({"SESSION_SERIALIZATION_FORMAT": "json", "SESSION_KEY_PREFIX": "sess:"},
                        {"SESSION_USE_SIGNER": True}):
            with self.subTest(variant), warnings.catch_warnings():
                warnings.simplefilter("ignore", DeprecationWarning)
                config, user = {"SESSION_TYPE": "redis", "SESSION_REDIS": previous, **variant}, support.unique()
                old, new = flask_site.Site(**config), flask_site.Site(HOLDFAST_MIGRATE=True, **config)
                flask_session.Session(old.app)
                old.text(lambda user=user: session.update(_user_id=user, cart=[7]))
                new.cookies["session"] = old.cookies["session"].partition(".")[0] + ".forged"
                self.assertEqual(new.text(lambda: session.get("cart")), "None")
                sid = old.text(lambda: session.sid)
                new.cookies = dict(old.cookies)
                self.assertEqual(new.text(lambda: session.sid), sid)
                self.assertEqual(new.text(lambda: session.get("cart")), "[7]")
                self.assertEqual((new.cookies, len(new.holdfast.devices(user))), (old.cookies, 1))

# SPDX-License-Identifier: Apache-2.0
"""The settings for parallel requests, and the check of a save."""
import asyncio
import unittest
from concurrent.futures import ThreadPoolExecutor

import flask_login
import sites
import support
from asgi_browser import Browser
from django.test import override_settings
from flask import session
from flask_site import Site
from starlette.responses import PlainTextResponse

import holdfast_django
import holdfast_starlette
from holdfast_sessions import ConfigurationError, SessionBusyError
from holdfast_sessions.options import SETTING_NAMES


def start_django(option, value):
    with override_settings(**{SETTING_NAMES[option]: value}):
        holdfast_django.SessionMiddleware(print)


def start_flask(option, value):
    Site(**{SETTING_NAMES[option]: value})


def start_starlette(option, value):
    holdfast_starlette.Holdfast(support.URL, namespace="-", user_key=False, **{option: value})


class SettingTests(unittest.TestCase):
    def check(self, option, setting, valid, invalid):
        for start in (start_django, start_flask, start_starlette):
            for value in valid:
                with self.subTest(start.__name__, value=value):
                    start(option, value)
            for value in invalid:
                with self.subTest(start.__name__, value=value):
                    self.assertRaisesRegex(ConfigurationError, f"{option} .{setting}. must be", start, option, value)

    def test_lock_paths_are_a_list_of_absolute_paths(self):
        self.check("lock_paths", "HOLDFAST_SESSION_LOCK_PATHS", ([], ["/cart", "/"], ("/cart",)),
                   ("/", "/cart", ["cart"], ["/cart", ""], [b"/cart"], [None], True))

    def test_lock_is_not_text(self):
        self.check("lock", "HOLDFAST_SESSION_LOCK", (None, True, False, 1), ("false", "0"))

    def test_last_write_wins_is_a_list_of_keys(self):
        self.check("last_write_wins", "HOLDFAST_SESSION_LAST_WRITE_WINS", ([], ["seen", "tab"], ("seen",)),
                   ("seen", [1], ["seen", None], {"seen": True}, True))

    def test_only_a_listed_path_locks(self):
        for framework in (sites.Django, sites.Flask, sites.Starlette):
            for paths, is_locked in ((["/cart", "/"], True), (["/cart"], False)):
                with self.subTest(framework.__name__, paths=paths):
                    site, seen = framework(self, lock_paths=paths), []
                    site.store(a=1)
                    site.visit(lambda session, site=site, seen=seen: seen.extend(
                        (session["a"], support.is_locked(site.session_id))))
                    self.assertEqual((seen, support.is_locked(site.session_id)), ([1, is_locked], False))


class ConflictTests(unittest.TestCase):
    def changed_stores(self, key, *values):
        """Returns stores that have all read one session, and then changed the key."""
        original = holdfast_django.SessionStore()
        original[key] = "before"
        original.save()
        stores = [holdfast_django.SessionStore(original.session_key) for _ in values]
        for store, value in zip(stores, values, strict=True):
            store[key] = value
        return stores

    def save_twice(self, value, key="key"):
        for store in self.changed_stores(key, value, value):
            store.save()

    def test_flash_messages_do_not_conflict(self):
        self.assertRaises(SessionBusyError, self.save_twice, ["message"])
        for key in ("_messages", "_flashes"):
            self.save_twice(["message"], key)

    def test_a_jobs_store_recovers_from_a_conflict(self):
        first, job = self.changed_stores("count", 1, 2)
        first.save()
        self.assertRaises(SessionBusyError, job.save)
        job["count"] += 1
        job.save()
        self.assertEqual(holdfast_django.SessionStore(job.session_key)["count"], 2)

    def test_a_jobs_store_does_not_wait_for_the_lock(self):
        [job] = self.changed_stores("progress", 50)
        support.call("SESSION.LOCK", job.session_key)
        job.save()
        self.assertEqual(holdfast_django.SessionStore(job.session_key)["progress"], 50)

    def test_both_backends_agree_on_equal_changes(self):
        for url in support.BACKENDS:
            with override_settings(HOLDFAST_URL=url):
                for value in ("text", True, None, [], {}):
                    with self.subTest(url, value=value):
                        self.save_twice(value)
                for value in (0, 1, ["item"], {"item": 1}):
                    with self.subTest(url, value=value):
                        self.assertRaisesRegex(SessionBusyError, '"key".*last_write_wins', self.save_twice, value)
                        with override_settings(HOLDFAST_SESSION_LAST_WRITE_WINS=["key"]):
                            self.save_twice(value)


class FlaskLoginTests(unittest.TestCase):
    """Flask-Login sets `_fresh` to False in the session of a guest who only reads."""

    def setUp(self):
        self.site, self.user = Site(HOLDFAST_USER_KEY="_user_id"), flask_login.UserMixin()
        self.user.id = support.unique()
        flask_login.LoginManager(self.site.app).user_loader(lambda _: self.user)
        self.site.text(lambda: session.update(cart=1))

    def test_a_guests_read_does_not_fail_beside_a_login(self):
        def read():
            is_guest = flask_login.current_user.is_anonymous
            support.call("SESSION.REGENERATE", self.site.cookies["session"], "GRACE", 0)
            return is_guest, session["_fresh"]
        response = self.site.visit(read)
        self.assertEqual((response.status_code, response.text), (200, "(True, False)"))
        self.assertNotIn("Set-Cookie", response.headers)

    def test_a_login_does_not_fail_beside_a_guests_change(self):
        def log_in():
            session.get("cart")
            support.call("SESSION.SET", self.site.cookies["session"], '{"cart":2,"_fresh":false}')
            flask_login.login_user(self.user)
        self.site.text(log_in)
        self.assertEqual(self.site.text(lambda: (session["cart"], flask_login.login_fresh())), "(2, True)")


class MemoryTests(unittest.IsolatedAsyncioTestCase):
    async def test_waiting_requests_do_not_block_the_holders_save(self):
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))

        async def count(scope, *rest):
            scope["session"]["count"] = scope["session"].get("count", 0) + 1
            await PlainTextResponse(str(scope["session"]["count"]))(scope, *rest)
        for lock in (True, None):
            with self.subTest(lock=lock):
                holdfast = holdfast_starlette.Holdfast("memory://", namespace="-", user_key=False, lock=lock)
                app = holdfast_starlette.SessionMiddleware(count, holdfast)
                await (first := Browser(app)).get()
                counts = await asyncio.gather(*(Browser(app, **first.cookies).get() for _ in range(5)))
                self.assertCountEqual(counts, "23456")

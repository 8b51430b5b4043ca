# SPDX-License-Identifier: Apache-2.0
"""Code that works with a stock store, in situations that the seeded comparisons do not generate."""
import asyncio
import copy
import queue
import unittest

import asgi_browser
import flask
import flask_login
import support
from django.contrib import auth
from django.test import override_settings
from django_site import Browser, new_user
from flask import session
from flask_site import Site
from starlette.responses import PlainTextResponse

import holdfast_django
import holdfast_starlette
from holdfast_django import SessionStore
from holdfast_sessions.data import warn_about_zero


class DjangoTests(unittest.TestCase):
    def test_the_key_leads_to_the_session_in_the_logins_request(self):
        browser, user = Browser(support.create('{"cart":6}')), new_user()

        def view(request):
            request.session["cart"] += 1
            auth.login(request, user)
            other = SessionStore(key := request.session.session_key)
            other["note"] = other["cart"]
            other.save()
            holdfast_django.logout_everywhere(user, but=other)
            return other.session_key == key, other.exists(key), Browser(key).text(lambda inner: inner.session["cart"])
        self.assertEqual(browser.text(view), "(True, True, '7')")
        self.assertEqual(browser.text(lambda request: (request.user.pk, request.session["note"])), f"({user.pk}, 7)")

    def test_a_watch_from_the_logins_request_lasts_until_the_logout(self):
        browser, ended = Browser(), queue.Queue()

        def view(request):
            auth.login(request, new_user())
            holdfast_django.watch(request.session, lambda: ended.put("session"))
            # Reads happen in order.
            holdfast_django.watch(None, lambda: ended.put("marker"))
            return ended.get(timeout=support.WAIT_SECONDS)
        self.assertEqual(browser.text(view), "marker")
        browser.text(auth.logout)
        self.assertEqual(ended.get(timeout=support.WAIT_SECONDS), "session")

    def test_a_watch_sees_the_revocation_of_a_login_that_is_never_saved(self):
        user, ended = new_user(), queue.Queue()

        def view(request):
            auth.login(request, user)
            holdfast_django.watch(request.session, lambda: ended.put("session"))
            holdfast_django.logout_everywhere(user)
            return ended.get(timeout=support.WAIT_SECONDS)
        self.assertEqual(Browser().text(view), "session")

    @override_settings(HOLDFAST_SESSION_LOCK=True)
    def test_a_subrequest_shares_the_lock_and_can_change_the_id(self):
        inner = Browser(key := support.create('{"a":1}'))

        def view(request):
            return (request.session["a"], inner.text(lambda each: each.session.cycle_key()),
                    support.is_locked(inner.session_id))
        self.assertEqual((Browser(key).text(view), support.is_locked(inner.session_id)), ("(1, 'None', True)", False))

    def test_a_copy_can_be_saved(self):
        browser, user = Browser(), new_user()

        def view(request):
            auth.login(request, user)
            other = copy.deepcopy(request.session)
            other["a"] = 1
            other.save()
        browser.text(view)
        self.assertEqual(browser.text(lambda request: (request.user.pk, request.session["a"])), f"({user.pk}, 1)")


class FlaskTests(unittest.TestCase):
    def test_guest_markers_are_not_a_user(self):
        for marker in (0, "0", "", False, None, {}):
            with self.subTest(marker=marker):
                guests = [Site(HOLDFAST_USER_KEY="user", HOLDFAST_SESSION_LIMIT=1) for _ in range(2)]
                for guest in guests:
                    guest.text(lambda marker=marker: session.update(user=marker, cart=7))
                self.assertEqual([guest.text(lambda: session.get("cart")) for guest in guests], ["7", "7"])

    def test_the_guest_marker_0_is_logged_once(self):
        warn_about_zero.cache_clear()
        with self.assertLogs("holdfast_sessions") as logs:
            for _ in range(2):
                Site(HOLDFAST_USER_KEY="user").text(lambda: session.update(user=0))
        self.assertEqual(sum("counts as a guest" in line for line in logs.output), 1)

    def test_guest_ids_replace_the_default_marker(self):
        for guests, user, expected in (([], 0, "0"), (["guest"], "0", "0"), (["guest"], "guest", "None")):
            site = Site(HOLDFAST_USER_KEY="user", HOLDFAST_GUEST_IDS=guests)
            site.text(lambda user=user: session.update(user=user))
            self.assertEqual(site.text(lambda site=site: site.holdfast.user), expected)

    def test_a_real_user_0_logs_in_and_out(self):
        for key in ("_user_id", "user"):
            site = Site(HOLDFAST_USER_KEY=key)
            site.text(lambda site=site, key=key: (session.update({key: 0}), key == "user" and site.holdfast.login(0)))
            site.text(lambda: session.update(a=1))
            self.assertEqual(site.text(lambda site=site, key=key: (site.holdfast.user, session.pop(key))), "('0', 0)")
            self.assertEqual(site.text(lambda site=site: site.holdfast.user), "None")

    def test_a_subrequest_shares_the_lock(self):
        site = Site(HOLDFAST_SESSION_LOCK=True)
        site.cookies["session"] = key = support.create("{}")
        self.assertEqual(site.text(lambda: (
            session.update(a=1), site.text(lambda: session.update(b=2)), support.is_locked(key))[-1]), "True")
        self.assertEqual((support.is_locked(key), site.text(lambda: sorted(session))), (False, "['a', 'b']"))

    def test_copies_are_independent(self):
        site = Site()
        site.text(lambda: session.update(a=1))
        for duplicate in (copy.copy, copy.deepcopy, lambda each: each.copy(), lambda each: each | {}):
            self.assertEqual(site.text(lambda make=duplicate: (make(session).pop("a"), session["a"])), "(1, 1)")

    def test_sid_is_the_id_that_the_browser_gets(self):
        site, seen = Site(), set()
        for change in (lambda: None, lambda: site.app.session_interface.regenerate(session),
                       lambda: session.update(_user_id=support.unique()), lambda: session.clear()):
            seen.add(sid := site.text(lambda change=change: (change(), session.sid, session.update(a=1))[1]))
            self.assertEqual((site.cookies["session"], site.text(lambda: session.sid)), (sid, sid))
        self.assertEqual(len(seen), 4)

    def test_templates_see_the_key_sid_but_not_the_id(self):
        def render():
            return flask.render_template_string("{{ session.sid }}{{ session['sid'] }}")
        self.assertEqual(Site().text(lambda: (render(), session.update(sid="a"), render())), "('', None, 'aa')")

    def test_the_end_of_a_copied_context_keeps_the_login(self):
        site, user = Site(), flask_login.UserMixin()
        user.id = support.unique()
        flask_login.LoginManager(site.app).user_loader(lambda _: user)
        site.text(lambda: (flask_login.login_user(user, remember=True), flask.copy_current_request_context(list)()))
        self.assertEqual((sorted(site.cookies), len(site.holdfast.devices(user))), (["remember_token", "session"], 1))


class StarletteTests(unittest.TestCase):
    def test_a_subrequest_shares_the_lock_but_another_task_waits(self):
        relay, key, tasks = support.Relay(self), support.create('{"count":0}'), []
        holdfast = holdfast_starlette.Holdfast(relay.path, namespace="-", user_key=False, lock=True)

        def get(path):
            return asgi_browser.Browser(holdfast_starlette.SessionMiddleware(app, holdfast), session=key).get(path)

        async def app(scope, *rest):
            if scope["path"] == "/outer":
                self.assertEqual(await get("/inner"), "0")
                tasks.append(asyncio.create_task(get("/task")))
                await asyncio.to_thread(support.wait_until, lambda: relay.names.count("SESSION.LOCK") >= 2)
                scope["session"]["count"] += 1
            await PlainTextResponse(str(scope["session"]["count"]))(scope, *rest)

        async def visit():
            try:
                return await get("/outer"), await tasks[0]
            finally:
                await holdfast.close()
        self.assertEqual(asyncio.run(visit()), ("1", "1"))

    def test_a_mounted_app_keeps_its_own_session(self):
        holdfast = holdfast_starlette.Holdfast("memory://", namespace="-", user_key=False)

        async def inner(scope, *rest):
            scope["session"]["inner"] = 1
            await PlainTextResponse("")(scope, *rest)

        async def outer(scope, *rest):
            scope["session"]["visits"] = scope["session"].get("visits", 0) + 1
            await holdfast_starlette.SessionMiddleware(inner, holdfast, session_cookie="admin")(scope, *rest)
            seen.append(dict(scope["session"]))
        browser, seen = asgi_browser.Browser(holdfast_starlette.SessionMiddleware(outer, holdfast)), []
        for _ in range(2):
            asyncio.run(browser.get())
        self.assertEqual(seen, [{"visits": 1}, {"visits": 2}])

# SPDX-License-Identifier: Apache-2.0
"""Libraries that use the session outside an ordinary view: Channels, Flask-Security and Flask-SocketIO."""
import asyncio
import unittest

import flask_login
import flask_security
import flask_socketio
import flask_wtf
import support
from channels.auth import AuthMiddlewareStack
from django.contrib import auth
from django.test import override_settings
from django_site import Browser, new_user
from flask_site import Site

import holdfast_django


class ChannelsTests(unittest.TestCase):
    @override_settings(HOLDFAST_SESSION_BIND="enforce", HOLDFAST_SESSION_LOCK=True)
    def test_a_bound_session_works_only_from_its_address(self):
        browser, user, seen = Browser(), new_user(), []
        browser.text(lambda request: auth.login(request, user))

        async def consumer(scope, *_):
            seen.append((scope["user"].pk, support.is_locked(browser.session_id)))
        app = holdfast_django.ASGIMiddleware(AuthMiddlewareStack(consumer))
        headers = [(b"cookie", f"sessionid={browser.session_id}".encode())]
        for client in (("127.0.0.1", 1), ("127.0.0.2", 1), None):
            asyncio.run(app({"type": "websocket", "client": client, "headers": headers}, None, None))
        self.assertEqual(seen, [(user.pk, False), (None, False), (None, False)])


class User(flask_security.UserMixin):
    active, roles, fs_uniquifier = True, (), None

    def __init__(self):
        self.id, self.fs_uniquifier = int(support.unique()[:12], 16), support.unique()


class OneUserDatastore(flask_security.UserDatastore):
    def __init__(self, user):
        super().__init__(User, None)
        self.user, self.committed = user, None

    def put(self, model):
        return model

    def commit(self):
        self.committed = self.user.fs_uniquifier

    def find_user(self, **attributes):
        return self.user if all(str(getattr(self.user, name)) == str(value)
                                for name, value in attributes.items()) else None


class FlaskSecurityTests(unittest.TestCase):
    def setUp(self):
        self.user = User()
        self.site = Site(SECURITY_PASSWORD_HASH="plaintext", SECURITY_CSRF_COOKIE_NAME="XSRF-TOKEN")
        flask_wtf.CSRFProtect(self.site.app)
        self.datastore = OneUserDatastore(self.user)
        flask_security.Security(self.site.app, self.datastore, register_blueprint=False)

    def log_in(self):
        self.site.text(lambda: flask_security.login_user(self.user))

    def test_a_logout_deletes_the_csrf_cookie(self):
        for log_out in (flask_security.logout_user, self.site.holdfast.logout):
            self.log_in()
            self.assertEqual(sorted(self.site.cookies), ["XSRF-TOKEN", "session"])
            self.site.text(log_out)
            self.assertEqual(self.site.cookies, {})

    def test_sessions_say_that_the_app_has_remember_me_cookies(self):
        self.log_in()
        self.assertIn('"remember_me": true', self.site.holdfast.devices(self.user)[0]["meta"])

    def test_helpers_accept_the_user_and_both_of_its_ids(self):
        for name_of in (lambda user: user, lambda user: user.id, lambda user: str(user.id), User.get_id):
            self.log_in()
            user = name_of(self.user)
            with self.subTest(user), self.site.app.app_context():
                self.assertEqual(len(self.site.holdfast.devices(user)), 1)
                self.assertEqual(self.site.holdfast.logout_everywhere(user).count, 1)

    def test_a_revocation_invalidates_remember_me_cookies_without_a_hook(self):
        site, holdfast = self.site, self.site.holdfast

        def user_with(cookies):
            site.cookies = dict(cookies)
            return site.text(lambda: flask_login.current_user.get_id())

        def remembered():
            site.cookies = {}
            site.text(lambda: flask_security.login_user(self.user, remember=True))
            return site.cookies
        laptop, _ = remembered(), remembered()
        site.text(holdfast.logout_others)
        phone = site.cookies
        self.assertEqual([user_with(laptop), user_with(phone)], ["None", self.datastore.committed])
        self.assertEqual(holdfast.logout_everywhere(self.user.id).count, 1)
        self.assertEqual(user_with(phone), "None")

    def test_a_logout_by_uniquifier_spares_another_apps_user(self):
        other = support.create("{}", "USER", self.user.id)
        self.log_in()
        with self.site.app.app_context():
            self.assertEqual(self.site.holdfast.logout_everywhere(self.user.get_id()).count, 1)
        self.assertTrue(support.call("SESSION.GET", other))

    def test_an_explicit_login_under_the_primary_key_is_found(self):
        for user in (self.user, self.user.id):
            self.site.text(lambda: self.site.holdfast.login(self.user.id))
            with self.site.app.app_context():
                self.assertEqual(self.site.holdfast.logout_everywhere(user).count, 1)


class SocketIoTests(unittest.TestCase):
    def connect(self, **options):
        """Returns a function that runs an action in an event of a logged-in user."""
        self.site, self.user, actions = Site(HOLDFAST_SESSION_LOCK=True), User(), []
        flask_login.LoginManager(self.site.app).user_loader(lambda _: self.user)
        server = flask_socketio.SocketIO(self.site.app, async_mode="threading", **options)
        server.on_event("run", lambda: actions.pop()())
        self.site.text(lambda: flask_login.login_user(self.user))
        client = server.test_client(self.site.app, headers={"Cookie": f"session={self.site.cookies['session']}"})

        def run(action):
            actions.append(action)
            return client.emit("run", callback=True)
        return run

    def test_an_event_releases_the_lock_and_can_use_the_helpers(self):
        for manages in (True, False):
            with self.subTest(manages):
                run = self.connect(manage_session=manages)
                self.assertEqual(run(lambda: flask_login.current_user.id), self.user.id)
                self.assertFalse(support.is_locked(self.site.cookies["session"]))
                self.assertEqual(run(lambda: self.site.holdfast.user), self.user.get_id())
                self.assertEqual(run(lambda: self.site.holdfast.devices(self.user)[0]["current"]), True)
                run(self.site.holdfast.logout)
                self.assertEqual(self.site.holdfast.devices(self.user), [])

    def test_flask_login_changes_only_the_sockets_copy(self):
        run = self.connect()
        self.assertEqual([run(flask_login.logout_user), run(lambda: flask_login.login_user(self.user))], [True, True])
        self.assertRaisesRegex(RuntimeError, "cannot change", run, self.site.holdfast.rotate)
        self.assertEqual(self.site.text(lambda: self.site.holdfast.user), self.user.get_id())

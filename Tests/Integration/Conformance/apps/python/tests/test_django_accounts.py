# SPDX-License-Identifier: Apache-2.0
"""The revocations that follow a change to a Django user."""
import itertools
import threading
import unittest
from datetime import date
from unittest import mock

import support
from django.contrib import auth
from django.db import transaction
from django.db.models import F
from django.db.models.signals import post_delete
from django.test import override_settings
from django_site import Browser, new_user

from holdfast_django import devices, on_revocation
from holdfast_sessions import FallbackSession, django_settings
from holdfast_sessions.client import Client


class Customer(auth.get_user_model()):
    class Meta:
        app_label, proxy = "auth", True


def logged_in(user):
    browser = Browser()
    browser.defaults["HTTP_USER_AGENT"] = "laptop"
    browser.text(lambda request: auth.login(request, user))
    return browser


def user_of(browser):
    return browser.text(lambda request: request.session.get(auth.SESSION_KEY))


def change_password(user):
    user.set_password("new")
    user.save()


def disable_password(user):
    user.set_unusable_password()
    user.save()


def deactivate(user):
    user.is_active = False
    user.save(update_fields=["is_active"])


def delete(user):
    user.delete()


def delete_through_proxy(user):
    Customer.objects.filter(pk=user.pk).delete()


def adopted_user(key):
    with override_settings(HOLDFAST_FALLBACK=lambda _: FallbackSession({auth.SESSION_KEY: key}),
                           HOLDFAST_FALLBACK_SINCE=date.today()):
        return user_of(Browser(support.unique()))


def just_before(words, action):
    """Runs the action before the first command that has these arguments."""
    pending, call = [action], Client._execute

    def intercept(client, arguments, backend):
        if pending and all(word in arguments for word in words):
            pending.pop()()
        return call(client, arguments, backend)
    return mock.patch.object(Client, "_execute", intercept)


CHANGES = (change_password, disable_password, deactivate, delete, delete_through_proxy)


class AccountTests(unittest.TestCase):
    @override_settings(HOLDFAST_INVALIDATE_REMEMBER_TOKENS=lambda user: user.save())
    def test_each_change_revokes_at_the_commit(self):
        for change in CHANGES:
            with self.subTest(change.__name__):
                logged_in(user := new_user())
                key = user.pk
                with transaction.atomic():
                    change(user)
                    self.assertEqual(len(devices(key)), 1)
                self.assertEqual(devices(key), [])

    @override_settings(HOLDFAST_REVOKE_CLOSED_ACCOUNTS=False)
    def test_an_app_can_keep_the_sessions_of_closed_accounts(self):
        for change in CHANGES:
            logged_in(user := new_user())
            key = user.pk
            change(user)
            self.assertEqual(len(devices(key)), 0 if change is change_password else 1, change.__name__)

    def test_saving_an_unchanged_account_revokes_nothing(self):
        for change in (disable_password, deactivate):
            change(user := new_user())
            logged_in(user)
            Customer.objects.get(pk=user.pk).save()
            self.assertEqual(len(devices(user)), 1)

    @override_settings(AUTHENTICATION_BACKENDS=["django.contrib.auth.backends.AllowAllUsersModelBackend"])
    def test_a_backend_that_admits_inactive_users_keeps_their_sessions(self):
        logged_in(user := new_user())
        deactivate(user)
        self.assertEqual(len(devices(user)), 1)

    def test_a_user_that_cannot_be_inspected_is_still_saved(self):
        user = new_user()
        user.password, user.first_name = F("password"), "Ann"
        user.save()
        self.assertEqual(Customer.objects.get(pk=user.pk).first_name, "Ann")

    def test_other_models_keep_bulk_deletion(self):
        self.assertFalse(post_delete.has_listeners(auth.models.Group))

    def test_a_user_who_closes_their_account_continues_as_a_guest(self):
        for change in (deactivate, delete):
            browser = logged_in(user := new_user())
            browser.text(lambda request, change=change: (
                request.session.update({"a": 1}), change(request.user), request.session.update({"b": 2})))
            self.assertEqual((devices(user), browser.text(lambda request: dict(request.session))),
                             ([], "{'a': 1, 'b': 2}"))

    def test_a_password_change_in_or_after_a_subrequest_keeps_the_session(self):
        for module, is_inside in itertools.product(("holdfast_django", "django.contrib.sessions.middleware"), (0, 1)):
            with self.subTest(module, is_inside=is_inside), override_settings(MIDDLEWARE=[
                    f"{module}.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"]):
                browser = logged_in(user := new_user())

                def view(request, is_inside=is_inside):
                    Browser().text(lambda _: is_inside and change_password(request.user))
                    if not is_inside:
                        change_password(request.user)
                    auth.update_session_auth_hash(request, request.user)
                browser.text(view)
                self.assertEqual(browser.text(lambda request: request.user.pk), str(user.pk))


class BulkTests(unittest.TestCase):
    def test_closing_an_account_without_sessions_does_not_wait_for_replicas(self):
        for change in (disable_password, deactivate, delete):
            with self.subTest(change.__name__), just_before(("SESSION.LOGOUTALL", "NOWAIT"), sent := mock.Mock()):
                change(new_user())
                sent.assert_called_once()

    def test_closing_an_account_without_sessions_publishes_the_event(self):
        events = []
        subscription = django_settings.client(django_settings.options()).subscription
        subscription.close()
        on_revocation(events.append)
        self.addCleanup(subscription.close)
        support.wait_until(lambda: events)
        for change in (disable_password, deactivate, delete):
            key = str((user := new_user()).pk)
            change(user)
            support.wait_until(lambda key=key: ("user", key) in [(each["type"], each["user"]) for each in events])

    def test_closing_an_account_revokes_a_login_created_just_before_the_logout(self):
        key, ids = (user := new_user()).pk, []
        with just_before(("SESSION.LOGOUTALL",), lambda: ids.append(support.create("{}", "USER", key))):
            delete(user)
        self.assertEqual((len(ids), devices(key)), (1, []))

    def test_closing_an_account_without_sessions_invalidates_remember_tokens(self):
        with override_settings(HOLDFAST_INVALIDATE_REMEMBER_TOKENS=(seen := []).append):
            deactivate(user := new_user())
        self.assertEqual(seen, [user])

    def test_closing_an_account_without_sessions_prevents_their_later_migration(self):
        key = str((user := new_user()).pk)
        with override_settings(HOLDFAST_FALLBACK=lambda _: None, HOLDFAST_FALLBACK_SINCE=date.today()):
            delete(user)
        self.assertEqual(adopted_user(key), "None")

    def test_the_revocations_of_one_transaction_do_not_wait_for_each_other(self):
        accounts = [new_user() for _ in range(8)]
        browsers = [logged_in(user) for user in accounts]
        together, call = threading.Barrier(7, timeout=support.WAIT_SECONDS), Client._execute

        def intercept(client, arguments, backend):
            if "SESSION.LOGOUTALL" in arguments:
                together.wait()
            return call(client, arguments, backend)
        with mock.patch.object(Client, "_execute", intercept), transaction.atomic():
            deactivate(accounts[0])
            Customer.objects.filter(pk__in=[user.pk for user in accounts[1:7]]).delete()
            with transaction.atomic():
                delete_through_proxy(accounts[7])
                transaction.set_rollback(True)
        self.assertEqual([user_of(each) for each in browsers], ["None"] * 7 + [str(accounts[7].pk)])

    def test_one_failure_or_a_lack_of_threads_loses_no_other_revocation(self):
        keys = [new_user().pk for _ in range(3)]
        for key in keys:
            support.create("{}", "USER", key)
        with (mock.patch.object(threading.Thread, "start", side_effect=RuntimeError),
              just_before(("SESSION.LOGOUTALL", str(keys[1])), lambda: 1 / 0), self.assertLogs("holdfast_sessions")):
            Customer.objects.filter(pk__in=keys).delete()
        self.assertEqual([len(devices(key)) for key in keys], [0, 1, 0])


class ScopeTests(unittest.TestCase):
    def test_an_app_in_another_namespace_is_spared(self):
        for url, change in itertools.product(support.BACKENDS, CHANGES):
            with self.subTest(change.__name__, url=url), override_settings(HOLDFAST_URL=url):
                key = str((user := new_user()).pk)
                with override_settings(HOLDFAST_NAMESPACE="admin"):
                    unrelated = logged_in(user)
                with override_settings(HOLDFAST_NAMESPACE="shop"):
                    browser = logged_in(user)
                    change(user)
                    self.assertEqual(user_of(browser), "None")
                with override_settings(HOLDFAST_NAMESPACE="admin"):
                    self.assertEqual(user_of(unrelated), key)

    def test_a_revocation_covers_the_labeled_sessions_of_earlier_drivers(self):
        for change in CHANGES:
            with self.subTest(change.__name__):
                labeled = support.create("{}", "USER", (user := new_user()).pk, "META", '{"app":"django:00000000"}')
                change(user)
                self.assertIsNone(support.call("SESSION.GET", labeled))

    def test_a_revocation_bars_migration(self):
        for change in (change_password, deactivate, delete):
            key = str((user := new_user()).pk)
            self.assertEqual(adopted_user(key), key)
            change(user)
            self.assertEqual(adopted_user(key), "None")

    def test_a_rotation_keeps_the_apps_own_metadata(self):
        browser = logged_in(user := new_user())
        support.call("SESSION.TOUCH", browser.session_id, "META", meta := '{"name":"Kitchen"}')
        browser.text(lambda request: request.session.cycle_key())
        self.assertEqual([device["meta"] for device in devices(user)], [meta])

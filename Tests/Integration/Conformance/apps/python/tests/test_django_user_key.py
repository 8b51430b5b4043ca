# SPDX-License-Identifier: Apache-2.0
"""A Django app that keeps its own logins, outside django.contrib.auth."""
import unittest

import sites
import support
from django.test import override_settings
from django_site import new_user

import holdfast_django
from holdfast_sessions import ConfigurationError


class UserKeyTests(unittest.TestCase):
    def site(self, key="member", **settings):
        return sites.Django(self, {"HOLDFAST_USER_KEY": key, **settings})

    def contents(self, site):
        seen = {}
        site.visit(lambda session: seen.update(session.items()))
        return seen

    def test_assigning_the_key_is_a_login(self):
        for key in ("member", lambda data: data.get("member")):
            site, member = self.site(key), support.unique()
            site.store(cart=1)
            guest_id = site.session_id
            site.store(member=member)
            self.assertNotEqual(site.session_id, guest_id)
            self.assertEqual(self.contents(site), {"cart": 1, "member": member})
            self.assertEqual(site.helper("logout_everywhere", member).count, 1)
            self.assertEqual(self.contents(site), {})

    def test_removing_the_key_is_a_logout(self):
        site, member = self.site(), support.unique()
        site.store(cart=1, member=member)
        site.visit(lambda session: session.pop("member"))
        self.assertEqual((self.contents(site), site.helper("devices", member)), ({"cart": 1}, []))

    def test_logout_others_finds_the_member(self):
        here, there, member = self.site(), self.site(), support.unique()
        for site in (here, there):
            site.store(member=member)
        here.visit(lambda _: holdfast_django.logout_others(here._current))
        self.assertEqual([self.contents(here), self.contents(there)], [{"member": member}, {}])

    def test_djangos_own_logins_still_count(self):
        site, user = self.site(), new_user()
        site.visit(lambda _: site.login(user))
        self.assertEqual(site.helper("logout_everywhere", user).count, 1)

    def test_a_guest_id_is_no_login(self):
        site = self.site(HOLDFAST_GUEST_IDS=[guest := support.unique()])
        site.store(member=guest)
        self.assertEqual(site.helper("devices", guest), [])

    def test_an_invalid_key_is_refused_at_startup(self):
        with override_settings(HOLDFAST_USER_KEY=True):
            self.assertRaisesRegex(ConfigurationError, "HOLDFAST_USER_KEY", holdfast_django.SessionMiddleware, print)

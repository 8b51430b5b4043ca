# SPDX-License-Identifier: Apache-2.0
"""A browser sets or deletes a partitioned cookie only if the header has that attribute."""
import unittest

import flask.sessions
import sites
from django_site import new_user


def partitioned(reply, name):
    return sorted("partitioned" in line.lower() for line in reply.headers["set-cookie"] if line.startswith(name + "="))


class PartitionedTests(unittest.TestCase):
    def check(self, framework, settings):
        site, user = framework(self, settings, remember_cookies=["remember"]), new_user()
        site.cookies["remember"] = "token"
        for action in (lambda session: session.update(a=1), lambda _: site.login(user), site.rotate, site.logout):
            reply = site.visit(action, scheme="https")
            self.assertEqual(partitioned(reply, "session"), [True])
        # The driver does not know how the app has set its own cookie.
        self.assertEqual((partitioned(reply, "remember"), site.cookies), ([False, True], {}))

    def test_starlette(self):
        self.check(sites.Starlette, {"partitioned": True, "same_site": "none"})

    @unittest.skipUnless(hasattr(flask.sessions.SessionInterface, "get_cookie_partitioned"), "needs Flask 3.1")
    def test_flask(self):
        self.check(sites.Flask, {"SESSION_COOKIE_PARTITIONED": True, "SESSION_COOKIE_SAMESITE": "None"})

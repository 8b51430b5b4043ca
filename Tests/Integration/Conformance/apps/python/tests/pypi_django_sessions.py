# SPDX-License-Identifier: Apache-2.0
"""Django's own tests for session engines, from its source distribution, with both backends."""
import django_site  # noqa: F401
from django.test import SimpleTestCase, modify_settings, override_settings

from holdfast_django import SessionStore

with modify_settings(INSTALLED_APPS={"append": "sessions_tests"}):
    from sessions_tests.tests import SessionTestsMixin


class DaemonTests(SessionTestsMixin, SimpleTestCase):
    backend = SessionStore


@override_settings(HOLDFAST_URL="memory://")
class MemoryTests(SessionTestsMixin, SimpleTestCase):
    backend = SessionStore

# SPDX-License-Identifier: Apache-2.0
"""A Django site whose only view runs the function that a test passes in."""
import os

import django
import support
from django.conf import settings
from django.core.management import call_command
from django.http.response import HttpResponse, HttpResponseBase
from django.test import Client
from django.urls import path

settings.configure(
    SECRET_KEY="for tests", ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], USE_TZ=True,
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions", "holdfast_django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.path.join(support.FOLDER.name, "db")}},
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    MIDDLEWARE=["holdfast_django.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"],
    SESSION_ENGINE="holdfast_django", HOLDFAST_SOCKET=support.URL, HOLDFAST_NAMESPACE="-")
django.setup()
call_command("migrate", verbosity=0)
actions = []


def view(request):
    result = actions.pop()(request)
    return result if isinstance(result, HttpResponseBase) else HttpResponse(str(result))


async def async_view(request):
    return HttpResponse(str(await actions.pop()(request)))


urlpatterns = [path("", view), path("async", async_view)]


def new_user():
    from django.contrib.auth.models import User
    return User.objects.create_user(support.unique(), password="right", pk=int(support.unique()[:12], 16))


class Browser(Client):
    def __init__(self, session_id=None):
        super().__init__(raise_request_exception=False)
        if session_id:
            self.cookies["sessionid"] = session_id

    @property
    def session_id(self):
        return self.cookies["sessionid"].value

    def visit(self, action):
        actions.append(action)
        return self.get("/")

    def text(self, action):
        response = self.visit(action)
        assert response.status_code == 200, (response.status_code, response.exc_info)
        return response.content.decode()

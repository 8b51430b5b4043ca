# SPDX-License-Identifier: Apache-2.0
"""The conformance app for Django, with django.contrib.auth."""
import json

import common
from django.conf import settings
from django.contrib import auth
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse, StreamingHttpResponse
from django.template import Context, Engine
from django.urls import path

import holdfast_django
from holdfast_sessions.options import SETTING_NAMES

SESSIONS = "django.contrib.sessions"
settings.configure(
    SECRET_KEY="conformance", ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], USE_TZ=True,
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "holdfast_django", "django_users"],
    AUTH_USER_MODEL="django_users.User", AUTHENTICATION_BACKENDS=["django_users.models.Backend"],
    MIDDLEWARE=[f"{SESSIONS}.middleware.SessionMiddleware" if common.IS_LEGACY else "holdfast_django.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware"],
    SESSION_ENGINE=f"{SESSIONS}.backends.cache" if common.IS_LEGACY else "holdfast_django",
    HOLDFAST_MIGRATE_FROM="default" if common.MIGRATES else None,
    LOGGING={"version": 1, "disable_existing_loggers": False, "root": {"handlers": ["stderr"]},
             "handlers": {"stderr": {"class": "logging.StreamHandler"}}},
    **{SETTING_NAMES[name]: value for name, value in common.OPTIONS.items()})
if common.IDLE:
    settings.SESSION_COOKIE_AGE = common.IDLE
if common.IS_LEGACY or common.MIGRATES:
    settings.CACHES = {
        "default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": common.LEGACY_URL}}


def do(request):
    session, user_model = request.session, auth.get_user_model()

    def render(key):
        return Engine().from_string("{{ session.%s }}" % key).render(Context({"session": session})) or None

    queries = {
        "get": session.get,
        "render": render,
        "count": lambda key: common.count(session, key),
        "user": lambda: request.user.pk,
        "devices": lambda: common.describe(holdfast_django.devices(request.user, session)),
        "loginFailed": lambda name: holdfast_django.count_failed_login(user_model(pk=name), request),
    }
    actions = {
        "set": session.__setitem__,
        "append": lambda key, text: session.update({key: session.get(key, "") + text}),
        "delete": lambda key: session.pop(key, None),
        "login": lambda name: auth.login(request, user_model(pk=name)),
        "logout": lambda: auth.logout(request),
        "rotate": session.cycle_key,
        "clear": session.clear,
        "expire": session.set_expiry,
        "revoke": lambda handle: holdfast_django.revoke(request.user, handle),
        "logoutOthers": lambda: holdfast_django.logout_everywhere(request.user, but=session),
        "logoutEverywhere": lambda name: holdfast_django.logout_everywhere(user_model(pk=name)),
        "release": lambda: session.release(),
        "gate": common.gate,
        "fail": common.fail,
    }
    results = []
    for step, *arguments in json.loads(request.GET["steps"]):
        if step == "stream":
            return StreamingHttpResponse(common.stream(results, *arguments))
        result = (queries.get(step) or actions[step])(*arguments)
        results.append(result if step in queries else None)
    return JsonResponse(results, safe=False)


urlpatterns = [path("ready", lambda request: HttpResponse()), path("do", do), path("page", do), path("listed", do),
               path("unlocked", holdfast_django.session_lock_exempt(lambda request: do(request))),
               path("patient", holdfast_django.session_lock(wait=20)(lambda request: do(request)))]
common.serve_wsgi(get_wsgi_application())

# SPDX-License-Identifier: Apache-2.0
"""A page that counts its visitor's visits, with Django under gunicorn."""
import os
import sys

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../../Sources/Drivers/python"))
settings.configure(
    ROOT_URLCONF=__name__, SECRET_KEY="for tests", ALLOWED_HOSTS=["*"], USE_TZ=True, DEBUG_PROPAGATE_EXCEPTIONS=True,
    MIDDLEWARE=["holdfast_django.SessionMiddleware"], SESSION_ENGINE="holdfast_django",
    HOLDFAST_NAMESPACE="-", HOLDFAST_SOCKET=os.environ["WEB_SOCKET"])


def page(request, name):
    if name == "count":
        request.session["visits"] = request.session.get("visits", 0) + 1
    return HttpResponse(str(request.session.get("visits", 0)))


urlpatterns = [path("<name>", page)]
application = get_wsgi_application()

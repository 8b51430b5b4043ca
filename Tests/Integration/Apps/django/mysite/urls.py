# SPDX-License-Identifier: Apache-2.0
"""django-allauth's routes, and those that the suite requires."""
import base64
import dataclasses
import hashlib

from allauth.mfa.totp.internal.auth import TOTP
from django.contrib.auth.models import User
from django.http import HttpResponse, JsonResponse
from django.urls import include, path
from django.views.decorators.csrf import csrf_exempt

import holdfast_django as holdfast


@csrf_exempt
def create_user(request):
    user = User.objects.create_user(request.POST["name"], password=request.POST["password"])
    TOTP.activate(user, base64.b32encode(hashlib.sha1(user.username.encode()).digest()).decode())
    return JsonResponse({})


@csrf_exempt
def remove_user(request):
    user = User.objects.get(username=request.POST["name"])
    if request.POST["how"] == "delete":
        user.delete()
    else:
        user.is_active = False
        user.save()
    return JsonResponse({})


@csrf_exempt
def logout_everywhere(request):
    return JsonResponse(dataclasses.asdict(holdfast.logout_everywhere(request.user)))


urlpatterns = [
    path("accounts/", include("allauth.urls")),
    path("ready", lambda request: HttpResponse()),
    path("test/users", create_user),
    path("test/remove", remove_user),
    path("me", lambda request: JsonResponse({"user": request.user.username or None})),
    path("devices", lambda request: JsonResponse(holdfast.devices(request.user, request.session), safe=False)),
    path("logout-everywhere", logout_everywhere),
]

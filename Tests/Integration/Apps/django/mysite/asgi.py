# SPDX-License-Identifier: Apache-2.0
"""Serves the site with Uvicorn. The adapter copies consumers.py from the manual."""
import os

import uvicorn
from channels.auth import AuthMiddlewareStack
from channels.routing import ProtocolTypeRouter, URLRouter
from django.core.asgi import get_asgi_application
from django.urls import path

from holdfast_django import ASGIMiddleware
from mysite.consumers import Notifications

application = ProtocolTypeRouter({
    "http": get_asgi_application(),
    "websocket": ASGIMiddleware(AuthMiddlewareStack(URLRouter([path("socket", Notifications.as_asgi())]))),
})
uvicorn.run(application, host="127.0.0.1", port=int(os.environ["APP_PORT"]), lifespan="off", log_level="warning")

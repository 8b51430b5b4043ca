# SPDX-License-Identifier: Apache-2.0
"""The apps for Django, Flask and Starlette. Each imports only its own framework."""
import asyncio
import json
import logging
import os
import sys
import time
from pathlib import Path

from werkzeug.serving import run_simple

VARIANT, SOCKET, PORT = os.environ["APP_VARIANT"], os.environ["APP_SOCKET"], int(os.environ["APP_PORT"])
IS_NATIVE = VARIANT == "native"
urlpatterns = []


def block(number):
    return Path(f"block{number}").read_text()


def run_setup(**names):
    """Runs the section's setup code, and returns its variables."""
    if not IS_NATIVE:
        code = block(1)
    # The setup relies on the default socket path, so add the lab's.
    elif "Holdfast(" in block(2):
        code = block(2).replace("Holdfast(", f"Holdfast(url={SOCKET!r}, ")
    else:
        code = f"{block(2)}HOLDFAST_URL = {SOCKET!r}"
    exec(code, names)
    return names


def add_to_cart(session, query):
    cart = session.get("cart", [])
    if items := json.loads(query["steps"]):
        time.sleep(0.02)
        cart = session["cart"] = cart + items
    return cart


def serve_django():
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, JsonResponse
    from django.urls import path

    names = run_setup(CACHES={"default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"}},
                      INSTALLED_APPS=[], MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"])
    if VARIANT == "django-redis":
        names["CACHES"]["sessions"].update(eval(f"{{{block(2)}}}", names))
    if not IS_NATIVE:
        Path("mysite").mkdir()
        Path("mysite/sessions.py").write_text(block(3))
    settings.configure(SECRET_KEY="recipes", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__,
                       **{name: value for name, value in names.items() if name.isupper()})
    urlpatterns.extend([
        path("ready", lambda request: HttpResponse()),
        path("cart", lambda request: JsonResponse(add_to_cart(request.session, request.GET), safe=False))])
    run_simple("127.0.0.1", PORT, get_wsgi_application(), threaded=True)


def serve_flask():
    import flask
    import redis

    app = flask.Flask(__name__)
    app.secret_key = "recipes"
    run_setup(app=app)
    app.add_url_rule("/ready", "ready", lambda: "")
    app.add_url_rule("/cart", "cart", lambda: add_to_cart(flask.session, flask.request.args))

    def middleware(environ, start_response):
        try:
            return app(environ, start_response)
        except redis.ResponseError:
            return flask.Response(status=503)(environ, start_response)

    app.config["PROPAGATE_EXCEPTIONS"] = VARIANT == "middleware"
    run_simple("127.0.0.1", PORT, middleware if VARIANT == "middleware" else app, threaded=True)


def serve_starlette():
    import starsessions
    import uvicorn
    from starlette.applications import Starlette
    from starlette.responses import JSONResponse, Response
    from starlette.routing import Route

    async def cart(request):
        if not IS_NATIVE:
            await starsessions.load_session(request)
        return JSONResponse(await asyncio.to_thread(add_to_cart, request.session, request.query_params))

    app = Starlette(routes=[Route("/ready", lambda request: Response()), Route("/cart", cart)])
    run_setup(app=app)
    uvicorn.run(app, host="127.0.0.1", port=PORT, log_level="warning")


# The access log would push the errors out of a failure's report.
logging.getLogger("werkzeug").setLevel(logging.WARNING)
{"django": serve_django, "flask": serve_flask, "starlette": serve_starlette}[sys.argv[1]]()

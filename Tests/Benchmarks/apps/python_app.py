# SPDX-License-Identifier: Apache-2.0
"""The Django, Flask and Starlette apps that README.md describes. Takes the framework's name."""
import asyncio
import io
import json
import os
import sys
from collections.abc import Callable, MutableMapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

IS_STOCK = os.environ["APP_STORE"] == "stock"
ADDRESS = os.environ["APP_ADDRESS"]
CARTS = json.loads(Path(os.environ["APP_CARTS"]).read_text())
PAGES = ("guest", "save", "login", "read")
SECRET = "benchmark" * 6
App = Callable[..., Any]
urlpatterns: list[object] = []


def render(session: MutableMapping[str, Any], page: str, argument: str, user_key: str = "user") -> str:
    if page == "guest":
        session["cart"] = CARTS[argument]
    if page in ("guest", "save"):
        session["views"] = session.get("views", 0) + 1
    if page == "login" and user_key == "user":
        session["user"] = argument
    return f"{session['views']} {len(session['cart'])} {session.get(user_key, '')}"


def make_django() -> App:
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application

    installed = ["django.contrib.auth", "django.contrib.contenttypes"]
    stock = {"SESSION_ENGINE": "django.contrib.sessions.backends.cache", "INSTALLED_APPS": installed,
             "MIDDLEWARE": ["django.contrib.sessions.middleware.SessionMiddleware"],
             "CACHES": {"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache",
                                    "LOCATION": f"redis://{ADDRESS}"}}}
    holdfast = {"SESSION_ENGINE": "holdfast_django", "INSTALLED_APPS": [*installed, "holdfast_django"],
                "MIDDLEWARE": ["holdfast_django.SessionMiddleware"], "HOLDFAST_URL": ADDRESS,
                "HOLDFAST_NAMESPACE": "django"}
    settings.configure(ROOT_URLCONF=__name__, SECRET_KEY=SECRET, ALLOWED_HOSTS=["localhost"],
                       DEBUG_PROPAGATE_EXCEPTIONS=True, **(stock if IS_STOCK else holdfast))
    application = get_wsgi_application()

    from django.contrib.auth import SESSION_KEY, login
    from django.contrib.auth.models import User
    from django.http import HttpRequest, HttpResponse
    from django.urls import path

    def view(request: HttpRequest, page: str) -> HttpResponse:
        argument = request.META["QUERY_STRING"]
        if page == "login":
            user = User(id=int(argument))
            # Django would store the time of the login, and the app has no database.
            user.save = lambda **_: None
            login(request, user)
        return HttpResponse(render(request.session, page, argument, SESSION_KEY))

    urlpatterns.extend(path(page, view, {"page": page}) for page in PAGES)
    return application


def make_flask() -> App:
    from flask import Flask, request, session

    app = Flask(__name__)
    app.config.update(SECRET_KEY=SECRET, PROPAGATE_EXCEPTIONS=True)
    if IS_STOCK:
        import flask_session
        import redis
        app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.Redis.from_url(f"redis://{ADDRESS}"),
                          SESSION_REFRESH_EACH_REQUEST=False)
        flask_session.Session(app)
    else:
        import holdfast_flask
        app.config["HOLDFAST_URL"] = ADDRESS
        holdfast_flask.Holdfast(namespace="flask", user_key="user").init_app(app)

    def view() -> str:
        if IS_STOCK and request.endpoint == "login":
            app.session_interface.regenerate(session)
        return render(session, request.endpoint, request.query_string.decode())

    for page in PAGES:
        app.add_url_rule(f"/{page}", page, view)
    return app


def make_starlette() -> App:
    from starlette.applications import Starlette
    from starlette.requests import Request
    from starlette.responses import Response

    app = Starlette()
    if IS_STOCK:
        import starsessions
        from redis.asyncio import Redis
        from starsessions.stores.redis import RedisStore
        app.add_middleware(starsessions.SessionMiddleware, lifetime=7200, rolling=True,
                           store=RedisStore(connection=Redis.from_url(f"redis://{ADDRESS}")))
    else:
        import holdfast_starlette
        app.add_middleware(holdfast_starlette.SessionMiddleware,
                           holdfast=holdfast_starlette.Holdfast(url=ADDRESS, namespace="starlette", user_key="user"))

    async def view(request: Request) -> Response:
        page = request.scope["path"][1:]
        if IS_STOCK:
            await starsessions.load_session(request)
            if page == "login":
                starsessions.regenerate_session_id(request)
        return Response(render(request.session, page, request.scope["query_string"].decode()))

    for page in PAGES:
        app.add_route(f"/{page}", view)
    return app


def wsgi_request(app: App, page: str, argument: str, cookie: str) -> list[str]:
    cookies: list[str] = []

    def start_response(_status: str, headers: list[tuple[str, str]], _error: object = None) -> None:
        cookies.extend(value for name, value in headers if name.lower() == "set-cookie")

    chunks = app({"REQUEST_METHOD": "GET", "PATH_INFO": f"/{page}", "QUERY_STRING": argument, "HTTP_COOKIE": cookie,
                  "HTTP_HOST": "localhost", "HTTP_USER_AGENT": "Benchmark", "REMOTE_ADDR": "192.0.2.1",
                  "wsgi.input": io.BytesIO(), "wsgi.errors": sys.stderr, "wsgi.url_scheme": "https"}, start_response)
    body = b"".join(chunks)
    chunks.close()
    return [body.decode(), *cookies]


async def asgi_request(app: App, page: str, argument: str, cookie: str) -> list[str]:
    response, incoming = [""], asyncio.Queue[dict[str, str]]()
    incoming.put_nowait({"type": "http.request"})

    async def send(message: dict[str, Any]) -> None:
        response[0] += message.get("body", b"").decode()
        response.extend(value.decode() for name, value in message.get("headers", ()) if name.lower() == b"set-cookie")

    headers = [(b"host", b"localhost"), (b"user-agent", b"Benchmark"), (b"cookie", cookie.encode())]
    await app({"type": "http", "scheme": "https", "method": "GET", "path": f"/{page}", "headers": headers,
               "query_string": argument.encode(), "client": ("192.0.2.1", 1024)}, incoming.get, send)
    return response


def serve_wsgi(app: App) -> None:
    def run(lane: list[list[str]]) -> list[list[str]]:
        return [wsgi_request(app, *request) for request in lane]

    # Each lane keeps its thread, because Django's cache has a connection per thread.
    threads: list[ThreadPoolExecutor] = []
    for lanes in map(json.loads, sys.stdin):
        threads += [ThreadPoolExecutor(1) for _ in lanes[len(threads):]]
        futures = [thread.submit(run, lane) for thread, lane in zip(threads, lanes, strict=False)]
        print(json.dumps([future.result() for future in futures]), flush=True)


async def serve_asgi(app: App) -> None:
    async def run(lane: list[list[str]]) -> list[list[str]]:
        return [await asyncio.create_task(asgi_request(app, *request)) for request in lane]

    while line := await asyncio.to_thread(sys.stdin.readline):
        print(json.dumps(await asyncio.gather(*map(run, json.loads(line)))), flush=True)


if sys.argv[1] == "starlette":
    asyncio.run(serve_asgi(make_starlette()))
else:
    serve_wsgi(make_django() if sys.argv[1] == "django" else make_flask())

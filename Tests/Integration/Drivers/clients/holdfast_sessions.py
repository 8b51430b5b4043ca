# SPDX-License-Identifier: Apache-2.0
"""The drivers for Django and Flask in Sources/Drivers, through the frameworks' own test clients.
DRIVER_FRAMEWORK is django or flask."""
import contextlib
import datetime
import os
import sys
import threading
import time
import uuid

import session as common

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../../../Sources/Drivers/python"))
LOCKED = bool(os.environ.get("DRIVER_LOCKING"))
BESIDE = 0 if LOCKED else 5  # Requests beside the login: they have read before it, and end after it.
has_read, has_logged_in, has_written = threading.Semaphore(0), threading.Event(), threading.Event()
USER_KEY = uuid.uuid4()  # Its own: other drivers log their users in at the same time.
USER = str(USER_KEY)


def visit(store, path, login, logout):
    """The app: what each page does to its session."""
    page, _, name = path.partition("-")
    if page == "count":
        store["n"] = store.get("n", 0) + 1
    elif page == "put":
        store[name] = [1]
    elif page == "slow":
        store["slow"] = 1
        has_read.release()
        has_logged_in.wait(20)
    elif page == "wait":
        store.get("n")
        has_read.release()
        has_logged_in.wait(20)
    elif page == "until":
        store.set_expiry(datetime.timedelta(seconds=int(name)))
    elif page == "late":  # Another request writes between its page's read and its login.
        store["nothing"] = None
        has_read.release()
        has_written.wait(0 if LOCKED else 20)
        login()
    elif page == "take":  # The last thing that is there, such as a message; another request writes meanwhile.
        store.pop(name)
        has_read.release()
        has_written.wait(0 if LOCKED else 20)
    elif page == "bug":
        store["n"] = 1 / 0
    elif page == "long":
        store["paid"] = 1
        time.sleep(0.5)
    elif page == "login":
        login()
    elif page == "renew":  # As a login does that is not the framework's.
        store.cycle_key()
        store["member"] = 1
    elif page == "logout":
        logout()
        if name:
            store[name] = 1
    return "" if page == "nothing" else ",".join(f"{k}={v}" for k, v in sorted(store.items()) if k[0] != "_")


class NoMaster:
    """What Holdfast answers for want of one."""
    def execute_command(self, *_):
        import redis
        raise redis.ResponseError("NOMASTER no verified master within 15000 ms; nothing was executed")


def early_reader(get_response):
    """A middleware that asks for the session before the view does."""
    def answer(request):
        if request.path == "/early":
            request.session.get("n")
        return get_response(request)
    return answer


def django_browser(socket):
    import django
    from django.conf import settings
    settings.configure(
        DEBUG=True, ROOT_URLCONF=__name__, SECRET_KEY="for tests", ALLOWED_HOSTS=["*"], USE_TZ=True,
        INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions"],
        MIDDLEWARE=["holdfast_django.SessionMiddleware", f"{__name__}.early_reader"],
        SESSION_ENGINE="holdfast_django", HOLDFAST_SOCKET=socket, HOLDFAST_NAMESPACE="-", HOLDFAST_SESSION_LOCK=LOCKED)
    django.setup()
    import holdfast_django
    from django.http import HttpResponse
    from django.test import Client
    from django.urls import path
    from holdfast_sessions import django_settings

    def page(request, name):
        def login():  # As django.contrib.auth.login() does.
            request.session.cycle_key()
            request.session["_auth_user_id"] = USER
        return HttpResponse(visit(request.session, name, login, request.session.flush))
    global urlpatterns
    urlpatterns = [path("<name>", page)]

    class User:
        pk = USER_KEY

    class Browser:
        def __init__(self, cookie=None):
            self.client = Client()
            if cookie:
                self.client.cookies["sessionid"] = cookie

        def get(self, name):
            response = self.client.get("/" + name)
            self.is_given_cookie = bool(response.cookies)
            return response.content.decode()

        @property
        def cookie(self):
            return self.client.cookies["sessionid"].value if "sessionid" in self.client.cookies else None

    client = django_settings.client(django_settings.options())

    def outage(is_on, connection=client.redis):
        client.redis = NoMaster() if is_on else connection
    return Browser, outage, lambda: holdfast_django.devices(User), f"Django {django.__version__}"


def flask_browser(socket):
    import importlib.metadata

    import flask
    import holdfast_flask
    app = flask.Flask(__name__)
    app.testing = True  # Exceptions reach the caller.
    holdfast = holdfast_flask.Holdfast(app, socket, lock=LOCKED, namespace="-", user_key=False)

    @app.get("/<name>")
    def page(name):
        if name == "count":
            flask.session.permanent = True  # Its cookie is sent each time.
        return visit(flask.session, name, lambda: holdfast.login(USER), holdfast.logout)

    class Browser:
        def __init__(self, cookie=None):
            self.client, self.cookie = app.test_client(use_cookies=False), cookie

        def get(self, name):
            response = self.client.get("/" + name, headers={"Cookie": f"session={self.cookie}"} if self.cookie else {})
            given = response.headers.get("Set-Cookie")
            self.is_given_cookie = given is not None
            if given:
                self.cookie = given.partition(";")[0].partition("=")[2] or None
            return response.text

    def outage(is_on, connection=holdfast.redis):
        holdfast.redis = NoMaster() if is_on else connection
    return Browser, outage, lambda: holdfast.devices(USER), f"Flask {importlib.metadata.version('flask')}"


try:
    Browser, outage, devices, version = (
        django_browser if os.environ["DRIVER_FRAMEWORK"] == "django" else flask_browser)(sys.argv[2])
except ImportError as error:
    common.skip(f"pip install Django Flask redis: {error}")


def at_once(count, work):
    """So many threads; what one of them raises is raised here."""
    errors = []

    def run(number):
        try:
            work(number)
        except Exception as found:  # pylint: disable=broad-except
            errors.append(found)
    threads = [threading.Thread(target=run, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


def session(_, name):
    check, bot, browser = common.check, Browser(), Browser()
    bot.get("nothing")
    check("a bot's cookie", bot.cookie, None)
    check("written", browser.get("count"), "n=1")
    old = browser.cookie
    at_once(10, lambda number: Browser(old).get(f"put-{number}"))
    everything = ",".join(f"{number}=[1]" for number in range(10)) + ",n="
    check("what parallel requests changed", browser.get("look"), everything + "1")
    if LOCKED:
        at_once(10, lambda _: Browser(old).get("count"))
        check("counted in parallel", browser.get("look"), everything + "11")
    before = browser.get("look")

    def beside(number):
        if number == 0:
            for _ in range(BESIDE):
                has_read.acquire(timeout=20)
            browser.get("login")
            has_logged_in.set()
            return
        other = Browser(old)
        other.get("slow" if number % 2 else "wait")
        check("a cookie beside the login", other.is_given_cookie, False)
    at_once(1 + BESIDE, beside)
    check("another id", browser.cookie != old, True)
    check("after the login", browser.get("look"), before)
    check("with the old id", Browser(old).get("look"), "")
    check("devices", len(devices()), 1)
    outage(True)
    check("in an outage", "still logged in" in browser.get("look"), True)
    outage(False)
    check("after the outage", browser.get("look"), before)
    again = Browser(old)  # The answer to the first login was lost.
    again.get("login")
    check("a login with the old id", (again.cookie != old, len(devices())), (True, 2))
    again.get("logout")
    check("with an id that is nobody's", Browser("0" * 64).get("look"), "")
    late = Browser(old)
    late.get("logout-token")  # As a login page does whose form has a token.
    check("begun anew with the old id", (late.cookie != old, late.get("look")), (True, "token=1"))
    browser.get("logout-note")
    check("a message after the logout", (browser.get("look"), len(devices())), ("note=1", 0))
    check_login_beside_a_write()
    check_last_key_beside_a_write()
    if LOCKED:
        check_lock_that_ends()
    {"django": check_django, "flask": check_cookie}[os.environ["DRIVER_FRAMEWORK"]]()
    browser.get("logout")
    check("after the logout", (browser.get("look"), browser.cookie or None), ("", None))


def check_login_beside_a_write():
    browser = Browser()
    browser.get("put-a")
    old = browser.cookie

    def beside(number):
        if number == 0:
            return browser.get("late")
        has_read.acquire(timeout=20)
        if not LOCKED:
            Browser(old).get("put-beside")
        return has_written.set()
    at_once(2, beside)
    common.check("written beside the login", browser.get("look"),
                 "a=[1]," + ("" if LOCKED else "beside=[1],") + "nothing=None")
    browser.get("logout")


def check_last_key_beside_a_write():
    browser = Browser()
    browser.get("put-a")
    has_written.clear()

    def beside(number):
        if number == 0:
            return browser.get("take-a")
        has_read.acquire(timeout=20)
        Browser(old).get("put-beside")
        return has_written.set()
    old = browser.cookie
    at_once(2, beside)
    common.check("written beside who took the last key", Browser(old).get("look"), "beside=[1]")


def check_lock_that_ends():
    """A page that takes longer than its lock keeps what it has changed, where nobody else has written."""
    module = sys.modules["holdfast_sessions.lock"]
    browser, module.LOCK_MILLISECONDS = Browser(), 50
    browser.get("put-a")
    browser.get("long")
    module.LOCK_MILLISECONDS = 30_000
    common.check("after a page that was longer than its lock", browser.get("look"), "a=[1],paid=1")
    policy = sys.modules["holdfast_sessions.lock_policy"]
    old, wait = browser.cookie, policy._PATIENCE_MILLISECONDS_MAX
    policy._PATIENCE_MILLISECONDS_MAX = 400  # The wait for the lock takes more than one command.
    at_once(2, lambda _: Browser(old).get("long"))
    policy._PATIENCE_MILLISECONDS_MAX = wait
    began = time.monotonic()
    with contextlib.suppress(ZeroDivisionError):
        browser.get("bug")
    browser.get("look")
    common.check("a lock after a bug in a view", time.monotonic() - began < 10, True)
    browser.get("logout")


def check_cookie():
    """Flask's cookie has what its settings say, also when it is taken back: browsers ignore it otherwise."""
    import flask
    import holdfast_flask
    app = flask.Flask(__name__)
    app.config.update(SESSION_COOKIE_SECURE=True, SESSION_COOKIE_SAMESITE="None", SESSION_COOKIE_PARTITIONED=True)
    holdfast_flask.Holdfast(app, sys.argv[2], namespace="-", user_key=False)

    @app.get("/<name>")
    def page(name):
        if name == "end":
            flask.session.clear()
        else:
            flask.session.permanent = name == "keep"
        return ""
    client = app.test_client()
    wanted = {"Secure", "HttpOnly", "SameSite=None"} | (
        {"Partitioned"} if hasattr(flask.sessions.SessionInterface, "get_cookie_partitioned") else set())
    for name, is_kept in (("keep", True), ("forget", False), ("end", True)):
        words = client.get("/" + name, base_url="https://localhost").headers.get("Set-Cookie", "").split("; ")
        common.check(f"the cookie's words at {name}", wanted - set(words), set())
        common.check(f"an end at {name}", any(word.startswith("Expires=") for word in words), is_kept)


def check_django():
    import django
    if django.VERSION >= (4, 1):  # Before, it cannot store a time.
        check_set_end()
    planted = Browser()
    planted.get("put-a")
    victim = Browser(planted.cookie)
    victim.get("renew")
    common.check("with an id that was renewed", (planted.get("look"), victim.get("look")), ("", "a=[1],member=1"))
    member = Browser()
    member.get("login")
    thief = Browser(member.cookie)
    member.get("renew")  # As a change of the password does.
    common.check("a stolen cookie after a renewed id", (thief.get("look"), member.get("look")), ("", "member=1"))
    member.get("logout")
    began, store = time.monotonic(), victim.client.session  # As Django's page about tests has it.
    store["b"] = 2
    store.save()
    common.check("written by a test", victim.get("look"), "a=[1],b=2,member=1")
    common.check("without a lock", time.monotonic() - began < 10, True)
    victim.client.raise_request_exception = False
    outage(True)
    common.check("an outage in a middleware", "still logged in" in victim.get("early"), True)
    outage(False)
    victim.get("logout")


def check_set_end():
    """A time that Django's `set_expiry` names is not put off by use."""
    browser = Browser()
    browser.get("put-a")
    began = time.monotonic()
    browser.get("until-2")
    while browser.get("look"):
        common.check("a session that is used beyond its end", time.monotonic() - began < 20, True)
        time.sleep(0.1)
    common.check("it ended by its time", time.monotonic() - began > 0.5, True)


common.main(version, session)

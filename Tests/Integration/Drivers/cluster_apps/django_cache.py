# SPDX-License-Identifier: Apache-2.0
"""Django's cache. APP_BACKEND is `django` or `django_redis`, and APP_CALLS is `many` or `pattern`."""
import importlib.metadata
import os

import app
import django
from django.conf import settings
from django.core.cache import caches

BACKEND, CALLS = os.environ["APP_BACKEND"], os.environ["APP_CALLS"]
PREFIX = f"{BACKEND}:{CALLS}:"
# These hash to all three shards.
KEYS = [f"{PREFIX}{number}" for number in range(8)]
SETTINGS, DJANGO_REDIS_SETTINGS, SESSION_ENGINE, *_ = app.BLOCKS

page = app.execute(SETTINGS, CACHES={"default": {"BACKEND": "django.core.cache.backends.dummy.DummyCache"}})
if BACKEND == "django_redis":
    page["CACHES"]["sessions"] |= eval(f"{{{DJANGO_REDIS_SETTINGS}}}", page)
settings.configure(SECRET_KEY="test", **{name: value for name, value in page.items() if name.isupper()})
django.setup()
cache = caches["sessions"]


def set_many(number: int) -> None:
    cache.set_many(dict.fromkeys(KEYS, number), 600)


def has_all(number: int) -> bool:
    return cache.get_many(KEYS) == dict.fromkeys(KEYS, number)


def set_and_delete(number: int) -> None:
    set_many(number)
    cache.delete_pattern(f"{PREFIX}*", itersize=1000)


def load() -> None:
    if CALLS == "pattern":
        app.load(set_and_delete, lambda _: not cache.get_many(KEYS))
    else:
        app.load(set_many, has_all)


def check() -> None:
    set_many(1)
    app.expect("incr", cache.incr(KEYS[0]), 2)
    app.expect("add", cache.add(KEYS[0], 0), False)
    if BACKEND == "django_redis":
        app.expect("keys with an expiry", [key for key in KEYS if cache.ttl(key)], KEYS)
        cache.delete_pattern(f"{PREFIX}[0-3]")
        app.expect("keys after delete_pattern", set(cache.keys(f"{PREFIX}*")), set(KEYS[4:]))
    cache.delete_many(KEYS)
    app.expect("keys after delete_many", cache.get_many(KEYS), {})

    store = app.execute(SESSION_ENGINE)["SessionStore"]
    session = store()
    session["user"] = "ann"
    session.save()
    session.cycle_key()
    app.expect("the session after a login", store(session.session_key).get("user"), "ann")


app.main(importlib.metadata.version(BACKEND), load=load, check=check)

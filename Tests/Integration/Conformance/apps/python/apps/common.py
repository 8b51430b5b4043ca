# SPDX-License-Identifier: Apache-2.0
"""What the apps share: settings from the environment, gates and a WSGI server."""
import json
import logging
import os
import time

PORT = int(os.environ["APP_PORT"])
GATES = os.environ["APP_GATES"]
IDLE = int(os.environ.get("APP_IDLE", 0))
IS_LEGACY = "APP_LEGACY" in os.environ
MIGRATES = "APP_MIGRATE" in os.environ
LEGACY_DATABASE = 2
LEGACY_URL = f"unix://{os.environ['APP_URL']}?db={LEGACY_DATABASE}"

_TYPES = {"url": str, "password": str, "protocol": int, "timeout": float, "lock": "1".__eq__,
          "lock_wait": float, "limit": int, "limit_policy": str, "bind": str, "namespace": str}
OPTIONS = {name: kind(os.environ[f"APP_{name.upper()}"]) for name, kind in _TYPES.items()
           if f"APP_{name.upper()}" in os.environ}
OPTIONS.update(lock_paths=["/listed"], last_write_wins=["free"])
# An empty variable means that the app passes no namespace.
if not OPTIONS.setdefault("namespace", "-"):
    del OPTIONS["namespace"]


def gate(name):
    path = os.path.join(GATES, name)
    open(path + ".reached", "w", encoding="ascii").close()
    deadline = time.monotonic() + 60
    while not os.path.exists(path + ".open") and time.monotonic() < deadline:
        time.sleep(0.01)


def stream(results, name):
    yield " "
    gate(name)
    yield json.dumps([*results, None])


def count(session, key):
    session[key] = session.get(key, 0) + 1
    return session[key]


def fail():
    raise RuntimeError("the fail step")


def describe(devices):
    return [{**device, "userAgent": device["user_agent"]} for device in devices]


def serve_wsgi(app):
    from werkzeug.serving import make_server
    logging.getLogger("werkzeug").setLevel(logging.WARNING)
    make_server("127.0.0.1", PORT, app, threaded=True).serve_forever()

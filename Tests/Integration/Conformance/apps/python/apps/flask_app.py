# SPDX-License-Identifier: Apache-2.0
"""The conformance app for Flask, with Flask-Login and its alternative tokens."""
import json
import pathlib
import secrets

import common
import flask
import flask_login
import redis
from flask import session

from holdfast_flask import Holdfast, session_lock, session_lock_exempt

app = flask.Flask(__name__)
app.secret_key = "conformance"
if common.IDLE:
    app.config["PERMANENT_SESSION_LIFETIME"] = common.IDLE
if common.IS_LEGACY or common.MIGRATES:
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.from_url(common.LEGACY_URL))
login_manager = flask_login.LoginManager(app)


class User(flask_login.UserMixin):
    def __init__(self, name):
        self.name, self.token_file = name, pathlib.Path(common.GATES, f"{name}.token")

    def get_id(self):
        return f"{self.name}:{self.token_file.read_text() if self.token_file.exists() else ''}"

    def replace_token(self):
        new = self.token_file.with_suffix(".new")
        new.write_text(secrets.token_hex(8))
        new.replace(self.token_file)


@login_manager.user_loader
def load_user(token):
    user = User(token.rpartition(":")[0])
    return user if user.get_id() == token else None


holdfast = Holdfast(
    **common.OPTIONS, migrate=common.MIGRATES, user_key=lambda data: data.get("_user_id", "").rpartition(":")[0],
    invalidate_remember_tokens=lambda name: User(name).replace_token())
if common.IS_LEGACY:
    import flask_session
    flask_session.Session(app)
else:
    holdfast.init_app(app)


def user_name():
    return getattr(flask_login.current_user, "name", None)


QUERIES = {
    "get": lambda key: session.get(key),
    "render": lambda key: flask.render_template_string("{{ session.%s }}" % key) or None,
    "count": lambda key: common.count(session, key),
    "user": user_name,
    "devices": lambda: common.describe(holdfast.devices(user_name())),
    "loginFailed": holdfast.count_failed_login,
}
ACTIONS = {
    "set": lambda key, value: session.update({key: value}),
    "append": lambda key, text: session.update({key: session.get(key, "") + text}),
    "delete": lambda key: session.pop(key, None),
    "login": lambda name, remember=None: flask_login.login_user(User(name), remember=bool(remember)),
    "logout": flask_login.logout_user,
    "rotate": holdfast.rotate,
    "clear": lambda: session.clear(),
    "expire": holdfast.set_lifetime,
    "revoke": lambda handle: holdfast.revoke(user_name(), handle),
    "logoutOthers": lambda: holdfast.logout_everywhere(user_name(), but_here=True),
    "logoutEverywhere": holdfast.logout_everywhere,
    "release": holdfast.release,
    "gate": common.gate,
    "fail": common.fail,
}


@app.get("/ready")
def ready():
    return ""


@app.get("/do")
@app.get("/page")
@app.get("/listed")
def do():
    results = []
    for step, *arguments in json.loads(flask.request.args["steps"]):
        if step == "stream":
            return flask.Response(flask.stream_with_context(common.stream(results, *arguments)))
        result = (QUERIES.get(step) or ACTIONS[step])(*arguments)
        results.append(result if step in QUERIES else None)
    return flask.jsonify(results)


@app.get("/unlocked")
@session_lock_exempt
def unlocked():
    return do()


@app.get("/patient")
@session_lock(wait=20)
def patient():
    return do()


common.serve_wsgi(app)

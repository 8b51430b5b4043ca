# SPDX-License-Identifier: Apache-2.0
"""Compares `flask.session` with Flask's cookie sessions and with Flask-Session's Redis store."""
import copy
import importlib
import unittest

import comparison
import flask
import flask_login
import flask_session
import support
from comparison import Difference


class User(flask_login.UserMixin):
    def __init__(self, name):
        self.id = name


def subrequest():
    with flask.current_app.test_request_context():
        return flask.session.setdefault("a", "inner")


class FlaskTests(comparison.Comparison, unittest.TestCase):
    framework = "Flask"
    steps = (
        *comparison.MAPPING_STEPS, *comparison.DICT_STEPS, "s.permanent", "setattr(s, 'permanent', V)", "s.new",
        "(s.update({K: V}), s.accessed, s.modified)", "s.update(raw=b'\\xff')", "flask.flash('text')",
        "flask.get_flashed_messages()", "flask.render_template_string('{{ session.cart }}')", "subrequest()",
        "flask_login.login_user(User('ann'))", "flask_login.login_user(User('0'))", "flask_login.current_user.get_id()",
        "(flask_login.logout_user(), s.clear())", "flask.copy_current_request_context(lambda: s.get(K))()",
    )
    fixed_steps = (*comparison.DICT_EXTRAS, *comparison.COPY_STEPS, "s.fromkeys([K], V)")
    differences = {
        "change-detection": Difference([["s.update(a=[])"], ["s['a'].append(1)", "s.modified", "bool(s.on_update)"]]),
        "not-a-dict": Difference([["isinstance(s, dict)"]]),
        "logout-clears": Difference([["s.update(a=1)", "flask_login.logout_user()"]]),
    }

    def setUp(self):
        super().setUp()
        self.apps = {store: self.app(store) for store in ("stock", "holdfast", "previous")}

    def app(self, store):
        app = flask.Flask(__name__)
        app.config.update(SECRET_KEY="for tests", TESTING=True, HOLDFAST_URL=support.URL)
        if store == "holdfast":
            app.config["HOLDFAST_NAMESPACE"] = "-"
        if store != "stock":
            importlib.import_module(f"{store}_flask").Holdfast(app)
        flask_login.LoginManager(app).user_loader(User)
        names = {"s": flask.session, "app": app, "flask": flask, "flask_login": flask_login, "copy": copy, "User": User,
                 "subrequest": subrequest}
        app.post("/")(lambda: [comparison.evaluate(step, names) for step in flask.request.json])
        return app

    def stock_session(self):
        return self.apps["stock"].session_interface.session_class()

    def request(self, store, cookies, steps):
        header = "; ".join(f"{name}={value}" for name, value in cookies.items())
        response = self.apps[store].test_client(use_cookies=False).post("/", json=steps, headers={"Cookie": header})
        return response.json, support.cookies(response.headers.getlist("Set-Cookie"))


class FlaskSessionTests(FlaskTests):
    framework = "Flask-Session"
    fixed_steps = (
        *FlaskTests.fixed_steps, "s.sid == s.sid", "app.session_interface.regenerate(s)",
        "(s.update({K: V}), s.sid == (app.session_interface.regenerate(s), s.sid)[1])",
    )
    differences = {
        "as-flask": Difference([["bool(s.on_update)", "s.clear()", "s.permanent", "s.__bool__()"]],
                               r"s\.clear|permanent"),
        "json-values": Difference([["s.update(a={7: (1, 2)})"]], r"\{7:|\(1, 2\)|flash\("),
        "sid": Difference([["s.update(a=1)"], ["s.sid == (flask_login.login_user(User('ann')), s.sid)[1]"]]),
    }

    def app(self, store):
        app = super().app(store)
        if store == "stock":
            app.config.update(SESSION_TYPE="redis", SESSION_REDIS=support.connect(3), SESSION_PERMANENT=False,
                              SESSION_KEY_PREFIX="sess:")
            flask_session.Session(app)
        return app

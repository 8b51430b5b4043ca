# SPDX-License-Identifier: Apache-2.0
"""The upgrade test's Flask app, which runs unchanged on the driver of 1.3.0 and on the current one."""
import json
import logging
import os
import sys

import flask
import flask_login
from holdfast_flask import Holdfast


class User(flask_login.UserMixin):
    def __init__(self, name: str) -> None:
        self.id = name


app = flask.Flask(__name__)
app.secret_key = "upgrade"
for setting, value in json.loads(os.environ["SHOP_SETTINGS"]).items():
    app.config[f"HOLDFAST_{setting.upper()}"] = value
flask_login.LoginManager(app).user_loader(User)
Holdfast(app)


@app.get("/login/<name>")
def login(name: str) -> dict[str, object]:
    flask_login.login_user(User(name))
    return {}


@app.get("/cart")
def cart() -> dict[str, object]:
    if items := json.loads(flask.request.args["steps"]):
        flask.session["cart"] = flask.session.get("cart", []) + items
    return {"user": flask_login.current_user.get_id(), "cart": flask.session.get("cart", [])}


# The access log would push the errors out of a failure's report.
logging.getLogger("werkzeug").setLevel(logging.WARNING)
host, port = sys.argv[1].split(":")
app.run(host, int(port))

# SPDX-License-Identifier: Apache-2.0
"""The Flask app. The adapter copies the recipes from the manual."""
import dataclasses
import datetime
import hashlib
import logging
import os
from pathlib import Path

from flask import Flask, jsonify, request
from flask_security import RoleMixin, Security, UserMixin, current_user, hash_password
from flask_socketio import SocketIO
from flask_sqlalchemy import SQLAlchemy
from passlib.totp import TOTP

from holdfast_flask import Holdfast, cookie_sessions

app = Flask(__name__)
app.config.update(
    SECRET_KEY="for tests", SQLALCHEMY_DATABASE_URI=f"sqlite:///{Path('users.db').resolve()}?timeout=60",
    SECURITY_PASSWORD_SALT="for tests", SECURITY_EMAIL_VALIDATOR_ARGS={"check_deliverability": False},
    SECURITY_CHANGEABLE=True, SECURITY_SEND_PASSWORD_CHANGE_EMAIL=False,
    SECURITY_TWO_FACTOR=True, SECURITY_TWO_FACTOR_ENABLED_METHODS=["authenticator"],
    SECURITY_TWO_FACTOR_RESCUE_EMAIL=False, SECURITY_TOTP_SECRETS={"1": "for tests"}, SECURITY_TOTP_ISSUER="tests",
    # The tests log in many times within a few seconds.
    SECURITY_PASSWORD_HASH="pbkdf2_sha512", SECURITY_PASSWORD_HASH_PASSLIB_OPTIONS={"pbkdf2_sha512__rounds": 1000},
    SECURITY_TWO_FACTOR_AUTHENTICATOR_VALIDITY=300,
    HOLDFAST_URL=os.environ["APP_URL"], HOLDFAST_SESSION_BIND="enforce",
    HOLDFAST_FALLBACK=cookie_sessions, HOLDFAST_FALLBACK_SINCE=datetime.date.today())
db = SQLAlchemy(app)
roles_users = db.Table("roles_users", db.Column("user_id", db.ForeignKey("user.id")),
                       db.Column("role_id", db.ForeignKey("role.id")))


class Role(db.Model, RoleMixin):
    id = db.Column(db.Integer, primary_key=True)
    name = db.Column(db.String, unique=True)


class User(db.Model, UserMixin):
    id = db.Column(db.Integer, primary_key=True)
    email = db.Column(db.String, unique=True)
    password = db.Column(db.String)
    active = db.Column(db.Boolean)
    fs_uniquifier = db.Column(db.String, unique=True)
    tf_primary_method = db.Column(db.String)
    tf_totp_secret = db.Column(db.String)
    roles = db.relationship(Role, secondary=roles_users)


holdfast = Holdfast(namespace="shop")
if not os.environ.get("APP_STOCK"):
    holdfast.init_app(app)
socketio = SocketIO(app, async_mode="threading")
recipes = {"holdfast": holdfast, "socketio": socketio}
for name in ("sockets_recipe.py", "datastore_recipe.py"):
    exec(Path(name).read_text("utf-8"), recipes)
security = Security(app, recipes["Datastore"](db, User, Role))


@app.get("/ready")
def ready():
    return ""


@app.post("/test/users")
def create_user():
    name = request.form["name"]
    secret = TOTP(hashlib.sha1(name.encode()).digest(), format="raw").to_json()
    security.datastore.create_user(email=f"{name}@example.com", password=hash_password(request.form["password"]),
                                   tf_primary_method="authenticator", tf_totp_secret=secret)
    db.session.commit()
    return {}


@app.post("/test/remove")
def remove_user():
    store = security.datastore
    remove = store.delete_user if request.form["how"] == "delete" else store.deactivate_user
    remove(store.find_user(email=f"{request.form['name']}@example.com"))
    db.session.commit()
    return {}


@app.get("/me")
def me():
    return {"user": current_user.email.partition("@")[0] if current_user.is_authenticated else None}


@app.get("/devices")
def devices():
    return jsonify(holdfast.devices(current_user))


@app.post("/logout-everywhere")
def logout_everywhere():
    return dataclasses.asdict(holdfast.logout_everywhere(current_user))


with app.app_context():
    db.create_all()
logging.getLogger("werkzeug").setLevel(logging.WARNING)
socketio.run(app, "127.0.0.1", int(os.environ["APP_PORT"]), allow_unsafe_werkzeug=True)

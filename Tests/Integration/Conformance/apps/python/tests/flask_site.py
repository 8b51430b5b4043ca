# SPDX-License-Identifier: Apache-2.0
"""A Flask app whose only view runs the function that a test passes in."""
import flask
import support

from holdfast_flask import Holdfast


class Site:
    def __init__(self, **config):
        self.app, self.cookies, self._actions = flask.Flask(__name__), {}, []
        self.app.config.update(SECRET_KEY="for tests", HOLDFAST_URL=support.URL, HOLDFAST_NAMESPACE="-",
                               HOLDFAST_USER_KEY=False)
        self.app.config.update(config)
        self.holdfast = Holdfast()
        self.holdfast.init_app(self.app)
        self.app.add_url_rule("/", "view", self._view)

    def _view(self):
        result = self._actions.pop()()
        return result if isinstance(result, flask.Response) else str(result)

    def visit(self, action):
        self._actions.append(action)
        header = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        response = self.app.test_client(use_cookies=False).get("/", headers={"Cookie": header})
        changed = {**self.cookies, **support.cookies(response.headers.getlist("Set-Cookie"))}
        self.cookies = {name: value for name, value in changed.items() if value}
        return response

    def text(self, action):
        response = self.visit(action)
        assert response.status_code == 200, response.status
        return response.text

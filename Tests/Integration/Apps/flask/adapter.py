# SPDX-License-Identifier: Apache-2.0
"""Flask with Flask-Security's second factor, Flask-SocketIO and SQLite."""
from app import PASSWORD
from client import WebSocket, expect
from python_app import NEW_PASSWORD, PythonApp


class Adapter(PythonApp):
    def prepare(self):
        self.copy_recipe("WebSockets", "sockets_recipe.py")
        self.copy_recipe("Password changes", "datastore_recipe.py")

    def command(self):
        return [self.python, "server.py"]

    def log_in(self, browser, user):
        self.submit(browser, "/login", email=f"{user}@example.com", password=PASSWORD)

    def pass_second_factor(self, browser, user):
        self.submit(browser, "/tf-validate", code=self.next_code(user))

    def log_out(self, browser):
        expect(browser.request("POST", "/logout", form={}).status, 302, "the status of the logout")

    def change_password(self, browser):
        self.submit(browser, "/change", password=PASSWORD, new_password=NEW_PASSWORD, new_password_confirm=NEW_PASSWORD)

    def open_socket(self, browser):
        return WebSocket(browser, "/socket.io/?EIO=4&transport=websocket", socket_io=True)

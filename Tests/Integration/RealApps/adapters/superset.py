# SPDX-License-Identifier: Apache-2.0
"""Superset under Gunicorn, with a dashboard whose charts load in parallel. The stock store is Flask's signed cookie."""
from real_app import FIXTURES, PASSWORD, USERS, RealApp, printed_block

CONFIG = "/etc/app/superset_config.py"
CHARTS = range(1, 7)


class Adapter(RealApp):
    namespace = "superset"
    login_page = "/login/"
    profile = "/api/v1/me/"
    pages = {"/superset/dashboard/1/": "body" + "".join(f":has(#chart-id-{number} .header-line)" for number in CHARTS),
             "/superset/welcome/": ".ant-card", "/chart/list/": "a[href*='slice_id=']"}
    parallel_requests = [f"/api/v1/chart/{number}/data/" for number in CHARTS]

    def environment(self):
        return {**super().environment(), "SUPERSET_HOME": str(self.directory)}

    def files(self, port):
        return {CONFIG: 'SECRET_KEY = "not a secret"\n'
                        f'SQLALCHEMY_DATABASE_URI = "sqlite:///{self.directory}/superset.db'
                        '?check_same_thread=false&timeout=30"\n'
                        "PREVENT_UNSAFE_DB_CONNECTIONS = False  # The charts' data is in SQLite.\n"}

    def setup(self):
        return {CONFIG: printed_block("flask.md", "Apps that you do not own")}

    def prepare(self):
        self.execute("superset", "db", "upgrade")
        self.execute("python", str(FIXTURES / "dashboard.py"), str(len(CHARTS)), PASSWORD, *USERS)

    def command(self, port):
        return ["gunicorn", "superset.app:create_app()", "--bind", f"127.0.0.1:{port}", "--threads", "8",
                "--timeout", "300"]

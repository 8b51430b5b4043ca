# SPDX-License-Identifier: Apache-2.0
"""FastAPI with SQLAdmin under Uvicorn. The stock store is Starlette's signed cookie."""
import shutil

from real_app import FIXTURES, PASSWORD, USERS, RealApp, printed_block, printed_inline

PAGE = "fastapi-starlette.md"


class Adapter(RealApp):
    namespace = "shop"
    login_page = "/admin/login"
    profile = "/account"
    pages = {"/admin/product/list": "table tbody tr", "/admin/product/edit/1": "input[name=name]"}
    parallel_requests = ["/admin/product/list", "/admin/product/list?search=7", "/admin/product/details/1",
                         "/products/1", "/products/2", "/products/3"]

    def files(self, port):
        return {"/etc/app/asgi.py": "from shop import app as their_app\napp = their_app\n"}

    def setup(self):
        # The wrapper replaces the last line, which adds the middleware to an app of one's own.
        lines = printed_block(PAGE, "Native sessions", 1).splitlines(keepends=True)[:-1]
        return {"/etc/app/asgi.py": "".join(lines) + printed_inline(PAGE, "SQLAdmin and other mounted apps", "app = ")}

    def prepare(self):
        shutil.copy(FIXTURES / "shop.py", self.directory)
        self.execute("python", "shop.py", PASSWORD, *USERS)

    def command(self, port):
        return ["uvicorn", "asgi:app", "--host", "127.0.0.1", "--port", str(port), "--no-access-log"]

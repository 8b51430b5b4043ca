# SPDX-License-Identifier: Apache-2.0
"""SQLAdmin with its own secret key, and so with its own login and cookie, which must not end the site's login."""
from adapters import sqladmin
from real_app import PASSWORD


class Adapter(sqladmin.Adapter):
    login_page = "/"
    pages = {"/": "h1", **sqladmin.Adapter.pages}

    def environment(self):
        # The site has the same key. With another, the stock middlewares would overwrite each other's cookie.
        return {**super().environment(), "ADMIN_SECRET_KEY": "not a secret"}

    def log_in(self, visitor, user):
        super().log_in(visitor, user)
        if visitor.fetch("/admin/")["redirected"]:
            visitor.submit_login("/admin/login", user, PASSWORD)

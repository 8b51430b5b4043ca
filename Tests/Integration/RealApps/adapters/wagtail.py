# SPDX-License-Identifier: Apache-2.0
"""The site that `wagtail start` creates, under Gunicorn. The stock store is Django's database engine."""
from real_app import PASSWORD, USERS, RealApp, printed_block

# The generated production settings import this file.
LOCAL_SETTINGS = 'SECRET_KEY = "not a secret"\nALLOWED_HOSTS = ["127.0.0.1"]\n'
# WhiteNoise stands in for the web server that serves the static files.
SERVER = """from mysite.wsgi import application
from whitenoise import WhiteNoise
application = WhiteNoise(application, root="static", prefix="static", max_age=3600)
"""
CREATE_USERS = f"for name in {USERS}: User.objects.create_superuser(name, name + '@example.com', '{PASSWORD}')"


class Adapter(RealApp):
    namespace = "cms"
    login_page = "/admin/login/"
    profile = "/admin/account/"
    pages = {"/admin/pages/3/edit/": "#id_title", "/admin/": "#wagtail-sidebar nav", "/admin/pages/": "table.listing"}
    parallel_requests = ["/admin/", "/admin/pages/3/", "/admin/pages/3/edit/", "/admin/pages/3/view_draft/",
                         "/admin/choose-page/", "/admin/images/"]

    def environment(self):
        return {**super().environment(), "DJANGO_SETTINGS_MODULE": "site_settings"}

    def files(self, port):
        return {"/etc/app/site_settings.py": "from mysite.settings.production import *\n",
                "/etc/app/server.py": SERVER}

    def setup(self):
        return {"/etc/app/site_settings.py": printed_block("django.md", "Apps that you do not own")}

    def prepare(self):
        self.execute("env", "-u", "DJANGO_SETTINGS_MODULE", "wagtail", "start", "mysite", ".")
        (self.directory / "mysite/settings/local.py").write_text(LOCAL_SETTINGS)
        self.execute("python", "manage.py", "migrate")
        self.execute("python", "manage.py", "collectstatic", "--no-input")
        self.execute("python", "manage.py", "shell", "--command", CREATE_USERS)

    def command(self, port):
        return ["gunicorn", "server", "--bind", f"127.0.0.1:{port}", "--workers", "2", "--threads", "4"]

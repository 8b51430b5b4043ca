# SPDX-License-Identifier: Apache-2.0
"""Debian's Redmine under Puma, with "Stay logged in". The stock store is Rails' encrypted cookie."""
from browser import expect
from real_app import FIXTURES, PASSWORD, USERS, RealApp, printed_block

ROOT = "/usr/share/redmine"


class Adapter(RealApp):
    login_page = "/login"
    profile = "/my/account"
    pages = {"/projects/shop/issues": "table.issues", "/issues/1": "#history", "/my/page": "#my-page"}
    # Each issue list stores its filter in the session.
    parallel_requests = [*(f"/projects/shop/issues?set_filter=1&tracker_id={number}" for number in (1, 2, 3)),
                         "/issues/1", "/issues/auto_complete?q=1", "/my/page"]

    def environment(self):
        return {"RAILS_ENV": "production", "SECRET_KEY_BASE": "not a secret", "RAILS_LOG_TO_STDOUT": "1",
                "RAILS_SERVE_STATIC_FILES": "1", "GEM_HOME": str(self.directory / "gems"), "SCHEMA": "/dev/null"}

    def files(self, port):
        database = f"production: {{adapter: sqlite3, database: {self.directory}/redmine.db, timeout: 30000}}\n"
        return {"/etc/redmine/default/database.yml": database, f"{ROOT}/Gemfile.local": 'gem "puma"\n'}

    def setup(self):
        return {f"{ROOT}/Gemfile.local": 'gem "holdfast-sessions"\n',
                f"{ROOT}/config/additional_environment.rb": printed_block("rails.md", "Redmine")}

    @staticmethod
    def bundled(*command):
        """Does what the package's installation script would have done, and runs the command."""
        script = (f"cd {ROOT} && bin/redmine-instances create default"
                  ' && ln -s /etc/redmine/default instances/default/config && exec ruby -rbundler/setup "$@"')
        return ["sh", "-c", script, "sh", *command]

    def prepare(self):
        self.execute(*self.bundled("-S", "rake", "db:migrate"))
        self.execute(*self.bundled("bin/rails", "runner", str(FIXTURES / "redmine.rb"), PASSWORD, *USERS))

    def command(self, port):
        # SQLite's busy timeout blocks all threads of a Ruby process.
        return self.bundled("-S", "puma", "--bind", f"tcp://127.0.0.1:{port}", "--preload", "--workers", "3",
                            "--threads", "1:1")

    def log_in(self, visitor, user):
        visitor.submit_login(self.login_page, user, PASSWORD, before="form.autologin.checked = true")
        cookies = [cookie["name"] for cookie in visitor.ask("Network.getCookies")["cookies"]]
        expect("autologin" in cookies, True, f"a remember-me cookie among {cookies}")

    def log_out_everywhere(self, user, socket):
        """Only the gem's helper calls `on_revoke`, without which "Stay logged in" would undo the logout."""
        script = f"HoldfastSession.logout_everywhere(User.find_by_login('{user}').id)"
        self.execute(*self.bundled("bin/rails", "runner", script), store="holdfast")

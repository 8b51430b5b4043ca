# SPDX-License-Identifier: Apache-2.0
"""Debian's Roundcube under nginx and php-fpm, with Dovecot. The stock store is Roundcube's database."""
import contextlib
import imaplib
import sqlite3

import topology
from process_lab import poll
from real_app import PASSWORD, USERS, RealApp, printed_block, printed_inline

SECTION = "php-sessions.md", "Apps that you cannot change"
CONFIG = "/etc/roundcube/config.inc.php"
POOL = "/etc/app/pool.conf"
# The packages' installation scripts would enable these.
EXTENSIONS = ("opcache", "pdo", "pdo_sqlite", "ctype", "xml", "dom", "fileinfo", "iconv", "intl", "mbstring")


class Adapter(RealApp):
    namespace = "mail"
    login_page = "/"
    profile = "/?_task=settings&_action=identities"
    pages = {"/?_task=mail&_mbox=INBOX": "#messagelist tr.message",
             "/?_task=mail&_action=show&_mbox=INBOX&_uid=1": "#messagebody",
             "/?_task=mail&_action=compose": "#composebody", "/?_task=addressbook": "#contacts-table"}
    parallel_requests = ["/?_task=mail&_action=list&_mbox=INBOX&_remote=1", "/?_task=mail&_action=getunread&_remote=1",
                         *(f"/?_task=mail&_action=preview&_mbox=INBOX&_uid={uid}" for uid in (1, 2, 3)), profile]

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.imap_port = self.deployment.free_port()
        self.database = self.directory / "roundcube.db"

    def environment(self):
        return {"PHP_INI_SCAN_DIR": "/etc/app"}

    def files(self, port):
        return {
            CONFIG: f"""<?php
                $config['db_dsnw'] = 'sqlite:///{self.database}';
                $config['imap_host'] = '127.0.0.1:{self.imap_port}';
                $config['log_dir'] = '{self.deployment.folder}';
            """,
            "/etc/app/php.ini": "".join(f"{'zend_' * (name == 'opcache')}extension={name}\n" for name in EXTENSIONS),
            POOL: "[global]\nerror_log = /run/php-fpm.log\n"
                  "[mail]\nlisten = /run/php.sock\npm = static\npm.max_children = 6\n",
            "/etc/app/nginx.conf": f"""
                user root; daemon off; events {{}}
                http {{
                  include /etc/nginx/mime.types;
                  server {{
                    listen 127.0.0.1:{port}; root /var/lib/roundcube/public_html; index index.php; expires 1h;
                    location ~ \\.php$ {{
                      expires off; include /etc/nginx/fastcgi.conf; fastcgi_pass unix:/run/php.sock;
                    }}
                  }}
                }}""",
            "/etc/app/dovecot.conf": f"""
                protocols = imap
                listen = 127.0.0.1
                ssl = no
                log_path = /dev/stderr
                default_login_user = nobody
                default_internal_user = daemon
                default_internal_group = daemon
                first_valid_uid = 1
                mail_location = maildir:/var/mail/%u
                passdb {{
                  driver = static
                  args = password={PASSWORD}
                }}
                userdb {{
                  driver = static
                  args = uid=mail gid=mail
                }}
                service imap-login {{
                  inet_listener imap {{
                    port = {self.imap_port}
                  }}
                }}
            """,
        }

    def setup(self):
        return {"/etc/holdfast-mail.php": printed_block(*SECTION), POOL: printed_block(*SECTION, 1),
                CONFIG: printed_inline(*SECTION, "$config['session_storage']")}

    def prepare(self):
        (self.directory / "holdfast-php").rename(self.path_in("holdfast", "/opt/holdfast-php"))
        with contextlib.closing(sqlite3.connect(self.database)) as database, database:
            database.executescript((self.installed / "usr/share/roundcube/SQL/sqlite.initial.sql").read_text())
            database.execute("PRAGMA journal_mode = WAL")
        self.spawn("dovecot", "stock", "dovecot", "-F", "-c", "/etc/app/dovecot.conf")
        for user in USERS:
            with poll("Dovecot", lambda: imaplib.IMAP4(topology.HOST, self.imap_port, timeout=60)) as mailbox:
                mailbox.login(user, PASSWORD)
                for number in range(30):
                    mailbox.append("INBOX", None, None, f"From: shop@example.com\nSubject: {number}\n\nHi\n".encode())

    def user_id(self, user):
        with contextlib.closing(sqlite3.connect(self.database)) as database:
            return str(database.execute("SELECT user_id FROM users WHERE username = ?", [user]).fetchone()[0])

    def command(self, port):
        return ["sh", "-c", f"mkdir -p /var/lib/nginx && php-fpm8.2 -R -y {POOL} && exec nginx -c /etc/app/nginx.conf"]

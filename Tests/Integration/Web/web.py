# SPDX-License-Identifier: Apache-2.0
"""Whole web stacks on one host with holdfastd: browsers keep their cookies and count their visits, through a planned
failover, a killed master and restarts of holdfastd. No page may fail, no count may jump, nobody may be logged out.

    python3 web.py [NAME ...]      only stacks whose name contains it
    python3 web.py --cluster ...   on a Redis Cluster, with a resharding after the crash

Exit status 0 if all that ran passed, 77 if none could run; with CI=true one that is skipped is a failure.
"""
import glob
import http.client
import os
import shutil
import sys
import threading
import time
from dataclasses import dataclass, field

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../Drivers"))
import generated  # noqa: E402
import topology  # noqa: E402

BROWSERS = 16 if topology.IS_LONG_TIER else 4
PAUSE_SECONDS = 0.15  # between two visits
VISITS_BETWEEN = 10 if topology.IS_LONG_TIER else 5  # by every browser, before and after each blow
RESTARTS = 5 if topology.IS_LONG_TIER else 2
FPM = """[global]
error_log = {folder}/fpm.error.log
daemonize = no
[www]
user = root
listen = {folder}/fpm.sock
pm = static
pm.max_children = 12
catch_workers_output = yes
"""
NGINX = """daemon off;
user root;
pid {folder}/nginx.pid;
error_log {folder}/nginx.error.log;
worker_processes 1;
events {{ }}
http {{
  access_log off;
  client_body_temp_path {folder}/nginx-body; proxy_temp_path {folder}/nginx-proxy; fastcgi_temp_path {folder}/nginx-fcgi;
  uwsgi_temp_path {folder}/nginx-uwsgi; scgi_temp_path {folder}/nginx-scgi;
  server {{
    listen 127.0.0.1:{port};
    location / {{
      fastcgi_pass unix:{folder}/fpm.sock;
      fastcgi_param SCRIPT_FILENAME {here}/page.php;
      fastcgi_param DOCUMENT_URI $document_uri;
      fastcgi_param REQUEST_METHOD $request_method;
      fastcgi_param HTTP_COOKIE $http_cookie;
      fastcgi_param WEB_SOCKET {socket};
    }}
  }}
}}
"""


@dataclass
class Stack:
    name: str
    path: str = "/"  # what its pages begin with
    port: int = 0
    pages: int = 0
    longest: float = 0.0
    failures: list = field(default_factory=list)  # (what the blow was, what went wrong)


class Browser(threading.Thread):
    """One visitor, who comes again and again; every fourth one also looks at a second page at the same time."""
    def __init__(self, stack, number, web):
        super().__init__(daemon=True)
        self.stack, self.web, self.has_two_tabs = stack, web, number % 4 == 0
        self.cookie, self.visits, self.pages = "", 0, 0

    def ask(self, page):
        connection = http.client.HTTPConnection("127.0.0.1", self.stack.port, timeout=60)
        try:
            connection.request("GET", self.stack.path + page, headers={"Cookie": self.cookie} if self.cookie else {})
            answer = connection.getresponse()
            text = answer.read().decode(errors="replace")
            if answer.status != 200 or not text.isdigit():
                raise RuntimeError(f"status {answer.status}: {text[:200]}")
            return int(text), answer.getheader("Set-Cookie")
        finally:
            connection.close()

    def is_served(self):
        try:
            return self.ask("look")[0] == 0
        except RuntimeError as error:
            raise OSError(str(error)) from error  # Not yet.

    def run(self):
        while not self.web.is_over:
            began = time.monotonic()
            try:
                tab = threading.Thread(target=self.look) if self.has_two_tabs and self.visits else None
                if tab:
                    tab.start()
                visits, cookie = self.ask("count")
                if tab:
                    tab.join()
                if self.visits and visits != self.visits + 1:
                    self.fail(f"visit {visits} after {self.visits}")
                self.visits = visits
                self.cookie = cookie.partition(";")[0] if cookie else self.cookie
            except (OSError, RuntimeError, http.client.HTTPException) as error:
                self.fail(f"{type(error).__name__}: {error}")
                self.visits = 0  # Nobody knows whether that one was counted.
            self.pages += 1
            self.stack.pages += 1
            self.stack.longest = max(self.stack.longest, time.monotonic() - began)
            time.sleep(PAUSE_SECONDS)

    def look(self):
        try:
            self.ask("look")
        except (OSError, RuntimeError, http.client.HTTPException) as error:
            self.fail(f"the second tab: {type(error).__name__}: {error}")

    def fail(self, text):
        self.stack.failures.append((self.web.blow, text))


class Web:
    def __init__(self, lab):
        self.lab, self.blow, self.is_over = lab, "nothing yet", False
        self.environment = {**os.environ, "WEB_SOCKET": lab.socket, "PYTHONUNBUFFERED": "1",
                            "NODE_PATH": "/usr/share/nodejs"}

    def serve(self, name, *command):
        """A server of a stack; ends with the topology."""
        program = shutil.which(command[0]) or command[0]
        if not os.access(program, os.X_OK):
            raise topology.Missing(f"no {os.path.basename(command[0])}")
        self.lab.run(name, program, list(command), env=self.environment)

    def php(self, port):
        fpm = (glob.glob(f"{topology.PROJECT}/.build-drivers/web/usr/sbin/php-fpm*") or ["php-fpm"])[0]
        nginx = f"{topology.PROJECT}/.build-drivers/web/usr/sbin/nginx"
        values = {"folder": self.lab.folder, "port": port, "socket": self.lab.socket, "here": HERE}
        for name, text in (("fpm.conf", FPM), ("nginx.conf", NGINX)):
            with open(f"{self.lab.folder}/{name}", "w", encoding="ascii") as file:
                file.write(text.format(**values))
        # The extensions are those of the command line's PHP.
        self.environment["PHP_INI_SCAN_DIR"] = "".join(glob.glob("/etc/php/*/cli/conf.d")[:1])
        self.serve("fpm", fpm, "-R", "-F", "-y", f"{self.lab.folder}/fpm.conf")
        self.serve("nginx", nginx, "-p", self.lab.folder, "-c", f"{self.lab.folder}/nginx.conf")

    def start(self, names):
        """Starts the servers that there are; returns the stacks, and why others are not among them."""
        ports = [self.lab.free_port() for _ in range(4)]
        gunicorn = os.path.join(os.path.dirname(sys.executable), "gunicorn")
        starts = (
            ([Stack("nginx, php-fpm, phpredis' sessions", "/redis/"), Stack("nginx, php-fpm, Holdfast's sessions", "/own/")],
             lambda port: self.php(port)),
            ([Stack("gunicorn, Django")], lambda port: self.serve(
                "gunicorn", gunicorn, "--chdir", HERE, "-w", "2", "--threads", "8", "-b", f"127.0.0.1:{port}",
                "django_app:application")),
            ([Stack("node, Express")], lambda port: self.serve("node", "node", f"{HERE}/express_app.js", str(port))),
            ([Stack("puma, Rack")], lambda port: self.serve(
                "puma", "puma", "-q", "-t", "16:16", "-b", f"tcp://127.0.0.1:{port}", f"{HERE}/rack_app.ru")),
        )
        stacks, skipped = [], []
        for port, (group, start) in zip(ports, starts):
            group = [stack for stack in group if not names or any(name in stack.name for name in names)]
            if not group:
                continue
            try:
                start(port)
                for stack in group:
                    stack.port = port
                    topology.wait_until(f"a page of {stack.name}", lambda s=stack: Browser(s, 1, self).is_served(), 40.0)
                stacks += group
            except (topology.Missing, RuntimeError) as error:
                skipped += [(stack.name, str(error)) for stack in group]
        return stacks, skipped


def wait_for_visits(browsers):
    """Waits until every browser has made VISITS_BETWEEN more visits. One that stalls fails its stack."""
    wanted = {browser: browser.pages + VISITS_BETWEEN for browser in browsers}

    def behind():
        return [browser for browser, pages in wanted.items() if browser.pages < pages]
    try:
        topology.wait_until(f"{VISITS_BETWEEN} visits by every browser", lambda: not behind(), 60.0)
    except RuntimeError as error:
        for browser in behind():
            browser.fail(str(error))


def main():
    is_cluster = "--cluster" in sys.argv[1:]
    lab = generated.deployment(is_cluster)
    if is_cluster:
        # page.php keeps phpredis' sessions in database 1.
        lab.settings = ["cluster.databases=fold"]
    try:
        lab.start()
    except topology.Missing as missing:
        print(f"SKIPPED: {missing}")
        return 77 if os.environ.get("CI") != "true" else 1
    web = Web(lab)
    stacks, skipped = web.start([name for name in sys.argv[1:] if name != "--cluster"])
    browsers = [Browser(stack, number, web) for stack in stacks for number in range(BROWSERS)]
    for browser in browsers:
        browser.start()
    wait_for_visits(browsers)

    def strike(blow, work):
        web.blow = blow
        began = time.monotonic()
        work()
        print(f"   {blow}: {time.monotonic() - began:.1f} s")
        wait_for_visits(browsers)

    def fail_over():
        lab.command_failover()
        lab.adopt_new_master()
        lab.wait_until_redundant()

    def crash():
        lab.kill_master()
        lab.wait_for_new_master()

    if stacks:
        strike("a planned failover", fail_over)
        strike("a killed master", crash)
        if is_cluster:
            strike("the killed node's return", lab.restart_killed_master)
            strike("a resharding", lab.reshard)
        for _ in range(RESTARTS):
            strike("holdfastd's restart", lab.restart_holdfastd)
    web.is_over = True
    for browser in browsers:
        browser.join(60)
    failed = False
    for stack in stacks:
        is_bad = bool(stack.failures) or stack.pages < BROWSERS * 3
        failed = failed or is_bad
        wrong = "".join(f"; {blow}: {text}" for blow, text in stack.failures[:3])
        print(f"{'FAIL' if is_bad else 'PASS':8}{stack.name:40}{stack.pages} pages, longest {stack.longest:.2f} s, "
              f"{len(stack.failures)} failed{wrong}")
    for name, reason in skipped:
        print(f"SKIPPED {name:40}{reason}")
    lab.stop()
    if failed or (skipped and os.environ.get("CI") == "true"):
        return 1
    return 0 if stacks else 77


if __name__ == "__main__":
    sys.exit(main())

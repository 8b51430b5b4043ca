# SPDX-License-Identifier: Apache-2.0
"""Runs every command of the installed `holdfast` on the walkthrough's Sentinel deployment with TLS."""
import json
import re

import topology
from debian_lab import SERVER_HOSTS, check
from process_lab import poll

INIT = " ".join([*SERVER_HOSTS, "--tls-ca-file /etc/holdfast/ca.pem --output /tmp/init.yaml", *(
    f"--{role}-username holdfast --{role}-password-file /etc/holdfast/{role}.password"
    for role in ("redis", "sentinel"))])
GUARD_FILES = "/etc/redis/redis.conf --config /etc/redis/holdfast.yaml"
START_CLUSTER = """
mkdir cluster
(exec -a redis-server redis-check-rdb --dir cluster --port 7000 --cluster-enabled yes --daemonize yes \
  --cluster-announce-ip 127.0.0.1 --user holdfast on nopass '~*' '&*' +@all)
"""


def leaves(command, path=()):
    for child in command.get("subcommands", []):
        name = (*path, child["commandName"])
        yield from leaves(child, name) if child.get("subcommands") else [" ".join(name)]


class Tour:
    def __init__(self, lab):
        self.lab, self.failed = lab, []
        self.unvisited = set(leaves(json.loads(lab.app.run("holdfast --experimental-dump-help"))["command"]))

    def run(self, name, arguments, pattern, host=None, user="root"):
        status, output = (host or self.lab.app).attempt(f"sudo -u {user} holdfast {name} {arguments}")
        if status == 0 and re.search(pattern, output):
            print(f"ok    holdfast {name}", flush=True)
        else:
            print(f"FAIL  holdfast {name}: expected {pattern!r}, got status {status} and\n{output}", flush=True)
            self.failed.append(name)
        self.unvisited.remove(name)

    def settle(self):
        self.lab.app.run("sudo holdfast status --wait-redundant 120")

    def setup(self):
        self.run("help", "", "USAGE")
        self.run("version", "", r"holdfast \d")
        self.run("generate", "--update", "Updated", user="deploy")
        self.run("install", "deployment/app", "Installed")
        self.run("init", INIT, "pause of about")
        self.run("config check", "/tmp/init.yaml", "settings are ok")
        self.run("config show", "", "sentinel.addresses")
        self.run("reload", "", "(?i)reloaded")

    def sessions(self):
        first, second = (topology.ask(self.lab.socket, "SESSION.CREATE", "cart", "USER", "ann")[0].decode()
                         for _ in range(2))
        topology.ask(self.lab.socket, "SESSION.LOCK", second, "TTL", 60_000)
        self.run("locks", "--json", r"\{")
        self.run("sessions list", "ann", "HANDLE")
        self.run("sessions show", f"--data <<<{first}", "cart")
        self.run("sessions stats", "", "Active sessions +[1-9]")
        self.run("sessions sweep", "", "(?i)without a TTL")
        self.run("sessions rekey", "--plain", r"\d")
        self.run("sessions upgrade", "--yes", "upgrade is complete")
        self.run("sessions kill", f"<<<{first}", "(?i)revoked")
        self.run("sessions logout", "ann", "1 session")

    def monitoring(self):
        self.run("status", "", "SERVING")
        self.run("doctor", "", "No problems found")
        self.run("ping", "", "READY")
        self.run("top", "--once", "SERVING")
        self.run("events", "", "master is")
        self.run("clients", "", "PID")
        self.run("report", "", "sentinel.addresses")
        self.run("maintenance", "off", "Maintenance is off")

    def failovers(self):
        self.run("switchover", "--yes --now", "switched")
        self.run("failovers", "1", "switched")
        self.settle()
        self.run("drill", "--planned --yes", "switched")
        self.settle()

    def guard(self):
        host = self.lab.hosts[self.lab.master().host]
        self.run("guard check", "", "The guard works", host)
        self.run("guard install", "", "The guard works", host)
        self.run("guard stop", GUARD_FILES, "Handed over", host, "redis")
        host.run("sudo systemctl stop redis-server")
        self.run("guard start", GUARD_FILES, "replica", host, "redis")
        host.run("sudo systemctl start redis-server")
        self.settle()

    def cluster(self):
        """The target is one node on the app host."""
        app, socket = self.lab.app, self.lab.socket_of("cluster")
        topology.ask(self.lab.socket, "SET", "moved", "yes")
        app.run(START_CLUSTER)
        poll("the slots", lambda: not app.attempt("redis-cli -e -p 7000 CLUSTER ADDSLOTSRANGE 0 16383")[0])
        poll("a cluster", lambda: "cluster_state:ok" in app.run("redis-cli -p 7000 CLUSTER INFO"))
        app.run("sudo systemctl stop holdfastd.socket holdfastd.service")
        self.run("cluster migrate", "127.0.0.1:7000 --cluster-set redis.tls.enabled=false", "The copy is complete")
        app.run("sudo systemctl start holdfastd.service; touch empty.yaml")
        daemon = self.lab.terminal.start(
            "cluster", f"exec holdfastd --config empty.yaml --cluster 127.0.0.1:7000 --listen {socket}",
            self.lab.app_host)
        poll("the copied key", lambda: topology.ask(socket, "GET", "moved") == b"yes")
        self.run("cluster accept", f"--yes --socket {socket}", "already uses it")
        daemon.terminate()
        daemon.wait(60)


def run_every_command(lab):
    tour = Tour(lab)
    for part in (tour.settle, tour.setup, tour.monitoring, tour.sessions, tour.failovers, tour.guard, tour.cluster):
        part()
    check("every command succeeds", not tour.failed, tour.failed)
    check("every command has run", not tour.unvisited, f"add these to {__file__}: {sorted(tour.unvisited)}")

# SPDX-License-Identifier: Apache-2.0
"""Runs inside the box. The first node is Debian's redis-server.service, without persistence."""
import re
import subprocess
import sys
from pathlib import Path

import guard_units
from lab import NODE_PORTS, SENTINEL_PORTS, Lab

import resp
import topology
from topology import HOST, MASTER_NAME, wait_until

PORT, PASSWORD = NODE_PORTS[0], "a-password"
NAME, HOSTS = "first.invalid", Path("/etc/hosts")
# The walkthrough suite runs the page's later blocks.
SETUP, OVERRIDE = re.findall(r"(?s)```sh\n(.*?)```", Path(__file__).with_name("guard.md").read_text())[:2]


def shell(script):
    return subprocess.run(["sh", "-ec", script.replace("sudo ", "")], check=True, stdout=subprocess.PIPE,
                          text=True, timeout=90).stdout


def journal():
    return shell("journalctl -u redis-server -o cat")


class GuardedLab(Lab):
    def _run(self, port, name, lines, *options):
        lines = [line.replace(f"{HOST} {PORT}", f"{NAME} {PORT}") for line in lines]
        if options:
            lines += ["sentinel resolve-hostnames yes", "sentinel announce-hostnames yes"]
        if port != PORT:
            super()._run(port, name, lines, *options)
            return
        with open("/etc/redis/redis.conf", "a", encoding="ascii") as file:
            file.write("\n".join([*lines, "replica-priority 1", f"replica-announce-ip {NAME}", ""]))
        Path("/etc/redis/password").write_text(PASSWORD)
        shell("install -d -o redis /var/lib/redis /var/log/redis; chown -R redis /etc/redis\n"
              "chown root:redis /etc/redis/password; chmod 640 /etc/redis/password; systemctl start redis-server")

    def set_timeout(self, milliseconds):
        for port in SENTINEL_PORTS:
            self.ask(port, "SENTINEL", "SET", MASTER_NAME, "down-after-milliseconds", milliseconds)

    def write(self, key):
        def is_replicated():
            with resp.Connection((HOST, PORT), timeout=5) as master:
                return master.pipeline([("AUTH", PASSWORD), ("SET", key, 1), ("WAIT", 2, 200)])[2] == 2

        wait_until(f"both replicas to have {key}", is_replicated, 60)

    def wait_for_rejoin(self, key):
        wait_until(f"the node to return as a replica with {key}",
                   lambda: self.ask(PORT, "ROLE")[0] == b"slave" and self.ask(PORT, "EXISTS", key), 60)


def check_examples():
    for example, unit, name in [("redis", "redis-server@a", "redis-a"), ("redis-cluster", "redis-server@b", "redis-b"),
                                ("sentinel", "redis-sentinel", "sentinel")]:
        shell("install -d -o redis /var/lib/redis /etc/redis\n"
              f"install -o redis -m 640 {Path(__file__).parent}/{example}.conf.example /etc/redis/{name}.conf\n"
              f"systemctl start {unit}; systemctl stop {unit}; rm -rf /var/lib/redis/*")
    print("ok the example files start under Debian's units")


def check(lab):
    seeds = " ".join(f"{HOST}:{port}" for port in SENTINEL_PORTS)
    guard_units.check_refusals()
    setup = re.sub(r"(10\.0\.0\.\d:26379 )+", f"{seeds} --redis-password-file /etc/redis/password ", SETUP)
    if "holdfastd" in guard_units.expect(setup.replace("sudo ", ""), "The guard works"):
        raise RuntimeError("init gave advice for the daemon")
    guard_units.check_broken_hosts(lab)
    guard_units.check_full_node(PORT, [("AUTH", PASSWORD)], "/etc/redis/redis.conf", "/etc/redis/holdfast.yaml")

    lab.write("before the restart")
    names = HOSTS.read_text()
    HOSTS.write_text(names.replace(NAME, ""))
    shell("systemctl stop redis-server")
    HOSTS.write_text(names)
    shell("systemctl start redis-server")
    wait_until("a handover in the journal", lambda: "Handed over" in journal())
    lab.wait_for_rejoin("before the restart")
    print("ok a restart hands over the master role, without DNS")

    with topology.short_sentinel_timers(SENTINEL_PORTS):
        wait_until("sentinels that list two linked replicas", lambda: all(
            b"ok" in replica and b"slave,disconnected" not in replica
            for port in SENTINEL_PORTS for replica in lab.ask(port, "SENTINEL", "REPLICAS", MASTER_NAME)), 60)
        former = lab.master_port()
        shell(f"holdfast guard stop {lab.folder}/{former}.conf --config /etc/redis/holdfast.yaml --timeout 60s")
        lab.wait_for_master_after(former)
    lab.write("before the crash")
    shell("systemctl kill --signal KILL redis-server")
    wait_until("the reason for the wait in the journal", lambda: "may have newer data" in journal(), 30)
    wait_until("a failover", lambda: lab.ask(SENTINEL_PORTS[0], "SENTINEL", "FAILOVER", MASTER_NAME), 30)
    lab.wait_for_rejoin("before the crash")
    print("ok a killed master waits for its replacement")

    lab.ask(PORT, "CONFIG", "SET", "rdb-key-save-delay", 60_000_000)
    lab.ask(PORT, "CONFIG", "SET", "appendonly", "yes")
    shell("systemctl stop --no-block redis-server")
    log = Path(lab.ask(PORT, "CONFIG", "GET", "logfile")[1].decode() or "/dev/null")
    wait_until("a refused shutdown", lambda: "Writing initial AOF" in journal() + log.read_text(), 45)
    directory = Path(lab.ask(PORT, "CONFIG", "GET", "dir")[1].decode())
    directory.chmod(0o550)
    lab.ask(PORT, "CONFIG", "SET", "rdb-key-save-delay", 0, "appendonly", "no", "save", "3600 1")
    wait_until("a failed final save", lambda: "Error trying to save the DB" in journal() + log.read_text(), 30)
    directory.chmod(0o750)
    wait_until("the stop", lambda: shell("systemctl show -P ActiveState redis-server") == "inactive\n", 30)
    print("ok a node that refused to exit stops once it can save")

    shell(f"rm /etc/redis/holdfast.yaml\n{OVERRIDE}systemctl restart redis-server")
    print("ok the override starts a node despite a missing configuration")


def main():
    lab = GuardedLab(PASSWORD)
    try:
        check_examples()
        HOSTS.write_text(f"{HOST} localhost box {NAME}\n")
        lab.start()
        # Only the guard and this test may cause a failover.
        lab.set_timeout(600_000)
        check(lab)
        shell("systemctl stop redis-server")
        guard_units.check_other_units()
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"FAIL  {error}\n{journal()}")


main()

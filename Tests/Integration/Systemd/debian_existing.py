# SPDX-License-Identifier: Apache-2.0
"""Follows the README and guides/existing-servers.md on Debian's Redis and Sentinel, with their packages' settings."""
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import topology
from debian_host import PACKAGES
from debian_lab import SENTINEL_PORT, SERVER_HOSTS, check
from debian_session import locked_session
from pages import EXISTING_SERVERS, GUARD, README
from process_lab import poll

MASTER = SERVER_HOSTS[0]
BUILD = "systemd/package /tmp && "
COUNTER = """
import os, time
count = 0
while not os.path.exists("/tmp/stop"):
    count += 1
    client.set(f"key{count}", count)
    client.set("count", count)
    time.sleep(0.01)
assert all(client.mget([f"key{number + 1}" for number in range(count)]))
"""


def start_servers(lab):
    for address in SERVER_HOSTS:
        role = "" if address == MASTER else f"replicaof {MASTER} 6379"
        lab.hosts[address].run(f"""
            apt-get -y install {lab.packages}
            systemctl stop {lab.packages}
            printf '%s\\n' 'bind {address}' 'protected-mode no' '{role}' >>/etc/redis/redis.conf
            sed -i 's/^sentinel monitor mymaster 127.0.0.1/sentinel monitor mymaster {MASTER}/' /etc/redis/sentinel.conf
            systemctl start {lab.packages}""", "root")
    poll("the sentinels", lambda: all(b"slaves=2,sentinels=3" in topology.ask((host, SENTINEL_PORT), "INFO")
                                      for host in SERVER_HOSTS))


def install(lab):
    for host in lab.hosts.values():
        shutil.copy(next(PACKAGES.glob("holdfast_*.deb")), host.path("/tmp"))
    check("the README installs the package under test", README.install.startswith(BUILD), README.install)
    commands = README.install.removeprefix(BUILD)
    printed = re.findall(r"redis-cli -h .*", lab.app.run(commands))
    replies = lab.app.run("\n".join(printed)).split()
    check("the servers accept the commands that init prints", set(replies) == {"OK"}, replies)
    for address in SERVER_HOSTS:
        lab.hosts[address].run(f"{commands.splitlines()[0]}\n{GUARD.setup}")
    lab.app.run("sudo holdfast status --wait-redundant 120")
    # These servers have no password.
    output = lab.app.run("sudo holdfast doctor", status=1)
    check("doctor states the pause", "expected pause: about" in output, output)


def kill_master(lab):
    def wait_for_writes():
        goal = int(topology.ask(lab.socket, "GET", "count") or 0) + 100
        poll("writes", lambda: app.done() or int(topology.ask(lab.socket, "GET", "count") or 0) > goal)

    traffic, report = README.traffic.splitlines()
    lab.app.path("/tmp/app.py").write_text(README.app + COUNTER)
    with ThreadPoolExecutor() as pool:
        app = pool.submit(lab.app.run, "sudo -u www-data /usr/bin/python3 /tmp/app.py")
        client = lab.terminal.start_script("traffic", f"exec {traffic}", lab.app_host)
        try:
            wait_for_writes()
            lab.hosts[MASTER].run("kill -9 $(systemctl show -P MainPID redis-server)", "root")
            poll("the failover's report", lambda: "switched" in lab.app.attempt(report)[1])
            wait_for_writes()
        finally:
            lab.app.run("touch /tmp/stop")
            client.terminate()
        app.result()
    client.wait(60)
    replies = set((lab.folder / "traffic.log").read_text().split())
    check("the app and redis-cli survive a killed master, with every write", replies == {"OK"}, replies)


def follow_readme(lab):
    check("the page for existing servers has the same commands as the README and the guard's page",
          (EXISTING_SERVERS.install, EXISTING_SERVERS.guard) == (README.install, GUARD.setup)
          and README.traffic.startswith(EXISTING_SERVERS.traffic), EXISTING_SERVERS)
    start_servers(lab)
    install(lab)
    with locked_session(lab.app):
        kill_master(lab)

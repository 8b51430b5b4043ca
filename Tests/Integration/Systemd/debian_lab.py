# SPDX-License-Identifier: Apache-2.0
"""The walkthrough's deployment, with the interface that the steps in ../Runbooks expect of a lab."""
import re
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import resp
from debian_host import PACKAGES, STEP_SECONDS, DebianTerminal, Host
from operator_steps import OperatorSteps
from pages import GUARD, WALKTHROUGH
from process_lab import poll

SERVER_HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
SENTINEL_PORT = 26379
DEPLOYMENT = "/srv/deploy/deployment"
VALKEY_GRANT = "+commandlog|get +commandlog|len"
PROVISION = "apt-get update; apt-get -y install openssh-server sudo; systemctl enable --now ssh"


def check(what: str, is_true: object, output: object) -> None:
    if not is_true:
        raise RuntimeError(f"{what}:\n{output}")
    print("ok   ", what, flush=True)


class Server:
    def __init__(self, lab, host, port):
        self.lab, self.host, self.port = lab, host, port
        self.name = self.address = f"{host}:{port}"

    def open(self):
        connection = resp.Connection((self.host, self.port), timeout=30)
        authority = self.lab.app.path("/etc/holdfast/ca.pem")
        if authority.exists():
            context = ssl.create_default_context(cafile=authority)
            connection.socket = context.wrap_socket(connection.socket, server_hostname=self.host)
        return connection

    def connect(self):
        connection = self.open()
        user, account = ("default", "sentinel-admin") if self.port == SENTINEL_PORT else ("admin", "admin")
        connection.call("AUTH", user, self.lab.password(account))
        return connection

    def ask(self, *command):
        with self.connect() as connection:
            return connection.call(*command)


class DebianLab(OperatorSteps):
    """The process must have its own network and mount namespaces."""

    app_host = "10.0.0.4"
    config = "/etc/holdfast/holdfastd.yaml"
    password_file = f"{DEPLOYMENT}/admin.password"
    # install-host mounts this directory on every host.
    folder = PACKAGES / "disks/shared"

    def __init__(self, is_cluster):
        self.is_cluster = is_cluster
        self.terminal = DebianTerminal(self)
        self.hosts = {}
        self.ports = (6379, 6380, 6381) if is_cluster else (6379,)
        self.shards = [[Server(self, host, port) for host in SERVER_HOSTS] for port in self.ports]
        self.sentinels = [] if is_cluster else [Server(self, host, SENTINEL_PORT) for host in SERVER_HOSTS]
        self.packages = "redis-server" if is_cluster else "redis-server redis-sentinel"

    def start(self):
        # A bridge without its own MAC address changes it when a host leaves.
        subprocess.run(["ip", "-batch", "-"], text=True, check=True, input=(
            "link add bridge0 address 02:00:00:00:00:fe up type bridge\naddress add 10.0.0.254/24 dev bridge0\n"))
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", PACKAGES / "disks"], check=True)
        self.folder.mkdir()
        self.folder.chmod(0o777)
        for address in [*SERVER_HOSTS, self.app_host]:
            self.add_host(address)

    def stop(self):
        for host in self.hosts.values():
            host.stop()

    def add_host(self, address):
        host = self.hosts[address] = Host(address)
        host.boot()
        host.run(PROVISION, user="root")

    def lose_host(self, address):
        # Otherwise the kernel would reset the host's connections.
        self.hosts[address].run("ip link set eth0 down", user="root")
        self.hosts.pop(address).stop()
        self.shards = [self.available(shard) for shard in self.shards]
        self.sentinels = self.available(self.sentinels)

    def run_with_reboots(self, script, addresses):
        """Runs a script that reboots these hosts in order. A box ends at a reboot, so this starts it again."""
        with ThreadPoolExecutor() as pool:
            running = pool.submit(self.app.run, script)
            for host in map(self.hosts.get, addresses):
                poll("a reboot", lambda host=host: host.has_ended() or running.done(), seconds=STEP_SECONDS)
                if running.done() and running.exception():
                    break
                poll("the end of a shutdown", host.has_ended, seconds=120)
                host.boot()
            return running.result()

    @property
    def app(self):
        return self.hosts[self.app_host]

    @property
    def socket(self):
        return str(self.app.path("/run/holdfast/holdfast.sock"))

    @property
    def nodes(self):
        return [node for shard in self.shards for node in shard]

    def available(self, servers):
        return [server for server in servers if server.host in self.hosts]

    def settled_master(self, shard=0):
        roles = {node: node.ask("ROLE") for node in self.shards[shard]}
        master = next((node for node, role in roles.items() if role[0] == b"master"), None)
        if master is None:
            return None
        following = [b"slave", master.host.encode(), master.port, b"connected"]
        return master if all(role[:4] == following for node, role in roles.items() if node is not master) else None

    def spread_masters(self):
        if self.is_cluster:
            self.app.run(GUARD.settle_cluster + "settle")

    def check_doctor(self, event):
        output = self.app.run(WALKTHROUGH.check)
        # No file for both Redis and Valkey can name these commands, so the operator follows doctor's advice.
        if f"SETUSER holdfast {VALKEY_GRANT}" in output:
            for node in self.nodes:
                node.ask("ACL", "SETUSER", "holdfast", *VALKEY_GRANT.split())
                node.ask("CONFIG", "REWRITE")
            output = self.app.run(WALKTHROUGH.check)
        check(f"doctor finds nothing after {event}", not re.search(r"(?m)^(CRITICAL|WARNING|ADVICE)", output), output)

    def unit_of(self, node):
        return f"redis-server@{node.port}" if self.is_cluster else "redis-server"

    def conf_of(self, server):
        if server.port == SENTINEL_PORT:
            return "/etc/redis/sentinel.conf"
        return f"/etc/redis/redis-{server.port}.conf" if self.is_cluster else "/etc/redis/redis.conf"

    def directory_of(self, node):
        return f"/var/lib/redis/{node.port}" if self.is_cluster else "/var/lib/redis"

    def socket_of(self, name):
        return f"{self.folder}/{name}.sock"

    def password(self, name):
        return self.read(self.app_host, f"{DEPLOYMENT}/{name}.password").strip()

    def read(self, host, path):
        return self.hosts[host].path(path).read_text()

    def write(self, name, text):
        path = Path(self.folder, name)
        path.write_text(text)
        return str(path)

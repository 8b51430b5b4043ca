# SPDX-License-Identifier: Apache-2.0
"""A deployment as config/*.conf.example make it: three hosts, on each a Redis and a sentinel, and a holdfastd.

It has a network of its own, in which every address of 10.0.0.0/8 is this machine: see enter_network.
"""
import os
import re
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../Drivers"))
import resp  # noqa: E402
import topology  # noqa: E402

NAME = topology.MASTER_NAME
PASSWORD = "of-these-tests-alone"
HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
NETWORKS = ("10.0.0.0/8", "203.0.113.0/24")
# Every user that the examples propose; and one for what a test breaks.
SECRETS = re.compile(r"^#(?=user |masteruser |masterauth |requirepass |sentinel (auth|sentinel)-)", re.M)
OPERATOR = ("user operator", f"on >{PASSWORD} ~* &* +@all")


def unshare_command():
    """The command prefix that runs a program in a new network namespace. Raises topology.Missing."""
    user = [] if os.getuid() == 0 else ["--user", "--map-root-user"]
    unshare = ["unshare", "--net", *user]
    if not shutil.which("ip") or subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode:
        raise topology.Missing("no network namespace can be had: needs unshare and ip, and the right to use them")
    return unshare


def enter_network():
    """Runs this program again where nothing of this machine's network is; returns there. Raises topology.Missing."""
    if os.environ.get("HOLDFAST_DEPLOYMENTS_NETWORK") != "own":
        unshare = unshare_command()
        os.environ["HOLDFAST_DEPLOYMENTS_NETWORK"] = "own"
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for network in NETWORKS:
        subprocess.run(["ip", "route", "add", "local", network, "dev", "lo"], check=True)


class Server:
    """A Redis or a sentinel: where it listens, and its configuration."""
    def __init__(self, example, host, port):
        with open(os.path.join(topology.PROJECT, "config", example), encoding="utf-8") as file:
            text = SECRETS.sub("", file.read())
        self.lines = [line for line in re.sub("CHANGE-ME[-A-Z]*", PASSWORD, text).splitlines()
                      if line and not line.startswith("#")]
        self.host, self.port = host, port
        self.listens = "port"  # or tls-port
        self.aliases = []  # other IP addresses that it listens on
        self.process = None
        self.set(*OPERATOR)

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    def set(self, name, value):
        """In place of all lines that begin with this name."""
        self.unset(name)
        self.lines.append(f"{name} {value}")

    def unset(self, name):
        self.lines = [line for line in self.lines if not line.startswith(f"{name} ")]

    def ask(self, *command):
        with resp.Connection((self.host, self.port), timeout=2.0) as connection:
            connection.call("AUTH", "operator", PASSWORD)
            return connection.call(*command)


class Deployment(topology.Topology):
    """Good as it is; change it before start(), or break it afterwards."""
    def __init__(self):
        super().__init__()
        self.nodes = [self.node(host) for host in HOSTS]
        self.sentinels = [Server("sentinel.conf.example", host, 26379) for host in HOSTS]
        self.strangers = []  # those of them that know only each other
        self.password = self.secret("password", PASSWORD)
        self.settings = {
            # A busy machine is none of the faults.
            "sentinel.queryTimeoutMilliseconds": "3000",
            "sentinel.master": NAME, "sentinel.username": "holdfast", "sentinel.passwordFile": self.password,
            "redis.username": "holdfast", "redis.passwordFile": self.password,
        }

    @classmethod
    def as_in_examples(cls):
        """With the examples' own replication delay."""
        lab = cls()
        lab.nodes = [Server("redis.conf.example", host, 6379) for host in HOSTS]
        return lab

    @property
    def master(self):
        return self.nodes[0]

    @property
    def replicas(self):
        return self.nodes[1:]

    def node(self, host, port=6379):
        return Server("redis.conf.example", host, port)

    def secret(self, name, text):
        path = os.path.join(self.folder, name)
        with open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
            file.write(text)
        return path

    def start(self):
        for node in self.nodes:
            node.set("replica-announce-ip", node.host)
            if node is not self.master and not any(line.startswith("replicaof") for line in node.lines):
                node.set("replicaof", f"{self.master.host} {self.master.port}")
            self._serve_redis(node, "redis-server")
        for sentinel in self.sentinels:
            self._introduce(sentinel)
            self._serve_redis(sentinel, "redis-sentinel", "--sentinel")
        self.settings.setdefault("sentinel.addresses", ",".join(sentinel.address for sentinel in self.sentinels))
        program = topology.holdfastd_program()
        settings = [word for key, value in self.settings.items() for word in ("--set", f"{key}={value}")]
        # The daemon would reject HOLDFAST_REDIS_SERVER as an unknown setting.
        environment = {name: value for name, value in os.environ.items() if name != "HOLDFAST_REDIS_SERVER"}
        self.run("holdfastd", program, [program, "--listen", self.socket, *settings], env=environment)
        topology.wait_until("a socket of holdfastd", lambda: os.path.exists(self.socket))

    def _introduce(self, sentinel):
        """Sentinels that know each other and the replicas, as they do after some time."""
        monitor = f"sentinel monitor {NAME}"
        sentinel.lines = [line.replace(f"{monitor} 10.0.0.1 6379", f"{monitor} {self.master.host} {self.master.port}")
                          for line in sentinel.lines]
        sentinel.set("sentinel announce-ip", sentinel.host)
        sentinel.set("sentinel myid", self._id(sentinel))
        if sentinel in self.strangers:
            return
        sentinel.lines += [f"sentinel known-replica {NAME} {node.host} {node.port}"
                           for node in self.replicas if node not in self.strangers]
        sentinel.lines += [f"sentinel known-sentinel {NAME} {other.host} {other.port} {self._id(other)}"
                           for other in self.sentinels if other is not sentinel and other not in self.strangers]

    def _id(self, sentinel):
        return f"{self.sentinels.index(sentinel) + 1:040x}"

    def _serve_redis(self, server, name, *options):
        os.mkdir(self.folder_of(server))
        server.set("dir", self.folder_of(server))
        server.set("bind", " ".join([server.host, *server.aliases]))
        server.set("port", 0)
        server.set(server.listens, server.port)
        path = self.secret(f"{name}-{server.address}.conf", "\n".join([*server.lines, ""]))
        server.process = self.run(f"{name}-{server.address}", topology.server_program(), [name, path, *options])

    def folder_of(self, server):
        return os.path.join(self.folder, server.address)

    def stop(self):
        # Nothing here is to be kept.
        for process in self.processes:
            process.kill()
        super().stop()

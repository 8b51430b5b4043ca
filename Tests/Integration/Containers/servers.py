# SPDX-License-Identifier: Apache-2.0
"""Three Redis nodes and three sentinels in the test's network namespace, which is the containers' default gateway."""
import contextlib
import signal
import subprocess

import resp
import topology
from process_lab import ProcessLab, poll

HOSTS = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]
PASSWORD = "test-redis-password"


def ask_node(host, *command, database=0):
    with resp.Connection((host, 6379)) as connection:
        connection.call("AUTH", PASSWORD)
        connection.call("SELECT", database)
        return connection.call(*command)


def dump_sessions(host):
    return {key: ask_node(host, "DUMP", key, database=1) for key in ask_node(host, "KEYS", "*", database=1)}


def restore_sessions(host, dump):
    ask_node(host, "FLUSHDB", database=1)
    for key, value in dump.items():
        ask_node(host, "RESTORE", key, 600_000, value, "REPLACE", database=1)


def ask_sentinel(host, *arguments):
    return topology.ask((host, 26379), "SENTINEL", *arguments)


def hosts_file(addresses):
    """Resolves the sentinel names of a HOLDFAST_SENTINEL_ADDRESSES value."""
    return "".join(f"{host} {address.partition(':')[0]}\n"
                   for host, address in zip(HOSTS, addresses.split(","), strict=True))


class Servers(ProcessLab):
    def __init__(self):
        super().__init__({})
        self.nodes = {}

    def start(self):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        for host in HOSTS:
            subprocess.run(["ip", "address", "add", host, "dev", "lo"], check=True)
            self.nodes[host] = self.run(f"redis-{host}", topology.server_program(), [
                "redis-server", "--bind", host, "--replica-announce-ip", host, "--save", "", "--dbfilename", host,
                "--requirepass", PASSWORD, "--masterauth", PASSWORD, "--repl-diskless-sync-delay", "0",
                *([] if host == HOSTS[0] else ["--replicaof", HOSTS[0], "6379"])])
        poll("two replicas", lambda: ask_node(HOSTS[0], "INFO", "replication").count(b"state=online") == 2)
        for host in HOSTS:
            settings = self.write(f"sentinel-{host}.conf", f"""
                bind {host}
                protected-mode no
                sentinel announce-ip {host}
                sentinel monitor mymaster {HOSTS[0]} 6379 2
                sentinel auth-pass mymaster {PASSWORD}
                sentinel down-after-milliseconds mymaster 2000
                sentinel failover-timeout mymaster 4000
                """)
            self.run(f"sentinel-{host}", topology.server_program(), ["redis-sentinel", settings, "--sentinel"])
        poll("sentinels that know each other and both replicas", lambda: all(
            len(ask_sentinel(host, kind, "mymaster")) == 2 for host in HOSTS for kind in ("REPLICAS", "SENTINELS")))

    def master(self):
        """The master's address, or None while the sentinels disagree."""
        named = {ask_sentinel(host, "GET-MASTER-ADDR-BY-NAME", "mymaster")[0].decode() for host in HOSTS}
        return named.pop() if len(named) == 1 else None

    def crash_master(self):
        """Returns once a new master has the remaining replica."""
        self.nodes.pop(self.master()).kill()
        master = poll("a new master", lambda: (host := self.master()) in self.nodes and host)
        poll("its replica", lambda: b"state=online" in ask_node(master, "INFO", "replication"))

    @contextlib.contextmanager
    def frozen(self, hosts):
        for host in hosts:
            self.nodes[host].send_signal(signal.SIGSTOP)
        yield
        for host in hosts:
            self.nodes[host].send_signal(signal.SIGCONT)

# SPDX-License-Identifier: Apache-2.0
"""Starts the programs that Holdfast is compared with. Each has one thread and listens on a Unix socket."""
import re
import subprocess

from process_lab import Address, ProcessLab, Proxy
from topology import HOST

from . import CACHE
from .lab import Lab
from .load import PYTHON, VALUE_BYTES

HAPROXY = str(CACHE / "peers/usr/sbin/haproxy")
NUTCRACKER = str(CACHE / "peers/usr/sbin/nutcracker")
VERSION_COMMANDS = {
    "HAProxy": [HAPROXY, "-v"],
    "nutcracker": [NUTCRACKER, "--version"],
    "phpredis": ["php", "-r", "echo phpversion('redis');"],
    "predixy": ["predixy", "--version"],
    "redis-py": [PYTHON, "-c", "import redis; print(redis.__version__)"],
}


def version(command: list[str]) -> str:
    output = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout
    return re.findall(r"\d+\.\d+\.\d+", output)[0]


def versions(*names: str) -> list[str]:
    # redis-cluster-proxy has no option that prints its version.
    return [f"{name} {version(VERSION_COMMANDS[name])}" if name in VERSION_COMMANDS else name for name in names]


def start_haproxy(lab: ProcessLab, name: str = "haproxy", nodes: list[Address] | None = None) -> Proxy:
    """With several nodes, by default all, HAProxy checks every second which of them report the master role."""
    nodes = nodes or lab.node_addresses
    lines = ["global", "nbthread 1", "maxconn 1000",
             "listen redis", "mode tcp", f"bind unix@{lab.socket_of(name)}",
             "timeout connect 1s", "timeout client 5m", "timeout server 5m"]
    if len(nodes) > 1:
        lines += ["option tcp-check", r'tcp-check send "INFO replication\r\n"', "tcp-check expect string role:master",
                  "timeout check 1s", "default-server check inter 1s on-marked-down shutdown-sessions"]
    lines += [f"server {host}-{port} {host}:{port}" for host, port in nodes]
    return lab.start_proxy(name, [HAPROXY, "-db", "-f", lab.write(f"{name}.cfg", "\n".join(lines) + "\n")])


def start_nutcracker(lab: Lab) -> Proxy:
    configuration = lab.write("nutcracker.yml", (
        f"redis:\n  listen: {lab.socket_of('nutcracker')} 0600\n  redis: true\n  preconnect: true\n"
        f"  servers:\n    - {HOST}:{lab.master_port}:1\n"))
    return lab.start_proxy("nutcracker", [
        NUTCRACKER, "--conf-file", configuration, "--stats-addr", HOST, "--stats-port", str(lab.free_port()),
        "--output", lab.write("nutcracker.log", "")])


def start_floor(lab: Lab) -> Proxy:
    return lab.start_proxy("floor", [str(CACHE / "floor"), lab.socket_of("floor"), str(VALUE_BYTES)])


def start_predixy(lab: Lab, program: str) -> Proxy:
    """By default, Predixy reads only from masters, as Holdfast does."""
    lines = [f"Bind {lab.socket_of('predixy')}", "WorkerThreads 1", "LogInfoSample 0",
             "ClusterServerPool {", "Servers {", *(f"+ {HOST}:{port}" for port in lab.master_ports), "}", "}"]
    return lab.start_proxy("predixy", [program, lab.write("predixy.conf", "\n".join(lines) + "\n")])


def start_redis_cluster_proxy(lab: Lab, program: str) -> Proxy:
    return lab.start_proxy("redis-cluster-proxy", [
        program, "--port", "0", "--unixsocket", lab.socket_of("redis-cluster-proxy"), "--threads", "1",
        *(f"{HOST}:{port}" for port in lab.master_ports)])


# By the name of the executable. Debian packages neither of them, so `prepare` does not install them.
CLUSTER_PROXIES = {"predixy": start_predixy, "redis-cluster-proxy": start_redis_cluster_proxy}

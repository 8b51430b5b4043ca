# SPDX-License-Identifier: Apache-2.0
"""Checks that status and init report a risk exactly when the next failover would meet one."""
import os
import re
import shutil
import subprocess

import resp
import topology
from deployment import HOSTS, PASSWORD
from process_lab import poll


def tool():
    return topology.holdfastd_program().removesuffix("d")


def holdfast(*arguments):
    done = subprocess.run([tool(), *arguments], capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def init_arguments(deployment):
    logins = [f"--{role}-{option}" for role in ("redis", "sentinel")
              for option in ("username=holdfast", f"password-file={deployment.password}")]
    return ["init", *HOSTS, *logins, "--output", f"{deployment.folder}/init.yaml"]


def init(deployment):
    return holdfast(*init_arguments(deployment))


def expect_status(deployment, code, text):
    def is_reported():
        status, output = holdfast("status", "--wait-redundant", "0", "--socket", deployment.socket)
        return status == code and text in output

    poll(f"a status with '{text}'", is_reported, 1, 45)


def broken_promise(text):
    """Returns a check that neither status nor init promises a failover, and that both give this reason."""
    def check(deployment, _):
        expect_status(deployment, 1, text)
        output = init(deployment)[1]
        return "" if text in output and "pause of about" not in output else f"init promises a failover: {output}"

    return check


def change_replica(*command):
    """The replica keeps its connection to the master."""
    def change(deployment):
        expect_status(deployment, 0, "SERVING")
        deployment.replicas[0].ask(*command)

    return change


def hidden_faults(deployment, _):
    """The replica stays in sync throughout."""
    node = deployment.replicas[0]
    expect_status(deployment, 0, "Unguarded " + ", ".join(each.address for each in deployment.nodes))
    with resp.Connection((node.host, node.port), timeout=5) as admin:
        admin.call("AUTH", "operator", PASSWORD)
        admin.call("CONFIG", "SET", "maxclients", 1)
        expect_status(deployment, 1, f"{node.address} rejects new connections")
        admin.call("CONFIG", "SET", "maxclients", 1000)
    shutil.rmtree(deployment.folder_of(node))
    topology.wait_until("a snapshot", lambda: node.ask("BGSAVE"))
    expect_status(deployment, 1, f"{node.address} has a disk error")
    return ""


def init_at_start(deployment, run_init):
    """Checks that init waits for the servers. `run_init` returns its output."""
    start = deployment.start

    def start_and_init():
        start()
        for server in deployment.nodes + deployment.sentinels:
            topology.wait_until(server.address, lambda server=server: server.ask("PING"))
        output = run_init()
        if "a pause of about" not in output or "on In-sync durability" not in output:
            raise RuntimeError(f"init did not wait for the servers: {output}")

    deployment.start = start_and_init


def start_unacquainted(deployment):
    """Runs init before the sentinels can have heard of each other."""
    deployment.strangers = deployment.sentinels
    init_at_start(deployment, lambda: init(deployment)[1])


def connect_replica_late(deployment):
    """The second replica connects while init waits for the first one's sync."""
    master, late = deployment.master, deployment.replicas[1]
    master.set("repl-diskless-sync-delay", 60)
    late.set("replicaof", f"{master.host} 1")
    deployment.strangers = [late]

    def has_replicas(count):
        return f"connected_slaves:{count}".encode() in master.ask("INFO", "replication")

    def run_init():
        topology.wait_until("the first replica", lambda: has_replicas(1))
        # Init also looks for further servers as long as the servers are this young.
        topology.wait_until("an uptime of three seconds", lambda: all(
            int(re.search(rb"uptime_in_seconds:(\d+)", server.ask("INFO", "server"))[1]) >= 3
            for server in deployment.nodes + deployment.sentinels))
        process = deployment.run("init", tool(), [tool(), *init_arguments(deployment)])
        topology.wait_until("init's wait", lambda: "to finish syncing" in deployment.log_of("init"))
        late.ask("REPLICAOF", master.host, master.port)
        topology.wait_until("the second replica", lambda: has_replicas(2))
        master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 2)
        topology.wait_until("the end of init", lambda: process.poll() is not None, 60)
        return " ".join(deployment.log_of("init", 200).split())

    init_at_start(deployment, run_init)


def hold_in_guard(deployment):
    """One replica's guard waits for the other nodes."""
    init(deployment)
    for node in deployment.nodes:
        node.process.kill()
        node.process.wait()
    path = f"{deployment.folder}/redis-server-{deployment.replicas[0].address}.conf"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
    deployment.run("guard", tool(), [tool(), "guard", "start", path, "--config", f"{deployment.folder}/init.yaml"],
                   env=environment)

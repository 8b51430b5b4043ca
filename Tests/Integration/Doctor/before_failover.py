# SPDX-License-Identifier: Apache-2.0
"""Checks that status and init report a risk exactly when the next failover would meet one."""
import os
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


def init(deployment):
    logins = [f"--{role}-{option}" for role in ("redis", "sentinel")
              for option in ("username=holdfast", f"password-file={deployment.password}")]
    return holdfast("init", *HOSTS, *logins, "--output", f"{deployment.folder}/init.yaml")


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


def start_unacquainted(deployment):
    """Runs init before the sentinels can have heard of each other."""
    start, deployment.strangers = deployment.start, deployment.sentinels

    def start_and_init():
        start()
        for server in deployment.nodes + deployment.sentinels:
            topology.wait_until(server.address, lambda server=server: server.ask("PING"))
        _, output = init(deployment)
        if "a pause of about" not in output or "on In-sync durability" not in output:
            raise RuntimeError(f"init did not wait for the servers: {output}")

    deployment.start = start_and_init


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

# SPDX-License-Identifier: Apache-2.0
"""Upgrades every node and sentinel under load."""
import re
import subprocess

import apps
from operator_steps import expect
from pages import NODES


def version(program):
    output = subprocess.run(["redis-server", "--version"], executable=program, capture_output=True, text=True,
                            check=True).stdout
    return re.findall(r"v=(\S+)", output)[0]


def follow(lab, install):
    """`install` installs the new release for one server."""
    def upgrade_node(node):
        install(node)
        lab.on_node(node, NODES.restart_node)
        lab.wait_until_replicating(node)

    lab.terminal.run(NODES.wait_redundant, lab.app_host)
    for index, shard in enumerate(lab.shards):
        master = lab.master(index)
        for node in shard:
            if node is not master:
                upgrade_node(node)
        switchover = NODES.switch_shard if lab.is_cluster else NODES.switch_master
        lab.terminal.run(f"exec <<<y\n{switchover}", lab.app_host, node=master.address)
        upgrade_node(master)
    lab.spread_masters()
    for sentinel in lab.sentinels:
        install(sentinel)
        lab.on_sentinel(sentinel, NODES.restart_sentinel)
        lab.terminal.repeat("sudo holdfast status", lab.app_host, lambda status: "3 of 3 reachable" in status)
    lab.terminal.run(NODES.wait_redundant, lab.app_host)
    lab.wait_until_healthy()


def check(lab, program):
    app = lab.start_app()
    lab.wait_until_healthy()
    app.start_writing()
    servers = [*lab.nodes, *lab.sentinels]
    old_processes = [server.process for server in servers]
    apps.wait_for_writes([app])
    follow(lab, lambda server: lab.programs.update({server: program}))
    lab.expect_undisturbed(app)
    expect("old processes that still run", [process for process in old_processes if process.poll() is None], [])
    expect("servers with another version",
           [server.name for server in servers
            if f"_version:{version(program)}\r" not in server.ask("INFO", "server").decode()], [])

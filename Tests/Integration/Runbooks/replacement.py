# SPDX-License-Identifier: Apache-2.0
"""Loses a master's host under load, replaces it at a new address, and then loses another master's host."""
import re

from hostlab.cluster_lab import EXAMPLE, FIRST_PORT
from hostlab.lab import MASTER_HOST, SPARE_HOST
from hostlab.sentinel_lab import NODE_PORT, SENTINEL_PORT
from hostlab.server import NODE_EXAMPLE, Server

import apps
import deployment
from operator_steps import expect
from pages import NODES


def check(lab):
    app = lab.start_app()
    lab.wait_until_healthy()
    app.start_writing()
    lose(lab, app, MASTER_HOST)
    if lab.terminal.attempt(NODES.check_health, lab.app_host)[0] == 0:
        raise RuntimeError("the final check succeeds although a host is dead")
    lab.network.add_host(SPARE_HOST)
    (replace_cluster_nodes if lab.is_cluster else replace_node_and_sentinel)(lab)
    lab.terminal.run(NODES.replace_seed, app.host, {"holdfastd": app},
                     dead_host=MASTER_HOST, new_host=SPARE_HOST, config=lab.config)
    report = lab.wait_until_healthy()
    expect("lines about the dead host", re.findall(rf"(?m)^.*{re.escape(MASTER_HOST)}:.*", without_history(report)), [])
    # Only the new host can complete the majority, and confirm the writes afterward.
    lose(lab, app, next(master.host for master in lab.settled_masters() if master.host != SPARE_HOST))
    lab.expect_undisturbed(app, crashes=2)


def without_history(report):
    return re.sub(r"(?ms)^Failovers and outages.*?(\n\n|\Z)", "", report)


def lose(lab, app, host):
    apps.wait_for_writes([app])
    lab.isolate(host)
    for server in [*lab.nodes, *lab.sentinels]:
        if server.host == host:
            server.process.kill()
    lab.settled_masters()
    apps.wait_for_writes([app])


def replace_node_and_sentinel(lab):
    node = Server(NODE_EXAMPLE, "new-node", (SPARE_HOST, NODE_PORT), lab.folder)
    sentinel = Server("sentinel.conf.example", "sentinel-new", (SPARE_HOST, SENTINEL_PORT), lab.folder)
    lab.install(node)
    lab.install(sentinel)
    join_sentinels(lab, node, sentinel, deployment.PASSWORD)


def join_sentinels(lab, node, sentinel, password):
    master, survivors = lab.master(), lab.available(lab.sentinels)
    lab.shards[0].append(node)
    lab.sentinels.append(sentinel)
    lab.terminal.run(NODES.start_new_host, node.host, {"redis-server": node, "redis-sentinel": sentinel},
                     master=master.host, conf=lab.conf_of(node), sentinel_conf=lab.conf_of(sentinel))
    lab.wait_until_replicating(node)
    for survivor in survivors:
        variables = {"sentinel": survivor.address, "sentinel_password": password}
        expect("SENTINEL RESET", lab.terminal.run(NODES.reset_sentinel, lab.app_host, **variables), "1\n")
        lab.terminal.repeat(NODES.check_sentinel, lab.app_host, **variables)


def replace_cluster_nodes(lab):
    added = []
    for index in range(len(lab.shards)):
        node = Server(EXAMPLE, f"new-node{index}", (SPARE_HOST, FIRST_PORT + index), lab.folder)
        node.lines = [line for line in lab.master(index).lines if not line.startswith("unixsocket ")]
        node.set("unixsocket", node.socket)
        node.set("port", node.port)
        node.set("cluster-node-timeout", lab.setup.timeout_milliseconds)
        lab.install(node)
        added.append(node)
    join_cluster(lab, added)


def join_cluster(lab, added):
    """`added` has one new node for each shard."""
    live = lab.available(lab.nodes)

    def failed_ids(output):
        return re.findall(r"(?m)^(\w+) \S+ \w+,fail[ ,]", output)

    listing = lab.terminal.repeat(NODES.list_nodes, lab.app_host,
                                  lambda output: len(failed_ids(output)) == len(lab.shards), node=live[0].address)
    for dead_id in failed_ids(listing):
        output = lab.terminal.run(NODES.forget_node, lab.app_host, dead_id=dead_id,
                                  nodes=" ".join(node.address for node in live))
        expect("CLUSTER FORGET", output.split(), ["OK"] * len(live))
    masters = [lab.master(index) for index in range(len(lab.shards))]
    for shard, master, node in zip(lab.shards, masters, added, strict=True):
        lab.on_node(node, NODES.add_node, new_node=node.address, node=master.address,
                    master_id=master.ask("CLUSTER", "MYID").decode())
        lab.register(node, shard)
    for node in added:
        lab.wait_until_replicating(node)
    hosts = [master.host for master in masters]
    lab.promote(added[hosts.index(max(hosts, key=hosts.count))])

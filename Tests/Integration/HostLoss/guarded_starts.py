# SPDX-License-Identifier: Apache-2.0
"""Starts of guarded nodes. The rule: the newest data wins, and no start is worse than one without the guard."""
import os
import shutil
import subprocess
import time
from pathlib import Path

from apps import App
from guards import Guards
from host_checks import expect
from hostlab.cluster_lab import HASH_TAGS
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab
from hostlab.network import ROUTER
from hostlab.oracle import LOST, Symptoms
from hostlab.server import NODE_EXAMPLE, Server

KEY = f"{HASH_TAGS[0]}kept"


class Site:
    """A guarded lab with one app, which remembers its acknowledged writes."""

    def __init__(self, lab: HostLab, settings: list[str]) -> None:
        self.lab, self.guards, self.app, self.keys = lab, Guards(lab), App(lab, settings), set()
        self.write()
        for node in lab.nodes:
            node.wait_for_info("aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")

    def write(self) -> None:
        for tag in HASH_TAGS * 5:
            self.app.call("SET", key := f"{tag}{len(self.keys)}", 1)
            self.keys.add(key)

    def cut_power(self, *hosts: str) -> None:
        for node in self.lab.available(self.lab.nodes):
            node.wait_for_info("aof_buffer_length:0")
        self.lab.isolate(*hosts, others=[self.app.host])
        for server in self.lab.servers_on(*hosts):
            server.kill()
        self.lab.heal()

    def boot(self, *hosts: str) -> None:
        self.guards.start_in_background(*self.lab.servers_on(*hosts))
        self.guards.until_all_run()

    def symptoms(self) -> Symptoms:
        missing = self.keys - self.lab.stored_keys()
        self.write()
        return {LOST: f"{len(missing)} acknowledged writes are missing"} if missing else {}


def two_hosts_return(lab: HostLab, settings: list[str], late: int, is_clean: bool = False) -> Symptoms:
    """The second host stops early, and returns together with only one of the up-to-date hosts."""
    site = Site(lab, settings)
    first, outdated, third = SERVER_HOSTS
    site.guards.stop(*site.lab.servers_on(outdated))
    site.write()
    if is_clean:
        site.guards.stop(*site.lab.servers_on(third))
        site.guards.stop_without_handover(*site.lab.servers_on(first))
    else:
        site.cut_power(first, third)
    site.boot(*(host for host in SERVER_HOSTS if host != SERVER_HOSTS[late]))
    symptoms = site.symptoms()
    site.boot(SERVER_HOSTS[late])
    return symptoms | site.symptoms()


def lost_tail(lab: HostLab, settings: list[str], is_acl_verified: bool = True) -> Symptoms:
    """Only the third host's disk has the last sessions, which have no stamps. They are in a snapshot there."""
    if not is_acl_verified:
        # The daemon then suspends its stamps for good. Otherwise it does so only until the nodes have answered.
        for node in lab.nodes:
            node.ask("ACL", "SETUSER", "holdfast", "-acl|dryrun")
    site = Site(lab, settings)
    sizes = {path: path.stat().st_size for node in lab.nodes if node.host != SERVER_HOSTS[2]
             for path in lab.directory_of(node).glob("appendonlydir/*.aof")}
    sessions = []
    for _ in range(30):
        sessions.append(site.app.call("SESSION.CREATE", "{}")[0])
        # The daemon writes at most one time mark in 10 ms.
        time.sleep(0.02)
    for node in (node for node in lab.nodes if node.host == SERVER_HOSTS[2]):
        # The other guards must see the node while it loads.
        node.configure({"key-load-delay": 50_000, "loading-process-events-interval-bytes": 1024})
        node.ask("BGREWRITEAOF")
        node.wait_for_info("aof_rewrite_in_progress:0")
    site.cut_power(*SERVER_HOSTS)
    for path, size in sizes.items():
        os.truncate(path, size)
    site.boot(*SERVER_HOSTS)
    symptoms = site.symptoms()
    return symptoms if all(site.app.call("SESSION.GET", each) for each in sessions) else {LOST: "a session is missing"}


def broken_link(lab: HostLab, settings: list[str], is_clean: bool) -> Symptoms:
    """The only replica has stayed up, but lacks the last writes."""
    site, (master, replica) = Site(lab, settings), lab.shards[0]
    master.configure({"min-replicas-to-write": 0})
    password = replica.ask("CONFIG", "GET", "masterauth")[1]
    replica.ask("CONFIG", "SET", "masterauth", "outdated")
    master.ask("CLIENT", "KILL", "TYPE", "replica")
    site.write()
    if not is_clean:
        # Without stamps, only the time between the two failures shows that the replica is not ahead.
        replica.wait_for_info("master_link_down_since_seconds:8")
    master.wait_for_info("aof_buffer_length:0")
    if is_clean:
        site.guards.stop_without_handover(master)
    else:
        master.kill()
    site.guards.start(master)
    replica.ask("CONFIG", "SET", "masterauth", password)
    return site.symptoms()


def forced_start(lab: HostLab, _settings: list[str]) -> Symptoms:
    """The operator chooses an outdated replica. The other nodes keep their files, which Redis can load."""
    guards, (master, outdated, other) = Guards(lab), lab.shards[0]
    lab.wait_for_replicas(lab.shards[0], f"{KEY}-early")
    for node in lab.shards[0]:
        node.wait_for_info("aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")
    lab.shut_down(outdated)
    lab.wait_for_replicas([master, other], KEY)
    lab.shut_down(other, master)
    waiting = guards.expect_wait(outdated, "no time limit")
    (lab.directory_of(outdated) / "holdfast-force-start").touch()
    guards.finish(waiting)
    lab.launch(outdated)
    guards.start(other, master)
    expect(lab.settled_masters()[0] is outdated and KEY not in lab.stored_keys(), "the override had no effect")
    master.wait_for_info("aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")
    reader = Server(NODE_EXAMPLE, "reader", (MASTER_HOST, 7000), lab.folder)
    reader.set("port", 0)
    lab.install(reader)
    shutil.copytree(lab.directory_of(master) / "holdfast-kept-6379", lab.directory_of(reader) / "appendonlydir")
    lab.launch(reader)
    reader.wait_for_info("loading:0")
    guards.begin("check", master).wait(30)
    expect("holdfast-kept-6379 holds" in guards.log_of(master), "guard check does not list the kept files")
    return {} if reader.ask("EXISTS", KEY) else {LOST: "the kept files lack a write"}


def empty_master(lab: HostLab, _settings: list[str]) -> Symptoms:
    guards = Guards(lab)
    lab.wait_for_replicas(lab.shards[0], KEY)
    lab.shut_down(*lab.shards[0])
    shutil.rmtree(lab.directory_of(lab.first_master) / "appendonlydir")
    guards.start_in_background(*lab.shards[0])
    guards.until_all_run()
    return {} if KEY in lab.stored_keys() else {LOST: f"{KEY} is missing"}


def outdated_replicaof(lab: HostLab, _settings: list[str]) -> Symptoms:
    guards, (master, replica, other) = Guards(lab), lab.shards[0]
    lab.shut_down(replica)
    with open(lab.conf_of(replica), "a", encoding="ascii") as file:
        file.write(f"include {lab.write('role.conf', f'replicaof {other.host} {other.port}')}\n")
    guards.start(replica)
    expect(replica.ask("ROLE")[1] == master.host.encode(), "the replica follows another replica")
    return {}


def foreign_master(lab: HostLab, _settings: list[str]) -> Symptoms:
    """Another group's master on the same host is given this group's settings."""
    foreign = Server(NODE_EXAMPLE, "foreign", (MASTER_HOST, 6380), lab.folder)
    foreign.set("port", foreign.port)
    lab.install(foreign)
    lab.launch(foreign)
    foreign.configure({"min-replicas-to-write": 0})
    foreign.ask("RPUSH", "jobs", *range(100))
    lab.shut_down(foreign)
    before = Path(lab.conf_of(foreign)).read_text()
    Guards(lab).expect_wait(foreign, "check sentinel.master")
    expect(Path(lab.conf_of(foreign)).read_text() == before, "the guard changed a foreign node's file")
    return {}


def late_address(lab: HostLab, _settings: list[str]) -> Symptoms:
    """The master's guard starts while its host has no IPv4 address."""
    guards, (master, *replicas) = Guards(lab), lab.shards[0]
    lab.wait_for_replicas(lab.shards[0], KEY)
    lab.shut_down(*lab.shards[0])
    with lab.network.inside(master.host):
        subprocess.run(["ip", "address", "del", f"{master.host}/32", "dev", "eth0"], check=True)
        subprocess.run(["ip", "address", "add", "fd00::1/64", "dev", "eth0", "nodad"], check=True)
    waiting = guards.expect_wait(master, "Waiting:")
    with lab.network.inside(master.host):
        subprocess.run(["ip", "address", "add", f"{master.host}/32", "dev", "eth0"], check=True)
        subprocess.run(["ip", "route", "replace", "default", "via", ROUTER, "dev", "eth0", "onlink"], check=True)
    guards.finish(waiting)
    lab.launch(master)
    guards.start(*replicas)
    return {} if KEY in lab.stored_keys() else {LOST: f"{KEY} is missing"}


def broken_password_file(lab: HostLab, _settings: list[str]) -> Symptoms:
    """A replica starts without the file. A former master waits, and rereads it."""
    guards, (master, *replicas), file = Guards(lab), lab.shards[0], Path(lab.folder, "password")
    password = file.read_text()
    lab.wait_for_replicas(lab.shards[0], KEY)
    lab.shut_down(*lab.shards[0])
    file.unlink()
    guards.start(*replicas)
    expect(guards.begin("start", master).wait(30) == 78, "the master did not report the invalid configuration")
    lab.write("password", "wrong")
    waiting = guards.expect_wait(master, "rejects the username")
    lab.write("password", password)
    guards.finish(waiting)
    lab.launch(master)
    return {} if KEY in lab.stored_keys() else {LOST: f"{KEY} is missing"}

# SPDX-License-Identifier: Apache-2.0
"""Deployments with one fault each, and what `holdfast doctor` must say of them first.

A fault is there before the deployment starts, or comes while it runs.
"""
import dataclasses
import os
import shutil
import signal
import subprocess
import time
import typing

import before_failover
import resp
import topology
from deployment import HOSTS, NAME


@dataclasses.dataclass
class Fault:
    name: str  # what is wrong, as a person would say it
    findings: tuple  # all that are graver than advice; the first is told first
    advice: str  # words of what to do
    before: typing.Callable = lambda deployment: None
    after: typing.Callable = lambda deployment: None
    harm: typing.Callable = lambda deployment, doctor: ""  # runs doctor, and says what it did and must not


def everywhere(servers, name, value):
    for server in servers:
        server.set(name, value)


def unset(servers, name):
    for server in servers:
        server.unset(name)


def quorum(number):
    return lambda deployment: everywhere(
        deployment.sentinels, "sentinel monitor", f"{NAME} 10.0.0.1 6379 {number}")


def other_master(deployment):
    """The third sentinel was told another master of the same name."""
    other = deployment.node("10.0.9.9")
    other.set("replicaof", "no one")
    deployment.nodes.append(other)
    deployment.sentinels[2].set("sentinel monitor", f"{NAME} 10.0.9.9 6379 2")


def stranger(deployment):
    """That sentinel and its master have never had anything to do with the others."""
    other_master(deployment)
    deployment.strangers = [deployment.sentinels[2], deployment.nodes[-1]]


def login_at_stranger(deployment, doctor):
    other = deployment.nodes[-1]
    other.ask("CONFIG", "RESETSTAT")
    doctor(deployment)
    asked = other.ask("INFO", "commandstats")
    return "doctor has logged in at the other deployment's node" if b"cmdstat_acl" in asked else ""


def cloned_sentinels(deployment):
    deployment.strangers = deployment.sentinels
    deployment._id = lambda sentinel: "a" * 40


def init_with_clones(deployment, _):
    status, output = before_failover.init(deployment)
    return "" if status == 1 and "same ID" in output else f"init missed the shared ID: {output}"


def redis_for_sentinel(deployment):
    deployment.settings["sentinel.addresses"] = ",".join(node.address for node in deployment.nodes)


def sentinels_at_master(deployment):
    for number, sentinel in enumerate(deployment.sentinels):
        sentinel.host, sentinel.port = deployment.master.host, 26379 + number


def replica_at_master(deployment):
    deployment.replicas[0].host, deployment.replicas[0].port = deployment.master.host, 6380


def copied_address(deployment):
    first, second = deployment.replicas
    second.ask("CONFIG", "SET", "replica-announce-ip", first.host)
    second.ask("CLIENT", "KILL", "TYPE", "master")


def no_replica(deployment):
    del deployment.nodes[1:]
    deployment.master.set("min-replicas-to-write", 0)


def recommended(deployment):
    """The settings that `holdfast init` writes."""
    deployment.settings["failover.hostLossMilliseconds"] = "600"


def guarded(deployment):
    """Has the mark that the guard writes before a start."""
    recommended(deployment)
    everywhere(deployment.nodes, "proc-title-template", f"holdfast-guard@{int(time.time())}")


def without_feature_permissions(deployment):
    recommended(deployment)
    for server in deployment.nodes + deployment.sentinels:
        for rule in (" +sentinel|failover", " +replicaof", " +client|list"):
            server.lines = [line.replace(rule, "") for line in server.lines]


def no_passwords(deployment):
    """As Redis is installed, but for the network that it listens on."""
    for name in ("user default", "masteruser", "masterauth"):
        unset(deployment.nodes, name)
    for name in ("sentinel auth-user", "sentinel auth-pass"):
        unset(deployment.sentinels, name)
    del deployment.settings["redis.username"], deployment.settings["redis.passwordFile"]


def protected(deployment):
    no_passwords(deployment)
    everywhere(deployment.nodes, "protected-mode", "yes")


def strange_sentinels(deployment):
    for sentinel in deployment.sentinels:
        sentinel.set("requirepass", f"of-{sentinel.host}-alone")
    for name in ("sentinel sentinel-user", "sentinel sentinel-pass"):
        unset(deployment.sentinels, name)


def failing_snapshot(deployment):
    """As on a full disk. Repeated: one may be under way."""
    shutil.rmtree(deployment.folder_of(deployment.master))
    topology.wait_until("a snapshot", lambda: deployment.master.ask("BGSAVE"))


def crowd(deployment):
    """Apps that connect past the daemon; until the test ends."""
    node = deployment.replicas[0]
    deployment.clients = [resp.Connection((node.host, node.port)) for _ in range(20)]


def kill(*servers):
    for server in servers:
        server.process.kill()


def replace_seed(deployment):
    """The sentinel that the daemon began with is gone for good, and the others were told so."""
    kill(deployment.sentinels[0])
    for sentinel in deployment.sentinels[1:]:
        sentinel.ask("SENTINEL", "RESET", NAME)


def tilt(deployment):
    """A sentinel that stood still, as its machine may."""
    process = deployment.sentinels[1].process
    process.send_signal(signal.SIGSTOP)
    time.sleep(2.5)
    process.send_signal(signal.SIGCONT)


def wrong_password(key):
    def change(deployment):
        deployment.settings[key] = deployment.secret("wrong", "not-this-one")
    return change


def unverified(deployment, days=400):
    """Redis with TLS, and a daemon that takes any certificate."""
    tls = topology.TLS(0, deployment.folder, days)
    for server in deployment.nodes + deployment.sentinels:
        server.set("tls-cert-file", tls.certificate)
        server.set("tls-key-file", tls.key)
        server.set("tls-ca-cert-file", tls.certificate)
        server.set("tls-auth-clients", "no")
        server.set("tls-replication", "yes")
        server.listens = "tls-port"
    for part in ("redis", "sentinel"):
        deployment.settings |= {f"{part}.tls.enabled": "true", f"{part}.tls.verify": "none"}


def certificate(deployment):
    tls = topology.TLS(6390, deployment.folder)
    deployment.settings |= {
        "tcp.address": "127.0.0.1:6390", "tcp.passwordFile": tls.password, "tcp.tls": "true",
        "tcp.certificateFile": tls.certificate, "tcp.keyFile": tls.key}


def narrow_user(deployment):
    for node in deployment.nodes:
        node.lines = [line.replace(" +client|kill ", " ") for line in node.lines]


def on_loopback_without_passwords(deployment):
    """The example files on one machine, with their users still commented out."""
    no_passwords(deployment)
    for number, (node, sentinel) in enumerate(zip(deployment.nodes, deployment.sentinels, strict=True), 1):
        node.host = sentinel.host = f"127.0.0.{number}"


def rename(*commands):
    def change(deployment):
        for node in deployment.nodes:
            node.lines += [f'rename-command {command} ""' for command in commands]
    return change


def eviction_without_config(deployment):
    rename("CONFIG")(deployment)
    everywhere(deployment.nodes, "maxmemory-policy", "allkeys-lru")


def without_dryrun(deployment):
    rename("DEL")(deployment)
    for node in deployment.nodes:
        node.lines = [line.replace(" +acl|dryrun", "") for line in node.lines]


def sentinels_named_twice(deployment):
    """Each sentinel is listed under a second address too, as behind a headless Kubernetes service."""
    seeds = []
    for number, sentinel in enumerate(deployment.sentinels, 1):
        sentinel.aliases = [f"10.0.1.{number}"]
        seeds += [sentinel.address, f"{sentinel.aliases[0]}:{sentinel.port}"]
    deployment.settings["sentinel.addresses"] = ",".join(seeds)


def own_errors_in_top(deployment, _doctor):
    with resp.Connection(deployment.socket, timeout=30) as connection:
        connection.pipeline([["MONITOR"]] * 3)  # Denied by default.
        top = connection.call("HOLDFAST.TOP")
    errors = dict(zip(top[::2], top[1::2], strict=True)).get(b"own-errors", [])
    denied = dict(zip(errors[::2], errors[1::2], strict=True)).get(b"denied")
    return "" if denied == 3 else f"top counts {denied} denied commands instead of 3"


FAULTS = (
    Fault("a good deployment", (), "No problems found.\nexpected pause: about", guarded),
    Fault("users without the features' permissions", ("fast-failover-denied", "repoint-denied", "host-loss-denied"),
          "ACL SETUSER holdfast +sentinel|failover", without_feature_permissions),
    Fault("hidden faults of an unguarded replica", (), "+config|rewrite", harm=before_failover.hidden_faults),
    Fault("servers that have just started", (), "3 of 3 sentinels", before_failover.start_unacquainted),
    Fault("a replica that connects during init", (), "3 of 3 sentinels", before_failover.connect_replica_late),
    Fault("a node whose guard is waiting", ("not-serving", "node-unreachable"), "its guard is waiting",
          after=before_failover.hold_in_guard),
    Fault("the examples without repointing", (), "[repoint-off]",
          lambda d: d.settings.update({"failover.repointReplicas": "false"})),
    Fault("denied commands, which top must count", (), "3 of 3 sentinels", harm=own_errors_in_top),
    Fault("the examples on loopback, without passwords", (), "3 of 3 sentinels", on_loopback_without_passwords),
    Fault("sentinels with two addresses each", (), "3 of 3 sentinels", sentinels_named_twice),
    Fault("PEXPIRE renamed", ("command-missing",), "renamed or disabled: PEXPIRE", rename("PEXPIRE")),
    Fault("DEL renamed, and no ACL DRYRUN", ("command-missing",), "disabled: DEL", without_dryrun),
    Fault("eviction, and CONFIG renamed", ("eviction", "failover-command-missing"), "allkeys-lru",
          eviction_without_config, harm=before_failover.broken_promise("CONFIG is renamed")),
    Fault("an old masterauth on a linked replica", ("masterauth-refused",), "CONFIG SET masterauth",
          after=before_failover.change_replica("CONFIG", "SET", "masterauth", "old"),
          harm=before_failover.broken_promise("no valid masterauth")),
    Fault("a replica that denies EVALSHA", ("acl-too-narrow",), "ACL SETUSER holdfast",
          after=before_failover.change_replica("ACL", "SETUSER", "holdfast", "-evalsha"),
          harm=before_failover.broken_promise("could not run EVALSHA")),
    Fault("a low proto-max-bulk-len", ("request-limit",), "Lower limits.requestBytes",
          lambda d: everywhere(d.nodes, "proto-max-bulk-len", "1mb")),
    Fault("a low output limit for normal clients", ("reply-limit",), "normal 0 0 0",
          lambda d: everywhere(d.nodes, "client-output-buffer-limit normal", "1mb 0 0")),
    Fault("no password, open to the network", ("no-password",), "Set requirepass", no_passwords),
    Fault("no password, and protected mode", ("not-serving", "protected-mode"), "Set a password on", protected),
    Fault("a default user without a password", ("default-user-open",), "ACL SETUSER default off",
          lambda d: d.replicas[0].set("user default", "on nopass ~* &* +@all")),
    Fault("a default user without permissions", ("trouble", "aof-skips-transactions"), "default off ~* &* +@all",
          lambda d: d.replicas[0].set("user default", "off")),
    Fault("cloned sentinels", ("sentinels-share-id",), "sentinel myid", cloned_sentinels, harm=init_with_clones),
    Fault("two sentinels", ("sentinels-too-few",), "Run three", lambda d: d.sentinels.pop()),
    Fault("quorum 1", ("quorum-one",), "quorum 2", quorum(1)),
    Fault("quorum 4 of 3", ("quorum-unreachable",), "quorum 2", quorum(4)),
    Fault("a sentinel with another master of this name", ("masters-differ", "masters-many"), "SENTINEL REMOVE",
          other_master),
    Fault("a sentinel of another deployment", ("sentinels-too-few", "sentinel-stranger"),
          "from sentinel.addresses", stranger, harm=login_at_stranger),
    Fault("sentinel.addresses that name Redis", ("not-serving", "not-a-sentinel"), "Correct sentinel.addresses",
          redis_for_sentinel),
    Fault("a wrong sentinel.master", ("not-serving", "master-unknown"), "Correct sentinel.master",
          lambda d: d.settings.update({"sentinel.master": "main"})),
    Fault("all sentinels on the master's host", ("majority-with-master",), "separate hosts", sentinels_at_master),
    Fault("sentinels that refuse each other", ("sentinel-alone",), "the same requirepass", strange_sentinels),
    Fault("sentinels without Redis' password", ("sentinel-blind", "trouble"), "auth-pass",
          lambda d: unset(d.sentinels, "sentinel auth-pass")),
    Fault("sentinels that refuse the daemon's password", ("not-serving", "sentinel-refuses-credentials"),
          "Check sentinel.passwordFile", wrong_password("sentinel.passwordFile")),
    Fault("a sentinel in TILT", ("sentinel-tilt",), "clock", after=tilt),
    Fault("down-after-milliseconds 30000", ("down-after-beyond-wait",), "down-after-milliseconds 5000",
          lambda d: everywhere(d.sentinels, "sentinel down-after-milliseconds", f"{NAME} 30000")),
    Fault("no replica", ("replicas-too-few",), "Run two", no_replica),
    Fault("a replica on the master's host", ("replica-with-master",), "another host", replica_at_master),
    Fault("a copied replica-announce-ip", ("replica-address-shared",), "replica-announce-ip", after=copied_address),
    Fault("replicas that may not be promoted", ("priority-zero",), "replica-priority 100",
          lambda d: everywhere(d.replicas, "replica-priority", 0)),
    Fault("no masterauth on the master", ("masterauth-missing",), "CONFIG SET masterauth",
          lambda d: d.master.unset("masterauth")),
    Fault("an old masterauth on the master", ("masterauth-refused",), "CONFIG SET masterauth",
          lambda d: d.master.set("masterauth", "old")),
    Fault("a wrong masterauth on a replica", ("masterauth-refused", "replica-link-down"), "masterauth",
          lambda d: d.replicas[0].set("masterauth", "wrong")),
    Fault("writes refused for want of replicas",
          ("masterauth-refused", "min-replicas-too-many", "trouble", "replica-link-down"), "Restore the replicas",
          lambda d: everywhere(d.replicas, "masterauth", "wrong")),
    Fault("more replicas demanded than there are", ("min-replicas-too-many",), "CONFIG SET min-replicas-to-write",
          lambda d: everywhere(d.nodes, "min-replicas-to-write", 3)),
    Fault("replicas cut off at 1 MB", ("replica-output-limit",), "256mb",
          lambda d: everywhere(d.nodes, "client-output-buffer-limit replica", "1mb 1mb 1")),
    Fault("Redis that refuses the daemon's password", ("not-serving", "node-refuses-credentials"),
          "Check redis.passwordFile", wrong_password("redis.passwordFile")),
    Fault("a replica without the daemon's user", ("node-refuses-credentials",), "on every node",
          lambda d: d.replicas[0].unset("user holdfast")),
    Fault("a user who may not CLIENT KILL", ("acl-too-narrow", "restart-unsafe"), "ACL SETUSER holdfast", narrow_user),
    Fault("EVALSHA renamed", ("command-missing",), "Remove rename-command",
          lambda d: everywhere(d.nodes, "rename-command EVALSHA", '""')),
    Fault("SLAVEOF renamed", ("failover-command-missing",), "Remove rename-command",
          lambda d: everywhere(d.nodes, "rename-command SLAVEOF", '""')),
    Fault("different maxmemory", ("nodes-differ",), "CONFIG SET maxmemory",
          lambda d: d.replicas[0].set("maxmemory", "1gb")),
    Fault("different appendonly", ("nodes-differ",), "CONFIG SET appendonly",
          lambda d: d.replicas[0].set("appendonly", "no")),
    Fault("Redis that evicts sessions", ("eviction",), "maxmemory-policy noeviction",
          lambda d: everywhere(d.nodes, "maxmemory-policy", "allkeys-lru")),
    Fault("a full Redis", ("memory-full",), "Raise maxmemory", lambda d: everywhere(d.nodes, "maxmemory", "800kb")),
    Fault("snapshots that fail", ("saving-fails",), "Check its log", after=failing_snapshot),
    Fault("maxclients nearly reached", ("clients-nearly-full",), "Raise maxclients",
          lambda d: d.replicas[0].set("maxclients", 32), crowd),
    Fault("a dead sentinel", ("sentinel-unreachable",), "Start it", after=lambda d: kill(d.sentinels[0])),
    Fault("the only seed replaced", ("sentinels-too-few", "sentinel-replaced"), "Run three",
          lambda d: d.settings.update({"sentinel.addresses": d.sentinels[0].address}), replace_seed),
    Fault("two dead sentinels", ("sentinel-unreachable",), "Start it", after=lambda d: kill(*d.sentinels[:2])),
    Fault("the master dead, and two sentinels", ("not-serving", "sentinel-unreachable", "node-unreachable"), "Start it",
          after=lambda d: kill(d.master, *d.sentinels[:2])),
    Fault("everything dead", ("not-serving", "sentinel-unreachable", "node-unreachable"), "Start it",
          after=lambda d: kill(*d.nodes, *d.sentinels)),
    Fault("TLS without verification", ("tls-unverified",), "verify: full", unverified),
    Fault("a certificate that ends tomorrow", ("certificate-ends",), "Replace the file", certificate),
    Fault("Redis' certificate ends tomorrow", ("certificate-ends", "tls-unverified"), "No host can connect",
          lambda d: unverified(d, 2)),
    Fault("a password that everybody can read", ("secret-readable",), "chmod",
          lambda d: os.chmod(d.password, 0o644)),
)

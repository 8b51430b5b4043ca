# SPDX-License-Identifier: Apache-2.0
"""Follows guides/changes.md on the walkthrough's deployment, with an operator's mistakes."""
import re
import ssl
import time

import resp
import topology
from debian_lab import DEPLOYMENT, SENTINEL_PORT, SERVER_HOSTS, Server, check
from debian_load import undisturbed
from operator_steps import expect
from pages import CHANGES
from process_lab import poll
from upgrade_load import TAGS

SPARE_HOST = "10.0.0.5"
FINISHED = "only the newest passwords"
QUORUM = ("SENTINEL", "CKQUORUM", "mymaster")


def operate(lab, script, status=0, **variables):
    lines = "".join(f"{name}='{value}'\n" for name, value in {**variables, "packages": lab.packages}.items())
    output = lab.app.run(CHANGES.deploy + lines + script, status=status)
    expect("accounts whose password was printed",
           [account for account, each in passwords(lab).items() if any(word in output for word in each)], [])
    return output


def install(lab, host, status=0):
    return operate(lab, f"scp -qr deployment/{host} {host}:; ssh {host} sudo {host}/install", status)


def passwords(lab):
    manifest = lab.app.attempt("cat deployment/manifest")[1]
    return {account: words.split() for account, words in re.findall(r"(?m)^password-(\S+) (.*)$", manifest)}


def accepted(lab, generation):
    """Whether each server accepts each of its passwords from this generation."""
    known, results = passwords(lab), set()
    at_nodes = {name: name for name in ("admin", "holdfast", "replica", *([] if lab.is_cluster else ["sentinel"]))}
    at_sentinels = {"default": "sentinel-admin", "holdfast": "sentinel-holdfast"}
    for server in lab.nodes + lab.sentinels:
        with server.open() as connection:
            users = at_sentinels if server in lab.sentinels else at_nodes
            # Redis 7.2 and later omit the error of an AUTH that follows another command in a pipeline.
            replies = [connection.pipeline([("AUTH", user, known[name][generation])])[0]
                       for user, name in users.items()]
        results |= {reply == b"OK" for reply in replies}
    return results


def run_ids(servers):
    return [re.findall(rb"run_id:\w+", server.ask("INFO", "server")) for server in servers]


def repeat(lab):
    before = run_ids(lab.nodes + lab.sentinels)
    output = operate(lab, "deploy").replace(f" This host has {FINISHED}.", "")
    expect("restarted servers", run_ids(lab.nodes + lab.sentinels), before)
    check("a repeated install changes nothing", output.splitlines() == ["Installed."] * 4, output)


def recover(lab):
    lab.app.run("mv deployment lost")
    output = operate(lab, CHANGES.recover + "deploy", hosts=" ".join(node.host for node in lab.shards[0]))
    lab.app.run("diff -r -x manifest -x 'private-ca.*' lost deployment; rm -r lost records")
    check("the directory is rebuilt from the hosts", not re.search("Chang|Updated|Restarting", output), output)


def change_authority(lab):
    old = lab.read(lab.app_host, "/etc/holdfast/ca.pem")
    with undisturbed(lab, "the change of the CA"):
        operate(lab, CHANGES.change_ca)
    trusted = "".join(lab.read(node.host, "/etc/redis/ca.pem") for node in lab.shards[0])
    check("no server trusts the old CA", old not in trusted, trusted)


def change_settings(lab):
    node = lab.master(0)
    conf = f"deployment/{node.host}{lab.conf_of(node)}"
    with undisturbed(lab, "changes of settings"):
        node.ask("ACL", "SETUSER", "holdfast", "+flushdb")
        node.ask("CONFIG", "REWRITE")
        lab.app.run(f"sudo sed -i '1i # on the host' {lab.config}; echo '# shared' >>deployment/app{lab.config}")
        before = run_ids(lab.nodes)
        operate(lab, CHANGES.resize)
        expect("maxmemory", {int(each.ask("CONFIG", "GET", "maxmemory")[1]) for each in lab.nodes}, {600 << 20})
        check("no node restarted", run_ids(lab.nodes) == before, before)
        text = lab.read(lab.app_host, lab.config)
        check("edits on a host and in the directory are merged", "# on the host" in text and "# shared" in text, text)
        repeat(lab)
        for line, reason in [("maxmemroy 1gb", "rejects 'maxmemroy'"), ("dir /tmp", "could lose its data")]:
            output = operate(lab, f"echo '{line}' >>{conf}; deploy", status=1)
            check(f"install refuses '{line}'", reason in output, output)
            lab.app.run(f"sed -i '$d' {conf}")
        output = operate(lab, f"echo 'typo: 1' >>deployment/app{lab.config}; deploy", status=1)
        check("the daemon keeps its valid file", lab.read(lab.app_host, lab.config) == text, output)
        operate(lab, f"sed -i '$d' deployment/app{lab.config}; echo 'tcp-backlog 600' >>{conf}; deploy")
        expect("a setting that needs a restart", node.ask("CONFIG", "GET", "tcp-backlog")[1], b"600")
        expect("the host's own grant", node.ask("ACL", "DRYRUN", "holdfast", "FLUSHDB"), b"OK")
        node.ask("ACL", "SETUSER", "holdfast", "-flushdb")
        node.ask("CONFIG", "REWRITE")
        lab.spread_masters()


def rotate(lab):
    with undisturbed(lab, "the password rotation"):
        output = operate(lab, CHANGES.rotate)
        check("every host finished the rotation", output.split("again.")[-1].count(FINISHED) >= 4, output)
        expect("logins with the old and new passwords", (accepted(lab, -2), accepted(lab, -1)), ({False}, {True}))
        for sentinel in lab.sentinels:
            poll("three usable sentinels", lambda sentinel=sentinel: b"OK 3" in sentinel.ask(*QUORUM))


def rotate_out_of_order(lab):
    first, *others = hosts = [node.host for node in lab.shards[0]]
    with undisturbed(lab, "a rotation that skips hosts"):
        operate(lab, "cp -r deployment outdated; holdfast generate --rotate-passwords; sudo deployment/app/install")
        for host in others * 2:
            install(lab, host)
        check("a skipped server keeps the old passwords valid", accepted(lab, -2) == {True}, first)
        operate(lab, "holdfast generate --rotate-passwords")
        output = "".join(install(lab, host) for host in hosts * 3)
        check("so does a skipped app host", accepted(lab, -3) == {True} and lab.app_host in output, output)
        output = operate(lab, "sudo outdated/app/install", status=1)
        check("install refuses an outdated copy", "newer files" in output, output)
        operate(lab, "rm -r outdated; deploy; deploy")
        expect("logins", [accepted(lab, generation) for generation in (-3, -2, -1)], [{False}, {False}, {True}])


def renew(lab):
    def presented():
        return {server: ssl.get_server_certificate((server.host, server.port)) for server in lab.nodes + lab.sentinels}

    before = presented()
    with undisturbed(lab, "the certificate renewal"):
        operate(lab, CHANGES.renew)
    stale = [server.name for server, text in presented().items()
             if text == before[server] or text != lab.read(lab.app_host, f"{DEPLOYMENT}/tls/{server.host}.pem")]
    check("every server presents its new certificate", not stale, stale)


def expire(lab):
    """The servers' certificates expire while their connections stay open."""
    for host in (node.host for node in lab.shards[0]):
        text = lab.app.run(
            f"cd deployment/tls; openssl req -new -key {host}.key -subj /CN={host} -addext subjectAltName=IP:{host} | "
            "openssl x509 -req -copy_extensions copy -CA private-ca.pem -CAkey private-ca.key -days -1 2>/dev/null")
        lab.hosts[host].path("/etc/redis/redis.pem").write_text(text)
    for node in lab.nodes:
        node.ask("CONFIG", "SET", "tls-cert-file", "/etc/redis/redis.pem")
    output = operate(lab, CHANGES.renew, status=1)
    check("install names the expired certificate", "expired" in output, output)
    operate(lab, "deploy --force")
    lab.check_doctor("the renewal of expired certificates")


def add_tls(lab):
    keys = [f"{tag}before-tls" for tag in TAGS]
    for key in keys:
        topology.ask(lab.socket, "SET", key, key)
    output = operate(lab, CHANGES.add_tls.splitlines()[0] + "\ndeploy", status=1)
    check("install refuses TLS while the servers run without it", "Stop Redis" in output, output)
    began = time.monotonic()
    # The page's last line waits for spread masters, which a directory from 1.1 does not ask for.
    operate(lab, CHANGES.add_tls.rpartition("sudo holdfast status")[0])
    for key in keys:
        poll("a write", lambda key=key: topology.ask(lab.socket, "SET", f"{key}:probe", 1), seconds=180)
    values = [topology.ask(lab.socket, "GET", key).decode() for key in keys]
    check(f"TLS is on after {time.monotonic() - began:.0f} s, with the data", values == keys, values)
    lab.spread_masters()
    lab.check_doctor("turning TLS on")


def rebuild(lab, old, new):
    lab.lose_host(old)
    lab.add_host(new)
    # A rebuilt host has a new SSH key.
    lab.app.run(f"ssh-keygen -R {old}")
    for shard, port in zip(lab.shards, lab.ports, strict=True):
        shard.append(Server(lab, new, port))
    if not lab.is_cluster:
        lab.sentinels.append(Server(lab, new, SENTINEL_PORT))


def expect_only_live_servers(lab):
    for sentinel in lab.sentinels:
        poll("two replicas", lambda sentinel=sentinel: b"slaves=2,sentinels=3" in sentinel.ask("INFO", "sentinel"))
    for node in lab.nodes if lab.is_cluster else []:
        poll("nine nodes", lambda node=node: len(node.ask("CLUSTER", "NODES").splitlines()) == len(lab.nodes))
    lab.spread_masters()


def replace_host(lab, old, new):
    with undisturbed(lab, f"the replacement of {old} by {new}", crashes=1):
        rebuild(lab, old, new)
        operate(lab, CHANGES.replace, old=old, new=new)
        expect_only_live_servers(lab)


def replace_in_place(lab):
    replace_host(lab, lab.master(0).host, lab.master(0).host)


def replace(lab):
    old = lab.master(0).host
    output = operate(lab, f"holdfast generate --replace {old}={SPARE_HOST}; sudo deployment/app/install", status=1)
    check("install refuses to drop a running host", "still running" in output, output)
    operate(lab, f"holdfast generate --replace {SPARE_HOST}={old}")
    replace_host(lab, old, SPARE_HOST)


def reinstall_blindly(lab):
    """The first master's host is rebuilt from its first files, before any failover and while the others are silent."""
    first, *others = SERVER_HOSTS
    expect("the master's host", lab.master(0).host, first)
    key = f"{TAGS[0]}before-rebuild"
    topology.ask(lab.socket, "SET", key, "kept")
    for host in others:
        lab.hosts[host].run("sudo systemctl kill --signal STOP 'redis-*'")
    rebuild(lab, first, first)
    operate(lab, "".join(CHANGES.replace.splitlines(keepends=True)[1:3]), new=first)
    poll("the guard's verdict", lambda: re.search("no time limit|Starting as the master", lab.hosts[first].guard_log()))
    journal = lab.hosts[first].guard_log()
    check("a blank host starts no master while its peers are silent", "Starting as the master" not in journal, journal)
    for host in others:
        lab.hosts[host].run("sudo systemctl kill --signal CONT 'redis-*'")
    poll("a master", lab.settled_master, seconds=180)
    expect_only_live_servers(lab)
    lab.check_doctor("a blind installation")
    with resp.Connection(lab.socket, timeout=60) as connection:
        expect("the earlier write", connection.call("GET", key), b"kept")


STEPS = {"blind": reinstall_blindly, "settings": change_settings, "rotate": rotate, "disorder": rotate_out_of_order,
         "renew": renew, "expire": expire, "add-tls": add_tls, "rebuild": replace_in_place, "replace": replace,
         "repeat": repeat, "recover": recover, "change-ca": change_authority}

# SPDX-License-Identifier: Apache-2.0
"""Follows the runbooks on the walkthrough's deployment. Each leaves it healthy for the next."""
import contextlib

import replacement
import resp
import restore
import topology
import upgrade
from debian_lab import SENTINEL_PORT, SERVER_HOSTS, Server, check
from operator_steps import expect
from pages import COLD_START, NODES, PATCHING
from process_lab import poll
from upgrade_load import TAGS, Load, counter

SPARE_HOST = "10.0.0.5"
# Adds $version of a package to the host's repository. Its installation fails while /etc/broken exists.
PUBLISH = r"""
mkdir -p sample/{DEBIAN,etc}
printf 'Package: sample\nVersion: %s\nArchitecture: all\nMaintainer: Test\nDescription: Test\n' "$version" \
  >sample/DEBIAN/control
echo "$version" >sample/etc/sample
echo /etc/sample >sample/DEBIAN/conffiles
printf '#!/bin/sh\ntest ! -e /etc/broken\n' >sample/DEBIAN/postinst
chmod 755 sample/DEBIAN/postinst
sudo dpkg-deb --build sample /srv/repository/sample.deb
cd /srv/repository
dpkg-scanpackages . | sudo tee Packages
"""


@contextlib.contextmanager
def undisturbed(lab, event):
    """Counts on every shard, through one connection, while the block runs."""
    topology.ask(lab.socket, "DEL", *(f"{tag}counter" for tag in TAGS))
    with Load([counter], lab.socket, pause=0.05) as load:
        load.wait_for_progress()
        yield
        load.wait_for_progress()
    check(f"each of {load.rounds[counter] * len(TAGS)} writes during {event} ran once", not load.failures,
          load.failures.get(counter))
    lab.check_doctor(event)


def patch(lab):
    hosts = [lab.hosts[address] for address in SERVER_HOSTS]
    for host in hosts:
        host.run(f"version=1{PUBLISH}sudo dpkg --install sample.deb; echo edited | sudo tee /etc/sample")
        host.run(f"version=2{PUBLISH}")

    def states():
        return [host.run("dpkg-query -W -f '${Version} ${db:Status-Status} ' sample; cat /etc/sample").strip()
                for host in hosts]

    # An operator's shell does not exit when a command fails.
    script = "set +e\n" + (PATCHING.settle_cluster if lab.is_cluster else PATCHING.settle_sentinel) + PATCHING.patch
    with undisturbed(lab, "patching"):
        hosts[0].run("sudo touch /etc/broken")
        lab.app.run(script, status=100)
        actual = states()
        check("a failed upgrade ends the loop", actual == ["2 half-configured edited", *["1 installed edited"] * 2],
              actual)
        hosts[0].run("sudo rm /etc/broken")
        lab.run_with_reboots(script, SERVER_HOSTS)
        expect("the packages", states(), ["2 installed edited"] * 3)
    journal = "".join(host.guard_log() for host in hosts)
    check("every handover finished", "did not finish" not in journal, journal)


def upgrade_redis(lab):
    """Debian has one Redis release, but a reinstallation runs the same package scripts as an upgrade."""
    upgraded = set()

    def install(server):
        if server.host not in upgraded:
            upgraded.add(server.host)
            lab.hosts[server.host].run(f"sudo apt-get -y install --reinstall {lab.packages}")

    with undisturbed(lab, "the Redis upgrade"):
        upgrade.follow(lab, install)


def restore_backup(lab):
    data = restore.Data(lab, lab.socket)
    snapshots = restore.back_up(lab)
    data.revoke()
    visitors = restore.Visitors(data)
    visitors.visit(lab.socket)
    restore.load_snapshots(lab, snapshots)
    restore.log_out_and_let_in(lab, data)
    lab.terminal.repeat("sudo holdfast status", lab.app_host)
    data.expect_revoked(lab.socket)
    visitors.stop()
    check("the restore revived no session", not visitors.accepted, visitors.accepted)
    restore.expect_restored(lab, data)
    for node in lab.nodes:
        # An override that is left over would skip the guard's next check.
        lab.on_node(node, 'sudo test ! -e "$dir/holdfast-force-start"')
    lab.spread_masters()
    lab.check_doctor("the restore")


def replace_host(lab, dead, new):
    lab.lose_host(dead)
    lab.add_host(new)
    lab.terminal.repeat("sudo holdfast status || true", lab.app_host, lambda status: "SERVING" in status)
    # A rebuilt host has a new SSH key.
    lab.app.run(f"ssh-keygen -R {dead}; scp holdfast_*.deb {new}:")
    lab.hosts[new].run(f"sudo apt install -y {lab.packages} ./holdfast_*.deb\n{NODES.stop_new_host}")
    addresses = {"dead_host": dead, "new_host": new}
    lab.terminal.run(NODES.install_generated_files, lab.app_host, **addresses)
    nodes = [Server(lab, new, port) for port in lab.ports]
    if lab.is_cluster:
        lab.terminal.run(NODES.prepare_generated_cluster, new)
        replacement.join_cluster(lab, nodes)
    else:
        replacement.join_sentinels(lab, *nodes, Server(lab, new, SENTINEL_PORT), lab.password("sentinel-admin"))
    lab.terminal.run(NODES.replace_seed, lab.app_host, config=lab.config, **addresses)
    for node in lab.shards[0]:
        lab.on_node(node, NODES.replace_seed.splitlines()[0], config="/etc/redis/holdfast.yaml", **addresses)
    lab.wait_until_healthy()


def replace(lab):
    # Only the first host's generated redis.conf has no replicaof.
    with undisturbed(lab, "the rebuild of the first host"):
        replace_host(lab, SERVER_HOSTS[0], SERVER_HOSTS[0])
    with undisturbed(lab, "the replacement of a master's host at a new address"):
        masters = [lab.master(shard).host for shard in range(len(lab.shards))]
        replace_host(lab, next(host for host in masters if host != SERVER_HOSTS[0]), SPARE_HOST)
    with undisturbed(lab, "the new host's reboot"):
        lab.run_with_reboots(f"ssh -o ServerAliveInterval=5 {SPARE_HOST} sudo reboot || true", [SPARE_HOST])
        lab.spread_masters()


def cold_start(lab):
    """The host that stopped first boots first, and the one that stopped last boots only after writes have resumed."""
    first, second, last = hosts = [lab.hosts[address] for address in SERVER_HOSTS]
    keys = [f"{tag}cold" for tag in TAGS]

    def increment():
        with resp.Connection(lab.socket, timeout=60) as connection:
            return [connection.call("INCR", key) for key in keys]

    for host in hosts:
        if host is not last:
            increment()
        host.attempt("sudo systemctl poweroff")
        poll("the end of a shutdown", host.has_ended, seconds=180)
    first.boot()
    lab.terminal.repeat(COLD_START.show_reason, SERVER_HOSTS[0], lambda journal: "To start anyway" in journal)
    for command in ("status", "doctor"):
        output = lab.app.attempt(f"sudo holdfast {command}")[1]
        check(f"{command} mentions the guard", "holdfast-force-start" in output, output)
    second.boot()
    for key in keys:
        poll("a write", lambda key=key: topology.ask(lab.socket, "SET", f"{key}:probe", 1), seconds=120)
    counts = increment()
    check("two hosts resume with every write", counts == [3] * len(keys), counts)
    last.boot()
    lab.spread_masters()
    lab.app.run(COLD_START.check)
    lab.check_doctor("the cold start")


def remove_package(lab):
    node = next(node for node in lab.shards[0] if node is not lab.master(0))
    host, unit = lab.hosts[node.host], lab.unit_of(node)
    before = host.run(f"systemctl cat {unit}")
    host.run(f"sudo apt-get -y remove holdfast; sudo systemctl restart {unit}")
    host.run(f"sudo apt-get -y install ./holdfast_*.deb; sudo systemctl restart {unit}")
    after = host.run(f"systemctl cat {unit}")
    check("Redis starts without the package, and is guarded again with it", after == before, after)
    lab.wait_until_healthy()


RUNBOOKS = {"cold-start": cold_start, "remove": remove_package, "patch": patch, "upgrade": upgrade_redis,
            "restore": restore_backup, "replace": replace}

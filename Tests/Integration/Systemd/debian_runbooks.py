# SPDX-License-Identifier: Apache-2.0
"""Follows the runbooks on the walkthrough's deployment. Each leaves it healthy for the next."""
import resp
import restore
import topology
import upgrade
from debian_lab import SERVER_HOSTS, check
from debian_load import undisturbed
from operator_steps import expect
from pages import GUARD
from process_lab import poll
from upgrade_load import TAGS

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


def patch(lab):
    addresses = sorted(node.host for node in lab.shards[0])
    hosts = [lab.hosts[address] for address in addresses]
    for host in hosts:
        host.run(f"version=1{PUBLISH}sudo dpkg --install sample.deb; echo edited | sudo tee /etc/sample")
        host.run(f"version=2{PUBLISH}")

    def states():
        return [host.run("dpkg-query -W -f '${Version} ${db:Status-Status} ' sample; cat /etc/sample").strip()
                for host in hosts]

    def journal():
        return "".join(host.guard_log() for host in hosts)

    # No handover is possible in an earlier step that stops all hosts.
    unfinished = journal().count("did not finish")
    # An operator's shell does not exit when a command fails.
    script = "set +e\n" + (GUARD.settle_cluster if lab.is_cluster else GUARD.settle_sentinel) + GUARD.patch
    script = script.replace(" ".join(SERVER_HOSTS), " ".join(addresses))
    with undisturbed(lab, "patching"):
        hosts[0].run("sudo touch /etc/broken")
        lab.app.run(script, status=100)
        actual = states()
        check("a failed upgrade ends the loop", actual == ["2 half-configured edited", *["1 installed edited"] * 2],
              actual)
        hosts[0].run("sudo rm /etc/broken")
        lab.run_with_reboots(script, addresses)
        expect("the packages", states(), ["2 installed edited"] * 3)
    check("every handover finished", journal().count("did not finish") == unfinished, journal())


def upgrade_redis(lab):
    """Debian has one Redis release, but a reinstallation runs the same package scripts as an upgrade."""
    upgraded = set()

    def outdated(host):
        return sorted(lab.hosts[host].run(GUARD.list_outdated).split())

    def install(server):
        if server.host not in upgraded:
            upgraded.add(server.host)
            lab.hosts[server.host].run(f"sudo apt-get -y install --reinstall redis-tools {lab.packages}")
            expect("units with the old binary", outdated(server.host),
                   [f"redis-server@{port}.service" for port in lab.ports if lab.is_cluster])

    with undisturbed(lab, "the Redis upgrade"):
        upgrade.follow(lab, install)
    expect("units with the old binary", [unit for host in upgraded for unit in outdated(host)], [])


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
    lab.terminal.repeat(GUARD.show_reason, SERVER_HOSTS[0], lambda journal: "To start anyway" in journal)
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
    lab.app.run(GUARD.check)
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
            "restore": restore_backup}

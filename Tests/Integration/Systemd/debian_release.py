# SPDX-License-Identifier: Apache-2.0
"""Follows the changelog's steps from 1.1.0 on a deployment that the previous release has generated and installed."""
import contextlib
import os
import shutil
import subprocess

import upgrade_load as apps
from debian_changes import SPARE_HOST, operate, run_ids
from debian_host import PACKAGES
from debian_lab import DEPLOYMENT, SERVER_HOSTS, check
from debian_load import INTERVAL_SECONDS, undisturbed
from operator_steps import expect
from pages import GUARD, UPGRADING


def old_version():
    return subprocess.check_output(["dpkg-deb", "-f", os.environ["OLD_PACKAGE"], "Version"], text=True).strip()


@contextlib.contextmanager
def old_installer(hosts):
    """The installer of 1.2.0 crashes if a server answers, so root must reach none meanwhile."""
    hosts = list(hosts) if old_version() == "1.2.0" else []
    for host in hosts:
        host.run("nft 'add table ip old; add chain ip old out { type filter hook output priority 0; }; "
                 "add rule ip old out skuid 0 tcp dport { 6379-6381, 26379 } drop'", "root")
    yield
    for host in hosts:
        host.run("nft delete table ip old", "root")


def versions(lab):
    return {host.run("dpkg-query -W holdfast") for host in lab.hosts.values()}


def install_packages(lab):
    old_versions, processes = versions(lab), run_ids(lab.nodes + lab.sentinels)
    lab.app.run("rm holdfast_*.deb")
    shutil.copy(next(PACKAGES.glob("holdfast_*.deb")), lab.app.path("/srv/deploy"))
    operate(lab, UPGRADING.packages, hosts=" ".join(SERVER_HOSTS), apps=SPARE_HOST)
    expect("old packages", versions(lab) & old_versions, set())
    for host in (lab.app, lab.hosts[SPARE_HOST]):
        host.run("sudo test /proc/$(systemctl show -P MainPID holdfastd)/exe -ef /usr/bin/holdfastd")
    check("the packages restarted no server", run_ids(lab.nodes + lab.sentinels) == processes, processes)


def update_directory(lab):
    operate(lab, UPGRADING.servers, apps=SPARE_HOST)


def update_servers(lab):
    def allowed():
        return {node.ask("ACL", "DRYRUN", "holdfast", "PSUBSCRIBE", "celery*") == b"OK" for node in lab.nodes}

    expect("PSUBSCRIBE under the old ACL", allowed(), {False})
    processes = run_ids(lab.nodes)
    update_directory(lab)
    expect("PSUBSCRIBE under the new ACL", allowed(), {True})
    check("the new grants restarted no node", run_ids(lab.nodes) == processes, processes)


def add_settings(lab):
    settings = UPGRADING.daemon_settings
    if not lab.is_cluster:
        settings = "".join(line for line in settings.splitlines(keepends=True) if "only on a cluster" not in line)
        for host in SERVER_HOSTS:
            with lab.app.path(f"{DEPLOYMENT}/{host}/etc/redis/holdfast.yaml").open("a") as file:
                file.write(UPGRADING.guard_settings)
    path = lab.app.path(f"{DEPLOYMENT}/app{lab.config}")
    path.write_text(path.read_text().replace("failover:\n", settings))
    update_directory(lab)
    texts = [lab.read(host, lab.config) for host in (lab.app_host, SPARE_HOST)]
    check("both daemons have the new settings", all(settings in text for text in texts), texts)


def restart_nodes(lab):
    processes = run_ids(lab.nodes)
    operate(lab, GUARD.settle_sentinel + UPGRADING.restart, hosts=" ".join(SERVER_HOSTS))
    expect("nodes that did not restart", [each for each in run_ids(lab.nodes) if each in processes], [])
    journal = "".join(lab.hosts[host].guard_log() for host in SERVER_HOSTS)
    check("the new guards handed over", "Handed over" in journal and "did not finish" not in journal, journal)


def upgrade_holdfast(lab):
    """A second app host makes daemons of both releases work side by side."""
    lab.add_host(SPARE_HOST)
    lab.app.run(f"scp -r holdfast_*.deb deployment/app {SPARE_HOST}:")
    second = lab.hosts[SPARE_HOST]
    with old_installer([second]):
        second.run("sudo apt-get -y install ./holdfast_*.deb; sudo app/install")
    changes = (update_servers, add_settings) if old_version() == "1.1.0" else (update_directory,)
    second.run("sudo holdfast status --wait-redundant 120")
    load = apps.Load((apps.counter, apps.pipeline, apps.locked_session, apps.login_and_logout),
                     str(second.path(apps.PATH)), INTERVAL_SECONDS)
    with undisturbed(lab, "the upgrade of Holdfast"), load:
        for step in (install_packages, *changes, restart_nodes):
            step(lab)
        load.wait_for_progress()
    check(f"no request failed in {sum(load.rounds.values())} rounds on the second app host", not load.failures,
          list(load.failures.values()))
    lab.hosts.pop(SPARE_HOST).stop()

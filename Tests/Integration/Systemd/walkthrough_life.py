# SPDX-License-Identifier: Apache-2.0
"""Follows the walkthrough for one topology. `walkthrough` starts this in new network and mount namespaces."""
import contextlib
import os
import re
import shutil
import subprocess
import sys
import traceback

import children
import resp
from debian_changes import STEPS
from debian_commands import run_every_command
from debian_existing import follow_readme
from debian_host import HERE, PACKAGES, Host
from debian_lab import SERVER_HOSTS, DebianLab, check
from debian_mistakes import MISTAKES
from debian_release import old_installer, upgrade_holdfast
from debian_runbooks import RUNBOOKS
from pages import CHANGES, WALKTHROUGH

LIVES = {"plain": "reboot cold-start remove upgrade restore rebuild disorder",
         "tls": "blind rotate renew recover change-ca replace patch expire",
         "1.1": "settings typo rotate add-tls", "previous": "release", "existing": "",
         "tour": "repeat unconfigured links signal second-copy rotate recover typo commands silent-peers"}


def check_refusals(app: Host, server: str) -> None:
    for command, reason in [
            ("holdfast generate $(cat deployment/hosts) --output foreign; sudo foreign/app/install",
             "another deployment"),
            (f"holdfast generate $(cat deployment/hosts) --cluster --output second; scp -r second/{server} {server}:x\n"
             f"ssh {server} sudo x/install", "another deployment"),
            (f"sudo deployment/{server}/install", "Install its package first"),
            ("printf '[Service]\\nExecStart=true\\n' | sudo tee /etc/systemd/system/valkey-server.service\n"
             f"sudo systemctl daemon-reload; sudo deployment/{server}/install", "has Valkey's packages"),
            (f"sudo apt install -y redis-server redis-sentinel; sudo deployment/{server}/install", "for the host"),
            ("holdfast generate 10.0.0.4 10.0.0.5 10.0.0.6 --output other; redis-cli SET k v\n"
             "sudo other/10.0.0.4/install", "has data")]:
        output = app.run(command, status=1)
        check(f"install refuses: {reason}", reason in output, output)


def install(lab: DebianLab, start: str, topology: str) -> None:
    if start == "previous":
        shutil.copy(os.environ["OLD_PACKAGE"], lab.app.path("/srv/deploy/holdfast_previous.deb"))
    else:
        shutil.copy(next(PACKAGES.glob("holdfast_*.deb")), lab.app.path("/srv/deploy"))
    generate = WALKTHROUGH.generate_cluster if lab.is_cluster else WALKTHROUGH.generate_sentinel
    command, packages = generate.splitlines()
    if start in ("tls", "tour"):
        command += " --tls"
        # The package's own sentinel then answers on the hosts that are installed later.
        for host in SERVER_HOSTS:
            lab.hosts[host].run(f"sudo apt-get -y install {lab.packages}")
    elif start == "1.1":
        shutil.copy(HERE.parent / f"Compatibility/Fixtures/generated/1.1.0-{topology}.tar.gz",
                    lab.app.path("/srv/deploy/old.tar.gz"))
        command = "mkdir deployment; tar -xf old.tar.gz -C deployment"
    with old_installer(lab.hosts.values()) if start == "previous" else contextlib.nullcontext():
        lab.app.run(f"{WALKTHROUGH.prepare}{command}\n{packages}\n{WALKTHROUGH.install}")
    if start == "1.1":
        lab.app.run(f"{WALKTHROUGH.settle}{CHANGES.deploy}holdfast generate --update; deploy")
    lab.check_doctor("the installation")


def reboot(lab: DebianLab) -> None:
    # The page uses one shell, which still has this variable.
    hosts = re.findall(r"(?m)^hosts=.*\n", WALKTHROUGH.prepare)[0]
    output = lab.run_with_reboots(hosts + WALKTHROUGH.reboot, SERVER_HOSTS[:1])
    counts = re.findall(r"(?m)^\d+$", output)
    check("each write during the reboot ran once", counts == [str(count + 1) for count in range(300)], output)
    journal = lab.hosts[SERVER_HOSTS[0]].guard_log()
    check("the guard handed over", "Handed over" in journal, journal)
    lab.app.run(WALKTHROUGH.settle)
    lab.check_doctor("the reboot")


def main(topology: str) -> None:
    children.exit_on_signals()
    steps = {"reboot": reboot, "release": upgrade_holdfast, "commands": run_every_command,
             **RUNBOOKS, **STEPS, **MISTAKES}
    start = os.environ.get("START", "plain")
    names = os.environ.get("RUNBOOKS", LIVES.get(start, "")).split()
    if topology not in ("sentinel", "cluster") or start not in LIVES or not set(names) <= set(steps):
        sys.exit(f"usage: [START={'|'.join(LIVES)}] [RUNBOOKS='{' '.join(steps)}'] walkthrough [sentinel] [cluster]")
    print(f"The walkthrough: {topology}, {start}", flush=True)
    lab = DebianLab(is_cluster=topology == "cluster")
    try:
        lab.start()
        if start == "existing":
            follow_readme(lab)
            return
        install(lab, start, topology)
        for name in names:
            steps[name](lab)
        check_refusals(lab.app, lab.nodes[0].host)
    except (RuntimeError, OSError, resp.ErrorReply, subprocess.SubprocessError):
        print(f"FAIL  {traceback.format_exc()}", flush=True)
        for host in lab.hosts.values():
            print(host.attempt("journalctl -n 60 -u 'redis*' -u holdfastd", "root")[1])
        sys.exit(1)
    finally:
        lab.stop()


if __name__ == "__main__":
    main(sys.argv[1])

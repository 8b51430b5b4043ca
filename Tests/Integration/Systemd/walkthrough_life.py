# SPDX-License-Identifier: Apache-2.0
"""Follows the walkthrough for one topology. `walkthrough` starts this in new network and mount namespaces."""
import os
import re
import shutil
import subprocess
import sys
import traceback

import children
import resp
from debian_host import PACKAGES, Host
from debian_lab import SERVER_HOSTS, DebianLab, check
from debian_runbooks import RUNBOOKS
from pages import WALKTHROUGH


def check_refusals(app: Host, server: str) -> None:
    for command, reason in [
            ("sudo deployment/app/install", "already configured"),
            (f"ssh {server} sudo {server}/install", "already configured"),
            (f"sudo deployment/{server}/install", "Install its package first"),
            (f"sudo apt install -y redis-server redis-sentinel; sudo deployment/{server}/install", "for the host"),
            ("holdfast generate 10.0.0.4 10.0.0.5 10.0.0.6 --output other; redis-cli SET k v\n"
             "sudo other/10.0.0.4/install", "has data")]:
        output = app.run(command, status=1)
        check(f"install refuses: {reason}", reason in output, output)


def follow(lab: DebianLab) -> None:
    shutil.copy(next(PACKAGES.glob("holdfast_*.deb")), lab.app.path("/srv/deploy"))
    generate = WALKTHROUGH.generate_cluster if lab.is_cluster else WALKTHROUGH.generate_sentinel
    lab.app.run(WALKTHROUGH.prepare + generate + WALKTHROUGH.install)
    lab.check_doctor("the installation")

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
    names = os.environ.get("RUNBOOKS", " ".join(RUNBOOKS)).split()
    if topology not in ("sentinel", "cluster") or not set(names) <= set(RUNBOOKS):
        sys.exit(f"usage: [RUNBOOKS='{' '.join(RUNBOOKS)}'] walkthrough [sentinel] [cluster]")
    print(f"The walkthrough: {topology}", flush=True)
    lab = DebianLab(is_cluster=topology == "cluster")
    try:
        lab.start()
        follow(lab)
        for name in names:
            RUNBOOKS[name](lab)
        # The runbooks replace the first server and one other.
        check_refusals(lab.app, next(host for host in SERVER_HOSTS[1:] if host in lab.hosts))
    except (RuntimeError, OSError, resp.ErrorReply, subprocess.SubprocessError):
        print(f"FAIL  {traceback.format_exc()}", flush=True)
        for host in lab.hosts.values():
            print(host.attempt("journalctl -n 60 -u 'redis*' -u holdfastd", "root")[1])
        sys.exit(1)
    finally:
        lab.stop()


if __name__ == "__main__":
    main(sys.argv[1])

# SPDX-License-Identifier: Apache-2.0
"""Follows the walkthrough for one topology. `walkthrough` starts this in new network and mount namespaces."""
import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE / "../Drivers"))
from topology import PROJECT, wait_until  # noqa: E402

PACKAGES = Path(os.environ["packages"])  # noqa: SIM112
PAGE = Path(PROJECT, "Sources/Documentation/guides/walkthrough.md").read_text()
PREPARE, SENTINEL, CLUSTER, INSTALL, CHECK, REBOOT, SPREAD, SETTLE = re.findall(r"(?s)```sh\n(.*?)```", PAGE)
PROVISION = "apt-get update; apt-get -y install openssh-server sudo; systemctl enable --now ssh"
STEP_SECONDS = 600
BRIDGE_PORTS = itertools.count()


def check(what: str, is_true: object, output: str) -> None:
    if not is_true:
        raise RuntimeError(f"{what}:\n{output}")
    print("ok   ", what, flush=True)


class Host:
    """A box whose disk survives a reboot."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.disk = PACKAGES / "disks" / str(number)
        self.disk.mkdir()
        self.boot()

    def boot(self) -> None:
        (self.disk / "pid").write_text("")
        self.box = subprocess.Popen(
            [HERE / "box", HERE / "install-host", "sleep", "infinity"],
            stdin=subprocess.DEVNULL, start_new_session=True,
            env={**os.environ, "BOX_DISK": str(self.disk), "BOX_SECONDS": "1800", "number": str(self.number),
                 "network": f"/proc/{os.getpid()}/ns/net", "port": f"port{next(BRIDGE_PORTS)}"})
        self.pid = wait_until("a booted host", lambda: (self.disk / "pid").read_text().strip(), 90)
        self.run("systemctl start --no-block multi-user.target", user="root")

    def stop(self) -> None:
        if self.box.poll() is None:
            os.killpg(self.box.pid, signal.SIGTERM)
        self.box.wait(60)

    def run(self, script: str, user: str = "deploy", status: int = 0) -> str:
        done = subprocess.run(
            ["nsenter", "-t", self.pid, "-a", "setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups",
             "--reset-env", "bash", "-ec", f"cd\n{script}"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, timeout=STEP_SECONDS, check=False)
        if done.returncode != status:
            raise RuntimeError(f"exit status {done.returncode} of\n{script}\n{done.stdout}")
        return done.stdout


def check_doctor(what: str, app: Host) -> None:
    output = app.run(CHECK)
    check(what, not re.search(r"(?m)^(CRITICAL|WARNING|ADVICE)", output), output)


def check_refusals(app: Host) -> None:
    for command, reason in [
            ("sudo deployment/app/install", "already configured"),
            ("ssh 10.0.0.2 sudo 10.0.0.2/install", "already configured"),
            ("sudo deployment/10.0.0.2/install", "Install its package first"),
            ("sudo apt install -y redis-server redis-sentinel; sudo deployment/10.0.0.2/install", "for the host"),
            ("holdfast generate 10.0.0.4 10.0.0.5 10.0.0.6 --output other; redis-cli SET k v\n"
             "sudo other/10.0.0.4/install", "has data")]:
        output = app.run(command, status=1)
        check(f"install refuses: {reason}", reason in output, output)


def follow(first: Host, app: Host, is_cluster: bool) -> None:
    shutil.copy(next(PACKAGES.glob("holdfast_*.deb")), Path("/proc", app.pid, "root", "srv/deploy"))
    app.run(PREPARE + (CLUSTER if is_cluster else SENTINEL) + INSTALL)
    check_doctor("doctor finds nothing after the installation", app)

    with ThreadPoolExecutor() as pool:
        counting = pool.submit(app.run, REBOOT)
        first.box.wait(STEP_SECONDS)
        first.boot()
        output = counting.result()
    counts = re.findall(r"(?m)^\d+$", output)
    check("each write during the reboot ran once", counts == [str(count + 1) for count in range(300)], output)
    journal = first.run("sudo journalctl --merge -t holdfast -o cat")
    check("the guard handed over", "Handed over" in journal, journal)
    app.run((SPREAD if is_cluster else "") + SETTLE)
    check_doctor("doctor finds nothing after the reboot", app)
    check_refusals(app)


def main(topology: str) -> None:
    is_cluster = {"sentinel": False, "cluster": True}[topology]
    print(f"The walkthrough: {topology}", flush=True)
    subprocess.run(["ip", "link", "add", "bridge0", "up", "type", "bridge"], check=True)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", PACKAGES / "disks"], check=True)
    hosts = []
    with contextlib.ExitStack() as stack:
        try:
            for number in range(1, 5):
                hosts.append(Host(number))
                stack.callback(hosts[-1].stop)
                hosts[-1].run(PROVISION, user="root")
            follow(hosts[0], hosts[3], is_cluster)
        except (RuntimeError, subprocess.SubprocessError) as error:
            print(f"FAIL  {error}", flush=True)
            for host in hosts:
                print(host.run("journalctl -n 30 -u 'redis*' -u holdfastd || true", "root"))
            sys.exit(1)


main(sys.argv[1])

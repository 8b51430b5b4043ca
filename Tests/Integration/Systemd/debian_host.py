# SPDX-License-Identifier: Apache-2.0
"""Debian hosts with a real systemd, and an operator's shell on them."""
import itertools
import os
import shlex
import signal
import subprocess
import tempfile
from pathlib import Path

from terminal import Terminal
from topology import wait_until

HERE = Path(__file__).resolve().parent
PACKAGES = Path(os.environ["packages"])  # noqa: SIM112
STEP_SECONDS = 900
LIFE_SECONDS = 7200
BRIDGE_PORTS = itertools.count()


class Host:
    """A box whose disk survives a reboot."""

    def __init__(self, address: str) -> None:
        self.number = address.rpartition(".")[2]
        self.disk = Path(tempfile.mkdtemp(dir=PACKAGES / "disks"))
        self.port = f"port{next(BRIDGE_PORTS)}"

    def boot(self) -> None:
        # Closing sockets keep the last boot's network namespace alive, and it would answer at the same address.
        subprocess.run(["ip", "link", "delete", self.port], stderr=subprocess.DEVNULL, check=False)
        (self.disk / "pid").write_text("")
        self.box = subprocess.Popen(
            [HERE / "box", HERE / "install-host", "sleep", "infinity"],
            stdin=subprocess.DEVNULL, start_new_session=True,
            env={**os.environ, "BOX_DISK": str(self.disk), "BOX_SECONDS": str(LIFE_SECONDS), "number": self.number,
                 "network": f"/proc/{os.getpid()}/ns/net", "port": self.port})
        self.pid = wait_until("a booted host", lambda: (self.disk / "pid").read_text().strip(), 90)
        self.run("systemctl start --no-block multi-user.target", user="root")

    def has_ended(self) -> bool:
        if self.box.poll() is not None:
            return True
        # A shutdown briefly stops every process. nsenter then stops itself, and would never reap its child.
        os.killpg(self.box.pid, signal.SIGCONT)
        return False

    def stop(self) -> None:
        if not self.has_ended():
            os.killpg(self.box.pid, signal.SIGTERM)
        self.box.wait(60)

    def path(self, path: str) -> Path:
        """Where the test finds a file of this host."""
        return Path(f"/proc/{self.pid}/root{path}")

    def command(self, script: str, user: str = "deploy") -> list[str]:
        return ["nsenter", "-t", self.pid, "-a", "setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups",
                "--reset-env", "bash", "-euo", "pipefail", "-c", f"cd\n{script}"]

    def attempt(self, script: str, user: str = "deploy") -> tuple[int, str]:
        done = subprocess.run(self.command(script, user), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=STEP_SECONDS, check=False)
        return done.returncode, done.stdout

    def run(self, script: str, user: str = "deploy", status: int = 0) -> str:
        actual, output = self.attempt(script, user)
        if actual != status:
            raise RuntimeError(f"exit status {actual} of\n{script}\n{output}")
        return output

    def guard_log(self) -> str:
        return self.run("sudo journalctl --merge -t holdfast -o cat")


class BoxProcess(subprocess.Popen):
    def terminate(self) -> None:
        """nsenter does not forward signals to its child."""
        for child in Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split():
            os.kill(int(child), signal.SIGTERM)


class DebianTerminal(Terminal):
    def __init__(self, lab):
        self.lab = lab

    def start(self, name, block, host, **variables):
        return self.start_script(name, self._script(block, variables), host)

    def start_script(self, name, script, host):
        with Path(self.lab.folder, f"{name}.log").open("a") as log:
            return BoxProcess(self.lab.hosts[host].command(script), stdin=subprocess.DEVNULL,
                              stdout=log, stderr=log, start_new_session=True)

    def attempt(self, block, host, services=None, **variables):
        return self.lab.hosts[host].attempt(self._script(block, variables))

    def _script(self, block, variables):
        return "\n".join([f"export REDISCLI_AUTH={self.lab.password('admin')}",
                          *(f"{name}={shlex.quote(str(value))}" for name, value in variables.items()), block])

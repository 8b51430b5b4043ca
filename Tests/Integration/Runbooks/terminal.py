# SPDX-License-Identifier: Apache-2.0
"""An operator's shell, which runs the pages' blocks unchanged."""
import abc
import os
import select
import socket
import subprocess
import time
from pathlib import Path

import deployment
import topology
from process_lab import poll

BLOCK_SECONDS = 90
STAND_INS = {
    "sudo": '[ "$1" != -u ] || shift 2; exec "$@"',
    # The lab owns the processes, so this passes the request on and waits. Doctor's queries fail, as without systemd.
    "systemctl": '[[ $1 =~ ^(start|stop|restart)$ ]] && echo "$*" >&"$LAB_DESCRIPTOR" && read -r <&"$LAB_DESCRIPTOR"',
}


class Terminal(abc.ABC):
    @abc.abstractmethod
    def start(self, name, block, host, **variables):
        """Starts a block whose output goes to the log `name`. Any failing command ends it."""

    @abc.abstractmethod
    def attempt(self, block, host, services=None, **variables):
        """Returns the exit status and the output. `services` maps unit names to what a stand-in `systemctl` takes."""

    def run(self, block, host, services=None, **variables):
        status, output = self.attempt(block, host, services, **variables)
        if status != 0:
            raise RuntimeError(f"exit status {status} from:\n{block}{output}")
        return output

    def repeat(self, block, host, until=lambda _: True, **variables):
        """Repeats a block until it succeeds with an output that `until` accepts."""
        outputs = []

        def is_done():
            status, output = self.attempt(block, host, **variables)
            outputs.append(output)
            return status == 0 and until(output)

        try:
            poll("success", is_done, 0.5, 45)
        except RuntimeError as error:
            raise RuntimeError(f"{error} of:\n{block}{outputs[-1]}") from None
        return outputs[-1]


class StandInTerminal(Terminal):
    """For hosts without systemd. It has its own `sudo` and `systemctl` in PATH."""

    def __init__(self, lab):
        self.lab = lab
        stand_ins = Path(lab.folder, "bin")
        stand_ins.mkdir()
        for name, script in STAND_INS.items():
            (stand_ins / name).write_text(f"#!/bin/bash\n{script}\n")
            (stand_ins / name).chmod(0o755)
        path = [str(stand_ins), os.path.dirname(topology.holdfastd_program()), os.environ["PATH"]]
        self.environment = {**os.environ, "PATH": os.pathsep.join(path), "REDISCLI_AUTH": deployment.PASSWORD,
                            "HOLDFAST_SOCKET": lab.socket}

    def start(self, name, block, host, descriptors=(), **variables):
        with self.lab.network.inside(host):
            return self.lab.run(name, "bash", ["bash", "-euo", "pipefail", "-c", block], pass_fds=descriptors,
                                env={**self.environment, **{key: str(value) for key, value in variables.items()}})

    def attempt(self, block, host, services=None, **variables):
        log = Path(self.lab.folder, "terminal.log")
        with log.open("a") as file:
            file.write(f"\n--- {time.strftime('%T')} on {host} with {variables}\n{block}\n")
        start, deadline = log.stat().st_size, time.monotonic() + BLOCK_SECONDS
        ours, theirs = socket.socketpair()
        with ours, theirs:
            shell = self.start("terminal", block, host, [theirs.fileno()], LAB_DESCRIPTOR=theirs.fileno(), **variables)
            while shell.poll() is None:
                if time.monotonic() > deadline:
                    raise subprocess.TimeoutExpired(block, BLOCK_SECONDS)
                if select.select([ours], [], [], 0.02)[0]:
                    action, *units = ours.recv(1024).decode().split()
                    for unit in units:
                        self.lab.systemctl(action, services[unit])
                    ours.sendall(b"\n")
        return shell.returncode, log.read_bytes()[start:].decode(errors="replace")

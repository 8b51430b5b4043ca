# SPDX-License-Identifier: Apache-2.0
"""Runs other scripts so that they end with this process."""
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from types import FrameType
from typing import IO

import topology

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
CLEANUP_SECONDS = 10


def exit_on_signals() -> None:
    """Turns the first signal into SystemExit, and ignores later ones so that they cannot interrupt the cleanup."""
    def leave(received: int, _: FrameType | None) -> None:
        for number in SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        sys.exit(128 + received)

    for number in SIGNALS:
        signal.signal(number, leave)


def _interrupt_with_parent() -> None:
    ctypes.CDLL(None).prctl(topology.PR_SET_PDEATHSIG, signal.SIGINT)


def _start(command: list[str], output: IO[str] | None = None) -> subprocess.Popen[bytes]:
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, start_new_session=True,
                            preexec_fn=_interrupt_with_parent)


def _end(script: subprocess.Popen[bytes]) -> None:
    """Lets the script clean up, then kills whatever is left of its process group."""
    script.send_signal(signal.SIGINT)
    with contextlib.suppress(subprocess.TimeoutExpired):
        script.wait(CLEANUP_SECONDS)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(script.pid, signal.SIGKILL)
    script.wait()


def run(command: list[str]) -> int:
    """Runs a script and returns its exit status."""
    script = _start(command)
    try:
        return script.wait()
    finally:
        _end(script)


def run_on_terminal(command: list[str]) -> int:
    """Runs a script that may ask for a password, with its output on standard error. It must handle SIGTERM."""
    script = subprocess.Popen(command, stdout=sys.stderr, preexec_fn=_interrupt_with_parent)
    try:
        return script.wait()
    finally:
        script.terminate()
        script.wait()


def run_concurrently(commands: list[list[str]], jobs: int) -> Iterator[tuple[int, str | None]]:
    """Yields each command's index and output as it ends. The output is None if the command failed."""
    waiting = list(enumerate(commands))
    running: dict[int, tuple[subprocess.Popen[bytes], IO[str]]] = {}
    try:
        while waiting or running:
            # At most one start per iteration, so that the topologies' startups do not compete for the CPU.
            if waiting and len(running) < jobs:
                index, command = waiting.pop(0)
                output = tempfile.TemporaryFile("w+")
                running[index] = _start(command, output), output
            time.sleep(0.5)
            for index in [index for index, (script, _) in running.items() if script.poll() is not None]:
                script, output = running.pop(index)
                _end(script)
                with output:
                    output.seek(0)
                    yield index, output.read() if script.returncode == 0 else None
    finally:
        for script, _ in running.values():
            _end(script)

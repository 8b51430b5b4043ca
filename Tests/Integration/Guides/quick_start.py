# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of the quick start in one shell, as a reader would.

Only the ports and the directory are replaced. Where a reader would pause, the script polls until the servers are ready.
"""
import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterable, Mapping

import excerpt
import topology
from process_lab import poll

PAGE = "Sources/Documentation/quick-start.md"
DIRECTORY = "/tmp/holdfast-tutorial"
NODES = ("7001", "7002", "7003")
SENTINELS = ("27001", "27002", "27003")
SECONDS = 120


class Tutorial:
    """One shell, in a process group that also holds every server it starts."""

    def __init__(self, directory: str, free_port: Callable[[], int], environment: Mapping[str, str]) -> None:
        self.ports = {name: free_port() for name in NODES + SENTINELS}
        self.directory = os.path.join(directory, "tutorial")
        self.output = os.path.join(directory, "tutorial.out")
        self.status = os.path.join(directory, "tutorial.status")
        programs = os.path.join(directory, "tutorial-bin")
        os.mkdir(programs)
        os.symlink(topology.server_program(), os.path.join(programs, "redis-server"))
        # On a busy machine, a sentinel election can outlast the default wait.
        self.environment = {**environment, "PATH": programs + os.pathsep + environment["PATH"],
                            "HOLDFAST_FAILOVER_WAIT_MILLISECONDS": str(SECONDS * 750)}
        self.shell = subprocess.Popen(["bash", "-e"], stdin=subprocess.PIPE, text=True, env=self.environment,
                                      cwd=directory, start_new_session=True)
        assert self.shell.stdin
        # If this process is killed, the shell reads the end of its input and must not leave servers behind.
        self.shell.stdin.write("trap 'kill -KILL 0' EXIT\n")

    def localize(self, text: str) -> str:
        text = re.sub(r"\b2?700[123]\b", lambda port: str(self.ports[port[0]]), text)
        return text.replace(DIRECTORY, self.directory)

    def run(self, commands: str) -> str:
        """Returns the commands' output. Raises RuntimeError if one of them fails."""
        assert self.shell.stdin
        self.wait_before(commands)
        # redis-cli quotes strings only at a terminal, not in a pipe or a file.
        commands = re.sub(r"redis-cli (?!.*[|>])", "redis-cli --no-raw ", self.localize(commands))
        self.shell.stdin.write(f"{{ {commands}\n}} > '{self.output}' 2>&1 < /dev/null\n"
                               f"[ $? = 0 ] || exit\ntouch '{self.status}'\n")
        self.shell.stdin.flush()
        topology.wait_until(commands, lambda: os.path.exists(self.status) or self.shell.poll() is not None, SECONDS)
        with open(self.output, encoding="utf-8") as file:
            output = file.read()
        if not os.path.exists(self.status):
            raise RuntimeError(f"{commands.strip()} failed: {output}")
        os.remove(self.status)
        os.remove(self.output)
        return output

    def wait_before(self, commands: str) -> None:
        if "holdfastd --config" in commands:
            ports = [self.ports[sentinel] for sentinel in SENTINELS]
            self.wait("the sentinels' ports", lambda: all(self.ask(sentinel, "PING") for sentinel in SENTINELS))
            with topology.short_sentinel_timers(ports):
                self.wait("the sentinels", lambda: all(self.is_ready(sentinel) for sentinel in SENTINELS))
        elif commands.startswith("holdfast failovers"):
            self.wait("the report", lambda: "switched" in self.holdfast("failovers", "1", "--json").stdout)

    @staticmethod
    def wait(what: str, condition: Callable[[], bool]) -> None:
        poll(what, condition, 0.3, SECONDS)

    def ask(self, port: str, *command: str) -> bytes:
        reply = topology.ask((topology.HOST, self.ports[port]), *command)
        return b"" if reply is None else reply if isinstance(reply, bytes) else repr(reply).encode()

    def is_ready(self, sentinel: str) -> bool:
        return (self.ask(sentinel, "SENTINEL", "REPLICAS", "mymaster").count(b"b'master-link-status', b'ok'") == 2
                and self.ask(sentinel, "SENTINEL", "CKQUORUM", "mymaster").startswith(b"OK 3 "))

    def holdfast(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(["holdfast", *arguments, "--socket", os.path.join(self.directory, "holdfast.sock")],
                              env=self.environment, capture_output=True, text=True, check=False, timeout=SECONDS)

    def check(self, language: str, text: str) -> None:
        """Runs a block of commands, or compares a block of output with the real one."""
        if language == "sh":
            self.run(text)
        elif language == "console":
            for step in re.split(r"(?m)^\$ ", text)[1:]:
                command, *shown = step.splitlines()
                # The shell may also report the job that was killed.
                if missing := excerpt.first_missing(shown, output := self.run(command)):
                    raise RuntimeError(f"the page shows {missing!r}, but the output is {output!r}")

    def stop(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.wait()


def failures(blocks: Iterable[tuple[int, str, str]], tutorial: Tutorial) -> list[tuple[int, str]]:
    """Checks blocks, given as line, language and text, up to the first that fails."""
    try:
        for line, language, text in blocks:
            try:
                tutorial.check(language, text)
            except RuntimeError as error:
                return [(line, str(error))]
        return []
    finally:
        tutorial.stop()

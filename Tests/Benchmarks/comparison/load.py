# SPDX-License-Identifier: Apache-2.0
"""Paced clients, and what they saw. Each request writes a new key and reads it back.

The clients are other programs (writer.py, writer.php). They receive their plan as JSON, and append lines to a shared
log, with the time of the monotonic clock:

    TIME CLIENT written KEY
    TIME CLIENT failed MESSAGE
"""
import itertools
import json
import secrets
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple

from process_lab import ProcessLab, poll
from topology import MASTER_NAME

from . import CACHE, HERE

PYTHON = str(CACHE / "venv/bin/python")
VALUE_BYTES = 300
INTERVAL_SECONDS = 0.02
# How long a Sentinel or cluster client waits for a node before it looks up the master again.
TIMEOUT_SECONDS = 1.0

Library = Literal["redis-py", "redis-py with retries", "phpredis"]


class Event(NamedTuple):
    time: float
    client: int
    # The key of a write, or the message of an error.
    detail: str


class Load:
    def __init__(self, lab: ProcessLab, library: Library, clients: int, sockets: Sequence[str] = (),
                 timeout: float = TIMEOUT_SECONDS) -> None:
        """Starts the clients. Without `sockets`, they use the sentinels, or redis-py's cluster mode."""
        self.clients = clients
        self.writes: list[Event] = []
        self.errors: list[Event] = []
        name = f"load-{secrets.token_hex(4)}"
        plan = json.dumps({
            "prefix": lab.key_prefix + name, "clients": clients, "interval": INTERVAL_SECONDS, "bytes": VALUE_BYTES,
            "sockets": sockets, "nodes": lab.node_addresses,
            "sentinels": lab.sentinel_addresses, "master": MASTER_NAME, "timeout": timeout,
            "retries": library == "redis-py with retries"})
        if library == "phpredis":
            commands = [["php", str(HERE / "writer.php"), plan, str(number)] for number in range(clients)]
        else:
            commands = [[PYTHON, "-I", str(HERE / "writer.py"), plan]]
        self._processes = [lab.run(name, command[0], command) for command in commands]
        self._log = Path(lab.folder, f"{name}.log")
        self._offset = 0

    def _read_log(self) -> None:
        with self._log.open("rb") as log:
            log.seek(self._offset)
            text, newline, _ = log.read().rpartition(b"\n")
        self._offset += len(text) + len(newline)
        for line in text.decode(errors="replace").splitlines():
            try:
                at, client, outcome, detail = line.split(" ", 3)
                {"written": self.writes, "failed": self.errors}[outcome].append(Event(float(at), int(client), detail))
            except (KeyError, ValueError):
                raise RuntimeError(f"a client crashed:\n{self._log.read_text()[-2000:]}") from None

    def wait_until_steady(self, seconds: float) -> None:
        """Waits until every client has written after this many seconds without an error, counted from now."""
        began = time.monotonic()

        def is_steady() -> bool:
            self._read_log()
            quiet = max([began, *(error.time for error in self.errors)]) + seconds
            recent = itertools.takewhile(lambda write: write.time > quiet, reversed(self.writes))
            return len({write.client for write in recent}) == self.clients

        poll("writes by all clients, without errors", is_steady, 0.05)

    def stop(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        self._read_log()

    def pause_since(self, fault: float) -> float:
        """The longest time from the fault on in which no client wrote successfully."""
        times = [fault, *sorted(write.time for write in self.writes if write.time > fault)]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def errors_since(self, fault: float) -> list[str]:
        return [error.detail for error in self.errors if error.time > fault]

    def take_writes(self) -> list[Event]:
        """Returns the writes that have been read from the log, and forgets them."""
        writes, self.writes = self.writes, []
        return writes

# SPDX-License-Identifier: Apache-2.0
"""App hosts: each has a daemon, and clients that write new keys without ever retrying."""
import itertools
import threading
import time
from collections.abc import Iterable
from typing import NamedTuple

from hostlab.cluster_lab import HASH_TAGS
from hostlab.lab import HostLab

import resp
from process_lab import poll

# Longer than every wait in the daemon, so that a timeout here means a lost reply.
REPLY_SECONDS = 40.0
KEY_PATTERN = "*:write:*"


class Write(NamedTuple):
    key: str
    sent: float
    answered: float
    error: str | None


class App:
    def __init__(self, lab: HostLab, settings: Iterable[str]) -> None:
        self.host = lab.add_app_host()
        self.name = f"app{len(lab.app_hosts)}"
        with lab.network.inside(self.host):
            self.daemon = lab.start_holdfastd(self.name, settings)
        # On a cluster, each client writes to another shard.
        self._histories: dict[str, list[Write]] = {tag: [] for tag in HASH_TAGS}
        self._numbers = itertools.count()
        self._stopping = threading.Event()
        self._clients: list[threading.Thread] = []

    @property
    def writes(self) -> list[Write]:
        return [write for history in self._histories.values() for write in history]

    def start_writing(self, interval: float = 0.05) -> None:
        self._clients = [threading.Thread(target=self._keep_writing, args=(tag, interval), daemon=True)
                         for tag in HASH_TAGS]
        for client in self._clients:
            client.start()

    def stop_writing(self) -> None:
        self._stopping.set()
        for client in self._clients:
            client.join()

    def write_once(self) -> Write:
        """Writes to the first shard on a new connection."""
        with resp.Connection(self.daemon.socket, REPLY_SECONDS) as connection:
            return self._write(connection, HASH_TAGS[0])

    def has_written_since(self, moment: float) -> bool:
        """Whether each client's latest write was sent after this moment, and succeeded."""
        return all(history and history[-1].sent > moment and not history[-1].error
                   for history in self._histories.values())

    def _write(self, connection: resp.Connection, tag: str) -> Write:
        key, sent, error = f"{tag}{self.name}:write:{next(self._numbers)}", time.monotonic(), None
        try:
            connection.call("SET", key, "x" * 300)
        except resp.ErrorReply as reply:
            error = str(reply)
        write = Write(key, sent, time.monotonic(), error)
        self._histories[tag].append(write)
        return write

    def _keep_writing(self, tag: str, interval: float) -> None:
        while not self._stopping.wait(interval):
            began = time.monotonic()
            try:
                with resp.Connection(self.daemon.socket, REPLY_SECONDS) as connection:
                    while not self._stopping.wait(interval):
                        self._write(connection, tag)
            except OSError as error:
                self._histories[tag].append(Write("", began, time.monotonic(), f"{type(error).__name__}: {error}"))


def wait_for_writes(apps: list[App], after_seconds: float = 0.0, seconds: float = 45.0) -> None:
    """Waits until every client has succeeded with a write that it sent at least `after_seconds` from now."""
    moment = time.monotonic() + after_seconds
    poll("successful writes by every client", lambda: all(app.has_written_since(moment) for app in apps), 0.05,
         after_seconds + seconds)


def errors_since(apps: list[App], moment: float) -> list[str]:
    return [write.error for app in apps for write in app.writes if write.error and write.answered > moment]


def stop_and_find_lost(lab: HostLab, apps: list[App]) -> list[Write]:
    """Stops the clients, and returns the acknowledged writes that the masters lack."""
    for app in apps:
        app.stop_writing()
    stored = lab.stored_keys(KEY_PATTERN)
    return [write for app in apps for write in app.writes if not write.error and write.key not in stored]

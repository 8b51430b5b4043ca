# SPDX-License-Identifier: Apache-2.0
"""The workload's subscribers, which record every message and every sign that they may have missed one."""
import contextlib
import math
import socket
import threading
import time
from dataclasses import dataclass
from typing import NamedTuple

import resp

GAP_CHANNEL = b"__holdfast__:gap"
RECONNECT_SECONDS = 0.1


class Delivery(NamedTuple):
    number: int
    at: float


@dataclass
class Gap:
    """A gap notice, or the time from a closed connection to the next confirmed subscription."""
    began: float
    ended: float = math.inf


class Subscriber:
    def __init__(self, address: str, command: str, channel: str, wants_notices: bool) -> None:
        self.wants_notices = wants_notices
        self.deliveries: list[Delivery] = []
        self.gaps = [Gap(-math.inf)]
        self._address = address
        # On a cluster, the first subscription selects the shard.
        self._commands = [(command, channel), *([("SUBSCRIBE", GAP_CHANNEL)] if wants_notices else [])]
        self._connection: resp.Connection | None = None
        self._stopping = threading.Event()

    def start(self) -> None:
        threading.Thread(target=self._run, daemon=True).start()

    def stop(self) -> None:
        self._stopping.set()
        if connection := self._connection:
            with contextlib.suppress(OSError):
                connection.socket.shutdown(socket.SHUT_RDWR)

    def has_caught_up(self, number: int, sent: float) -> bool:
        """Whether this message or a later one has arrived, or a gap may have included it."""
        return self.gaps[-1].ended >= sent or any(each.number >= number for each in self.deliveries[-1:])

    def _run(self) -> None:
        while True:
            with contextlib.suppress(OSError, resp.ErrorReply), resp.Connection(self._address, None) as connection:
                self._connection = connection
                self._listen(connection)
            if self._stopping.is_set():
                return
            if self.gaps[-1].ended < math.inf:
                self.gaps.append(Gap(time.monotonic()))
            time.sleep(RECONNECT_SECONDS)

    def _listen(self, connection: resp.Connection) -> None:
        connection.send(b"".join(resp.encode(*command) for command in self._commands))
        unconfirmed, closed = len(self._commands), self.gaps[-1]
        while not self._stopping.is_set():
            reply, now = connection.reply(), time.monotonic()
            if isinstance(reply, resp.ErrorReply):
                raise reply
            kind, channel, content = reply
            if kind.endswith(b"subscribe"):
                unconfirmed -= 1
                if unconfirmed == 0:
                    closed.ended = now
            elif channel != GAP_CHANNEL:
                self.deliveries.append(Delivery(int(content), now))
            elif unconfirmed <= 0:
                self.gaps.append(Gap(now, now))

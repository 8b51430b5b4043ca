# SPDX-License-Identifier: Apache-2.0
"""The mixed workload: paced clients that never retry, and that record every request for the oracle."""
import collections
import itertools
import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import resp

from .subscriber import Subscriber

# Longer than every wait in the daemon, so that a timeout here means a lost reply.
REPLY_SECONDS = 40.0
# The error code of a request whose connection failed.
DISCONNECTED = "DISCONNECTED"
# Jobs and sessions that a client keeps, so that it pops and logs out those from before a fault.
BACKLOG = 2
# No lock is released or expires during a run.
# Outlasts the longest case, because a lock that has expired counts as granted twice.
LOCK_MILLISECONDS = 3_600_000
# The default of failover.waitMilliseconds, for which the other requests wait.
LOCK_WAIT_MILLISECONDS = 15_000
# How long a notice may follow a missed message. On a cluster, it comes when the publisher's master has been replaced.
NOTICE_SECONDS = 10.0


@dataclass
class Request:
    action: str
    # What identifies the write: a number, or a session ID.
    item: Any
    sent: float
    answered: float | None = None
    reply: Any = None
    error: str | None = None

    @property
    def is_acknowledged(self) -> bool:
        return self.answered is not None and self.error is None

    @property
    def code(self) -> str | None:
        return self.error and self.error.split()[0]


class Client:
    """One connection with one request at a time. No other client writes to its keys."""

    def __init__(self, socket: str, kind: str, key: str) -> None:
        self.kind, self.key = kind, key
        self.history: list[Request] = []
        self._socket = socket
        self._connection: resp.Connection | None = None
        self._random = random.Random(key)
        self._numbers = itertools.count(1)
        self._backlog: collections.deque[Any] = collections.deque()

    def step(self) -> Request:
        return KINDS[self.kind](self, next(self._numbers))

    def run(self, interval: float, stopping: threading.Event) -> None:
        while not stopping.wait(interval * self._random.uniform(0.5, 1.5)):
            self.step()

    def has_written_since(self, moment: float) -> bool:
        """Whether the latest answered request was sent after this moment, and succeeded."""
        answered = [request for request in self.history[-2:] if request.answered]
        return bool(answered) and answered[-1].sent > moment and answered[-1].is_acknowledged

    def _send(self, action: str, item: Any, *commands: tuple[object, ...]) -> Request:
        request = Request(action, item, time.monotonic())
        self.history.append(request)
        try:
            self._connection = self._connection or resp.Connection(self._socket, REPLY_SECONDS)
            request.reply = self._connection.pipeline(commands)[-1]
            parts = request.reply if isinstance(request.reply, list) else [request.reply]
            request.error = next((str(part) for part in parts if isinstance(part, resp.ErrorReply)), None)
        except OSError as error:
            request.error = f"{DISCONNECTED} {error!r}"
            if self._connection:
                self._connection.close()
            self._connection = None
        request.answered = time.monotonic()
        return request

    def _set(self, number: int) -> Request:
        return self._send("set", number, ("SET", f"{self.key}:{number}", "x" * 300))

    def _counter(self, number: int) -> Request:
        return self._send("increment", number, ("INCR", self.key))

    def _queue(self, number: int) -> Request:
        if len(self._backlog) > BACKLOG:
            self._backlog.popleft()
            return self._send("pop", None, ("LPOP", self.key))
        request = self._send("push", number, ("RPUSH", self.key, number))
        if request.is_acknowledged:
            self._backlog.append(number)
        return request

    def _transaction(self, number: int) -> Request:
        return self._send("transaction", number,
                          ("MULTI",), ("RPUSH", self.key, number), ("EXPIRE", self.key, 86_400), ("EXEC",))

    def _script(self, number: int) -> Request:
        return self._send("script", number, ("EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", 1, self.key,
                                             number))

    def _session(self, number: int) -> Request:
        # Two logins for each logout leave sessions whose loss would show.
        if number % 3 == 0 and len(self._backlog) >= BACKLOG:
            session = self._backlog.popleft()
            return self._send("logout", session, ("SESSION.DESTROY", session))
        request = self._send("login", None, ("SESSION.CREATE", "data", "USER", f"{self.key}:{number}"))
        if request.is_acknowledged:
            request.item = request.reply[0]
            self._backlog.append(request.item)
        return request

    def _lock(self, _: int) -> Request:
        session = f"{self._random.getrandbits(256):064x}"
        return self._send("lock", session,
                          ("SESSION.LOCK", session, "TTL", LOCK_MILLISECONDS, "WAIT", LOCK_WAIT_MILLISECONDS))


class Publisher(Client):
    """Publishes increasing numbers on the channel `key`. Its subscribers listen while it runs."""

    def __init__(self, socket: str, key: str, is_sharded: bool = False) -> None:
        super().__init__(socket, "publish", key)
        self._prefix = "S" if is_sharded else ""
        self.subscribers: list[Subscriber] = []
        for wants_notices in False, True:
            self.add_subscriber(socket, wants_notices)

    def add_subscriber(self, socket: str, wants_notices: bool = False) -> None:
        self.subscribers.append(Subscriber(socket, f"{self._prefix}SUBSCRIBE", self.key, wants_notices))

    def step(self) -> Request:
        number = next(self._numbers)
        return self._send("publish", number, (f"{self._prefix}PUBLISH", self.key, number))

    def run(self, interval: float, stopping: threading.Event) -> None:
        for subscriber in self.subscribers:
            subscriber.start()
        super().run(interval, stopping)
        last = next((request for request in reversed(self.history) if request.is_acknowledged), None)
        deadline = time.monotonic() + NOTICE_SECONDS
        for subscriber in self.subscribers:
            while last and not subscriber.has_caught_up(last.item, last.sent) and time.monotonic() < deadline:
                time.sleep(0.02)
            subscriber.stop()


KINDS: dict[str, Callable[[Client, int], Request]] = {
    "set": Client._set, "counter": Client._counter, "queue": Client._queue, "transaction": Client._transaction,
    "script": Client._script, "session": Client._session, "lock": Client._lock}
# Session IDs decide where these are stored, so each of them uses every shard.
SESSION_KINDS = ("session", "lock")


def clients(socket: str, name: str, hash_tags: tuple[str, ...]) -> list[Client]:
    writers = [Client(socket, kind, f"{tag}{name}:{kind}")
               for kind in KINDS for tag in (("",) if kind in SESSION_KINDS else hash_tags)]
    return [*writers, Publisher(socket, f"{name}:news"),
            Publisher(socket, f"{hash_tags[0]}{name}:shard-news", is_sharded=True)]

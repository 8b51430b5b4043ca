# SPDX-License-Identifier: Apache-2.0
"""The hand-over record: what a stopping daemon tells the next process about a client's connection.

In a fixture, `${COOKIE}` stands for the socket's SO_COOKIE and `${M+n}` for the monotonic clock plus n ms.
"""

import os
import re
import socket
import time

import stored_lab

SO_COOKIE = 57
RECORD_NAME = "holdfast-clients"
CONNECTION_NAME = "holdfast-client"
DATABASE = 2
LOCKED_ID = "d" * 64
CLIENT_INFO = ["name=web:1", "resp=3", "lib-name=fixture", "lib-ver=1.2"]
# The old process has read the first part of this request; the new one reads the rest.
REQUEST_START, REQUEST_END = b"*2\r\n$4\r\nECHO\r\n$6\r\nacr", b"oss\r\n"


def _monotonic_milliseconds():
    return time.monotonic_ns() // 1_000_000


def open_client(daemon):
    """Returns a connection with a name, a database, a lock and half a request."""
    client = stored_lab.Client(daemon.path)
    client("CLIENT", "SETNAME", "web:1")
    client("CLIENT", "SETINFO", "LIB-NAME", "fixture")
    client("CLIENT", "SETINFO", "LIB-VER", "1.2")
    client("SELECT", DATABASE)
    client("SESSION.LOCK", LOCKED_ID, "TTL", 300_000, "SCOPE", "CONNECTION")
    client.send(b"*1\r\n$4\r\nPING\r\n" + REQUEST_START)
    client.reply()
    return client


def record(lab):
    """Returns the record that a stopped daemon left with the service manager, or None."""
    text, now = None, _monotonic_milliseconds()
    for number, name in lab.processes.manager.take():
        if name == RECORD_NAME:
            text = os.pread(number, 1 << 20, 0).decode("latin-1")
        os.close(number)
    if text is None:
        return None
    text = re.sub(r":\d+\r\n", ":${COOKIE}\r\n", text, count=1)
    return re.sub(r"(?m)^:(\d+)\r$", lambda m: f":${{M+{int(m[1]) - now}}}\r" if int(m[1]) > now else m[0], text)


class Inherited:
    """A connection and its record, ready to be passed to a new daemon."""

    def __init__(self, text):
        ours, self._theirs = socket.socketpair()
        self._client = stored_lab.Client.on(ours)
        cookie = memoryview(self._theirs.getsockopt(socket.SOL_SOCKET, SO_COOKIE, 8)).cast("q")[0]
        text = re.sub(r"\$\{M\+(\d+)\}", lambda match: str(_monotonic_milliseconds() + int(match[1])), text)
        self._record = os.memfd_create(RECORD_NAME)
        os.write(self._record, text.replace("${COOKIE}", str(cookie)).encode("latin-1"))
        self.descriptors = [(self._record, RECORD_NAME), (self._theirs.fileno(), CONNECTION_NAME)]

    def verify(self, daemon, database, check):
        """Checks that the daemon continues the connection, and frees its lock when it closes."""
        os.close(self._record)
        self._theirs.close()
        with self._client as client:
            client.send(REQUEST_END)
            check("the request that spans the restart", client.reply(), "across")
            info = client("CLIENT", "INFO").split()
            expected = [*CLIENT_INFO, f"db={database}"]
            check("the inherited connection", [field for field in expected if field in info], expected)
            check("the inherited lock", daemon.ask.attempt("SESSION.LOCK", LOCKED_ID), {"error": "LOCKBUSY"})
        stored_lab.wait_until("the release of the inherited lock", lambda: daemon.ask("SESSION.LOCK", LOCKED_ID))

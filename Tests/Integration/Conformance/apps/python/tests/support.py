# SPDX-License-Identifier: Apache-2.0
"""Shared helpers: the daemon's address, raw commands, and a relay that records, drops or rejects commands."""
import contextlib
import os
import secrets
import socket
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import redis

from holdfast_sessions.address import PROTOCOL
from holdfast_sessions.options import Options

URL = os.environ["APP_URL"]
PASSWORD_URL = os.environ["APP_PASSWORD_URL"]
BACKENDS = (URL, "memory://")
WAIT_SECONDS = 60
FOLDER = tempfile.TemporaryDirectory()
MISSING_SOCKET = os.path.join(FOLDER.name, "missing.sock")


def connect(database=0):
    return redis.Redis(unix_socket_path=URL, db=database, socket_timeout=WAIT_SECONDS, **PROTOCOL)


call = connect().execute_command


def unnamed(*arguments, **options):
    """Returns options for the unnamed namespace, which `call` and `create` use too."""
    return Options(*arguments, **{"namespace": "-", **options})


def unique():
    return secrets.token_hex(16)


def create(data, *options):
    return call("SESSION.CREATE", data, *options)[0].decode()


def is_locked(session_id):
    try:
        token = call("SESSION.LOCK", session_id)[0]
    except redis.ResponseError as error:
        if not str(error).startswith("LOCKBUSY"):
            raise
        return True
    call("SESSION.UNLOCK", session_id, token)
    return False


def fail(error):
    raise error


def in_thread(function):
    """Runs a function outside the current request's context."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function).result()


def use_missing_cache():
    """Fails as the app's own Redis client does when its server is down."""
    redis.Redis(connection_pool=redis.ConnectionPool.from_url("unix://" + MISSING_SOCKET)).get("key")


def wait_until(condition):
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "the condition was not met in time"
        time.sleep(0.01)


def frequent_extensions():
    """Extends locks every 10 ms without shortening their TTL, so that a stalled test cannot lose one."""
    return mock.patch("holdfast_sessions.lock._EXTENSIONS_PER_TTL", 3000, create=True)


def cookies(headers):
    """Maps the names in Set-Cookie headers to their values, which are empty for deleted cookies."""
    pairs = (header.partition(";")[0].partition("=") for header in headers)
    return {name: value.strip('"') for name, _, value in pairs}


class Relay:
    """A socket in front of the daemon. `lose`, `reject` and `unconfirmed` name commands; `lose` applies only once."""

    def __init__(self, test, tls=None):
        self.names, self.lose, self.reject, self._tls = [], None, None, tls
        self.requests, self.unconfirmed, self.token = [], None, None
        self.error = "NOMASTER no verified master"
        if tls:
            self._listener = socket.create_server(("127.0.0.1", 0))
            self.port = self._listener.getsockname()[1]
        else:
            self.path = os.path.join(FOLDER.name, secrets.token_hex(4))
            self._listener = socket.create_server(self.path, family=socket.AF_UNIX)
        test.addCleanup(self._listener.close)
        threading.Thread(target=self._accept, daemon=True).start()

    def take(self):
        names, self.names = self.names, []
        return [name.removeprefix("SESSION.") for name in names if name.startswith("SESSION.")]

    def has_extended(self, session_id):
        return sum(b"SESSION.EXTEND" in request and session_id.encode() in request for request in self.requests) >= 2

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, client):
        with contextlib.suppress(OSError), client, socket.socket(socket.AF_UNIX) as server:
            client = self._tls.wrap_socket(client, server_side=True) if self._tls else client
            server.connect(URL)
            with client, client.makefile("rb") as requests, server.makefile("rb") as replies:
                while request := _read(requests):
                    name = request.split(b"\r\n")[2].decode()
                    self.names.append(name)
                    self.requests.append(request)
                    if name == self.reject:
                        client.sendall(f"-{self.error}\r\n".encode())
                        continue
                    server.sendall(request)
                    reply = _read(replies)
                    if name == "SESSION.LOCK" and reply.startswith(b"*"):
                        # The token is the second to last field of the reply to OPEN.
                        self.token = reply.split(b"\r\n")[-3]
                    if name == self.lose:
                        self.lose = None
                        return
                    client.sendall(b"-UNREPLICATED no replica confirmed\r\n" if name == self.unconfirmed else reply)


def _read(stream):
    """Returns the bytes of one RESP2 value."""
    line = stream.readline()
    if line[:1] == b"$" and int(line[1:]) >= 0:
        return line + stream.read(int(line[1:]) + 2)
    if line[:1] == b"*":
        return line + b"".join(_read(stream) for _ in range(int(line[1:])))
    return line

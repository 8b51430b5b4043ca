# SPDX-License-Identifier: Apache-2.0
"""A browser for the apps: cookies, forms, one-time codes and WebSockets."""
import base64
import contextlib
import hmac
import http.client
import json
import os
import socket
import struct
import sys
import threading
import time
import urllib.parse
from dataclasses import dataclass

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../Conformance"))
from browser import Failure, expect, parse_cookie

__all__ = ["Browser", "Failure", "WebSocket", "expect", "totp"]

TIMEOUT_SECONDS = 60


def totp(key, periods_ahead=0):
    """The RFC 6238 code for a key in bytes."""
    digest = hmac.digest(key, struct.pack(">Q", int(time.time()) // 30 + periods_ahead), "sha1")
    number, = struct.unpack_from(">I", digest, digest[-1] & 15)
    return f"{(number & 0x7FFFFFFF) % 1_000_000:06}"


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self):
        return self.body.decode(errors="replace")


class Browser:
    """Keeps cookies and does not follow redirects. Assign `port` to move it to another host."""

    def __init__(self, port, cookies=()):
        self.port, self.cookies = port, dict(cookies)

    def headers(self):
        cookies = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        return {"User-Agent": "apps", **({"Cookie": cookies} if cookies else {})}

    def request(self, method, path, form=None, body=None, headers=()):
        headers = {**self.headers(), **dict(headers)}
        if form is not None:
            body, headers["Content-Type"] = urllib.parse.urlencode(form), "application/x-www-form-urlencoded"
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, TIMEOUT_SECONDS)) as connection:
            try:
                connection.request(method, path, body, headers)
                reply = connection.getresponse()
                response = Response(reply.status, reply.headers, reply.read())
            except (OSError, http.client.HTTPException) as error:
                raise Failure(f"no response to {method} {path}: {error!r}") from error
        self.cookies.update(map(parse_cookie, response.headers.get_all("Set-Cookie", [])))
        self.cookies = {name: value for name, value in self.cookies.items() if value is not None}
        return response

    def json(self, method, path, **options):
        """Returns the JSON body of a request that must succeed."""
        response = self.request(method, path, **options)
        if response.status != 200:
            raise Failure(f"status {response.status} for {method} {path}: {response.body[:300]!r}")
        return json.loads(response.body)


class WebSocket:
    """Opens a WebSocket with a browser's cookies, and records its text messages and when the server ends it.

    With `socket_io`, it joins the default namespace and answers pings. Leaving the namespace counts as the end.
    """

    def __init__(self, browser, path, socket_io=False):
        self.socket_io, self.messages, self.closed_at = socket_io, [], None
        self.socket = socket.create_connection(("127.0.0.1", browser.port), TIMEOUT_SECONDS)
        self.file = self.socket.makefile("rb")
        host = f"127.0.0.1:{browser.port}"
        headers = {**browser.headers(), "Host": host, "Origin": f"http://{host}", "Upgrade": "websocket",
                   "Connection": "Upgrade", "Sec-WebSocket-Version": "13",
                   "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode()}
        lines = [f"GET {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        self.socket.sendall("\r\n".join(lines).encode())
        status = self.file.readline()
        if b" 101 " not in status:
            self.close()
            raise Failure(f"the WebSocket was refused: {status!r}")
        http.client.parse_headers(self.file)
        self.socket.settimeout(None)
        threading.Thread(target=self._read, daemon=True).start()

    def _send(self, opcode, payload):
        # A mask of zeros leaves the payload unchanged.
        self.socket.sendall(bytes([0x80 | opcode, 0x80 | len(payload), 0, 0, 0, 0]) + payload)

    def _read(self):
        with contextlib.suppress(OSError, ValueError):
            while self._read_frame():
                pass
        self.closed_at = time.monotonic()

    def _read_frame(self):
        first, length = self.file.read(2)
        if length >= 126:
            length = int.from_bytes(self.file.read(2 if length == 126 else 8), "big")
        opcode, payload = first & 15, self.file.read(length)
        if opcode == 9:
            self._send(10, payload)
        elif self.socket_io and payload.startswith((b"41", b"44")):
            return False
        elif self.socket_io and payload[:1] in (b"0", b"2"):
            self._send(1, b"40" if payload[:1] == b"0" else b"3")
        elif opcode == 1 and (not self.socket_io or payload.startswith(b"42")):
            self.messages.append(payload.decode())
        return opcode != 8

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.file.close()
        self.socket.close()

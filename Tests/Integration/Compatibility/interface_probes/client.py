# SPDX-License-Identifier: Apache-2.0
"""A RESP2 and RESP3 client that keeps the wire type of every value."""
import socket
from typing import NamedTuple

import resp

SCALARS = {b"+": "simple", b"-": "error", b":": "integer", b",": "double", b"#": "boolean", b"(": "big-number"}
BLOBS = {b"$": "bulk", b"=": "verbatim", b"!": "error"}
LISTS = {b"*": "array", b"~": "set", b">": "push"}


class Value(NamedTuple):
    kind: str
    content: object  # Text, a list of values, a dict of values, or None.


class Client:
    def __init__(self, path, protocol, timeout):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout)
        self.stream = self.socket.makefile("rb")
        try:
            self.socket.connect(path)
            if protocol == 3:
                self.call("HELLO", 3)
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stream.close()
        self.socket.close()

    def call(self, *arguments):
        self.socket.sendall(resp.encode(*arguments))
        return self.read()

    def read(self):
        line = self.stream.readline()
        marker, text = line[:1], line[1:-2].decode(errors="replace")
        if marker in SCALARS:
            return Value(SCALARS[marker], text)
        if marker == b"_" or text == "-1":
            return Value("null", None)
        if marker in BLOBS:
            return Value(BLOBS[marker], self.stream.read(int(text) + 2)[:-2].decode(errors="replace"))
        if marker in LISTS:
            return Value(LISTS[marker], [self.read() for _ in range(int(text))])
        if marker == b"%":
            return Value("map", {self.read().content: self.read() for _ in range(int(text))})
        raise ConnectionError(f"expected a reply, got {line[:80]!r}")

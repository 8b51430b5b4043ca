# SPDX-License-Identifier: Apache-2.0
"""A FastCGI client for requests without a body."""
import socket
import struct

BEGIN_REQUEST, PARAMS, STDIN, STDOUT = 1, 4, 5, 6
RESPONDER = 1
# Version, type, request ID, content length and padding length.
HEADER = struct.Struct("!BBHHBx")
# Marks a length of four bytes.
LONG = 0x8000_0000


def _record(kind: int, content: bytes = b"") -> bytes:
    return HEADER.pack(1, kind, 1, len(content), 0) + content


def request(path: str, parameters: dict[str, str], timeout: float) -> str:
    """Returns the response's headers and body. The parameters must be ASCII."""
    pairs = b"".join(struct.pack("!II", LONG + len(name), LONG + len(value)) + f"{name}{value}".encode("ascii")
                     for name, value in parameters.items())
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(path)
        connection.sendall(_record(BEGIN_REQUEST, struct.pack("!H6x", RESPONDER)) + _record(PARAMS, pairs)
                           + _record(PARAMS) + _record(STDIN))
        received = b"".join(iter(lambda: connection.recv(65_536), b""))
    output = b""
    while received:
        _, kind, _, length, padding = HEADER.unpack_from(received)
        if kind == STDOUT:
            output += received[HEADER.size:HEADER.size + length]
        received = received[HEADER.size + length + padding:]
    return output.decode()

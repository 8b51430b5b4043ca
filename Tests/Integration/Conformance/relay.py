# SPDX-License-Identifier: Apache-2.0
"""A Unix socket in front of the daemon that records a driver's commands and can simulate an unresponsive daemon."""
import contextlib
import re
import socket
import threading


class Relay:
    def __init__(self, path, target, answers=True):
        self.path, self.target, self.answers = path, target, answers
        self.commands = []
        self.refusal = lambda command: None  # Returns the error that replaces a SESSION command's reply.
        self.token = None  # Of the last lock that was granted.
        self.selectors = set()  # Of all SESSION commands so far. None stands for a command without SESSION.IN.
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        self.listener.listen(128)
        threading.Thread(target=self._accept, daemon=True).start()

    def take(self):
        """Returns the SESSION commands since the last call, each as a list of arguments without SESSION.IN."""
        commands, self.commands = self.commands, []
        return commands

    def _record(self, arguments):
        name = arguments[0].upper()
        if name.startswith(b"SESSION."):
            is_named = name == b"SESSION.IN"
            self.selectors.add(arguments[1].decode() if is_named else None)
            command = arguments[2:] if is_named else arguments
            self.commands.append(command)
            return self.refusal(command)
        return None

    def _accept(self):
        while True:
            client, _ = self.listener.accept()
            threading.Thread(target=self._requests, args=(client,), daemon=True).start()

    def _requests(self, client):
        with client, client.makefile("rb") as reader, socket.socket(socket.AF_UNIX) as server:
            server.connect(self.target)
            threading.Thread(target=self._replies, args=(server, client), daemon=True).start()
            with contextlib.suppress(OSError):
                while raw := reader.readline():
                    arguments = []
                    for _ in range(int(raw[1:])):
                        header = reader.readline()
                        body = reader.read(int(header[1:]) + 2)
                        arguments.append(body[:-2])
                        raw += header + body
                    if error := self._record(arguments):
                        client.sendall(f"-{error}\r\n".encode())
                    elif self.answers:
                        server.sendall(raw)
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)

    def _replies(self, server, client):
        with contextlib.suppress(OSError):
            while data := server.recv(65536):
                if token := re.search(rb"[0-9a-f]{32,64}:\d+", data):
                    self.token = token[0]
                client.sendall(data)

# SPDX-License-Identifier: Apache-2.0
"""A Unix socket in front of the daemon that records a driver's commands and can simulate an unresponsive daemon."""
import contextlib
import socket
import threading


class Relay:
    def __init__(self, path, target, answers=True):
        self.path, self.target, self.answers = path, target, answers
        self.commands = []
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        self.listener.listen(128)
        threading.Thread(target=self._accept, daemon=True).start()

    def take(self):
        """Returns the SESSION commands since the last call, each as a list of arguments."""
        commands, self.commands = self.commands, []
        return [command for command in commands if command[0].upper().startswith(b"SESSION.")]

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
                    self.commands.append(arguments)
                    if self.answers:
                        server.sendall(raw)
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def _replies(server, client):
        with contextlib.suppress(OSError):
            while data := server.recv(65536):
                client.sendall(data)

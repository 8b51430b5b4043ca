# SPDX-License-Identifier: Apache-2.0
"""A connection pool that never reuses a connection with an unread reply, which could be another visitor's session.

A gevent timeout or a signal handler can interrupt a command. redis-py 4.4.0 to 4.5.4 keep the connection if that
happens during the read, and other versions if it happens just before.
"""
from __future__ import annotations

import functools
from typing import Any

import redis


class Pool(redis.ConnectionPool):
    def __init__(self, connection_class: type, **arguments: Any) -> None:
        super().__init__(connection_class=_tracking(connection_class), **arguments)

    def release(self, connection: Any) -> None:
        if connection.awaits_reply:
            connection.disconnect()
            connection.awaits_reply = False
        super().release(connection)


@functools.cache
def _tracking(base: Any) -> Any:
    class Connection(base):  # type: ignore[misc]
        awaits_reply = False

        def send_packed_command(self, *arguments: Any, **options: Any) -> None:
            try:
                super().send_packed_command(*arguments, **options)
            finally:
                # Not earlier, because sending can include a handshake with its own replies.
                self.awaits_reply = True

        def read_response(self, *arguments: Any, **options: Any) -> Any:
            self.awaits_reply = True
            try:
                reply = super().read_response(*arguments, **options)
            except redis.ResponseError:
                self.awaits_reply = False
                raise
            self.awaits_reply = False
            return reply
    return Connection

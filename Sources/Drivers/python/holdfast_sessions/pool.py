# SPDX-License-Identifier: Apache-2.0
"""The blocking client's connections."""
from __future__ import annotations

import collections
import os
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from .address import Address

_IDLE_CONNECTIONS_MAX = 1024


class PooledRedis(redis.Redis):
    """Never reuses a connection with an unread reply, which could be another visitor's session.

    A gevent timeout or a signal handler can interrupt a command, after which redis-py's pool may keep the connection.
    That pool also costs more time than the rest of a command.
    """

    def __init__(self, address: Address, database: int) -> None:
        super().__init__(connection_pool=redis.ConnectionPool(
            connection_class=address.connection_class(redis), db=database, retry=Retry(NoBackoff(), 0),
            **address.arguments))
        self._process = os.getpid()
        self._idle: collections.deque[Any] = collections.deque(maxlen=_IDLE_CONNECTIONS_MAX)

    def execute_command(self, *arguments: Any, **options: Any) -> Any:
        connection, is_reusable = self._take(), False
        try:
            connection.send_command(*arguments)
            try:
                reply = self.parse_response(connection, arguments[0], **options)
            except redis.ResponseError:
                is_reusable = True
                raise
            is_reusable = True
            return reply
        except redis.ConnectionError:
            # After a restart of the daemon, the idle connections are closed too.
            self._idle.clear()
            raise
        finally:
            if is_reusable:
                self._idle.append(connection)
            else:
                connection.disconnect()

    def _take(self) -> Any:
        if self._process != os.getpid():
            self._idle.clear()
            self._process = os.getpid()
        try:
            return self._idle.pop()
        except IndexError:
            return self.connection_pool.connection_class(**self.connection_pool.connection_kwargs)

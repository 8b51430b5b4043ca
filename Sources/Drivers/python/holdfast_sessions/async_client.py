# SPDX-License-Identifier: Apache-2.0
"""The asyncio client, for Starlette."""
from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, cast

import redis
import redis.asyncio

from . import namespaces
from .address import Address
from .client import log_failure
from .errors import raise_as_own
from .lock import SessionLock
from .memory import shared_memory
from .operation import Command, Operation, T
from .options import Options

_IDLE_CONNECTIONS_MAX = 64


class AsyncClient:
    """Runs operations on any event loop.

    It has its own pool, because some versions of redis-py's pool reuse the connection of a canceled command, which
    would deliver one visitor's session to another.
    """

    def __init__(self, options: Options) -> None:
        self.address = Address.parse(options)
        # Idle connections by process id, event loop and database.
        self._idle: dict[tuple[int, asyncio.AbstractEventLoop, int], list[Any]] = {}

    async def run(self, operation: Operation[T]) -> T:
        """Runs an operation to its end and returns its result."""
        failed = None
        try:
            command = next(operation)
            while True:
                try:
                    reply = await self._execute(command)
                except redis.RedisError as error:
                    failed = command
                    command = operation.throw(error)
                else:
                    command = operation.send(reply)
        except StopIteration as end:
            return cast(T, end.value)
        except redis.RedisError as error:
            log_failure(self.address, failed, error)
            raise_as_own(error)

    def keep_alive(self, lock: SessionLock) -> Callable[[], object]:
        """Extends the lock from a task until the returned function is called."""
        async def repeat() -> None:
            for _ in range(lock.extensions_max):
                await asyncio.sleep(lock.extension_seconds)
                await self.run(lock.extend())
        return asyncio.create_task(repeat()).cancel

    async def close(self) -> None:
        """Closes the running event loop's idle connections."""
        owner = (os.getpid(), asyncio.get_running_loop())
        for key in [key for key in list(self._idle) if key[:2] == owner]:
            for connection in self._idle.pop(key):
                await _disconnect(connection)

    async def _execute(self, command: Command) -> Any:
        if command.awaited is not None:
            return await command.awaited
        arguments = namespaces.select(self.address.selector, command.arguments)
        if self.address.scheme == "memory":
            if "WAIT" in command.arguments[2:]:
                # In a shared pool, waiting requests could occupy every thread and so block the holder's save.
                pool = ThreadPoolExecutor(1)
                reply = pool.submit(shared_memory.execute_command, *arguments)
                pool.shutdown(wait=False)
                return await asyncio.wrap_future(reply)
            return shared_memory.execute_command(*arguments)
        return await self._send(command._replace(arguments=arguments))

    async def _send(self, command: Command) -> Any:
        idle = self._pool(command.database)
        try:
            return await self._exchange(idle.pop() if idle else self._connect(command.database), command, idle)
        except redis.AuthenticationError:
            raise
        except redis.ConnectionError:
            # After a restart of the daemon, the other idle connections are closed too.
            return await self._exchange(self._connect(command.database), command, idle)

    async def _exchange(self, connection: Any, command: Command, idle: list[Any]) -> Any:
        is_reusable = False
        try:
            await connection.send_command(*command.arguments)
            try:
                reply = await connection.read_response()
            except redis.ResponseError:
                is_reusable = True
                raise
            is_reusable = True
            return reply
        except asyncio.TimeoutError as error:
            raise redis.TimeoutError("Timeout waiting for Holdfast") from error
        except OSError as error:
            raise redis.ConnectionError(str(error)) from error
        finally:
            if is_reusable and len(idle) < _IDLE_CONNECTIONS_MAX:
                idle.append(connection)
            else:
                await _disconnect(connection)

    def _pool(self, database: int) -> list[Any]:
        key = (os.getpid(), asyncio.get_running_loop(), database)
        if key not in self._idle:
            # Test clients start an event loop for each request.
            for other in list(self._idle):
                if other[1].is_closed():
                    self._idle.pop(other, None)
        return self._idle.setdefault(key, [])

    def _connect(self, database: int) -> Any:
        return self.address.connection_class(redis.asyncio)(db=database, **self.address.arguments)


async def _disconnect(connection: Any) -> None:
    with contextlib.suppress(redis.RedisError, OSError):
        await connection.disconnect()

# SPDX-License-Identifier: Apache-2.0
"""The blocking client, for Django and Flask."""
from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any, cast

import redis

from . import namespaces
from .address import Address
from .errors import is_password_error, logger, raise_as_own
from .lock import SessionLock
from .lock_keeper import LockKeeper
from .memory import shared_memory
from .operation import Command, Operation, T, text
from .options import Options
from .pool import PooledRedis
from .subscription import Subscription


class Client:
    """Runs operations. It connects on first use, reconnects after a fork, and is thread-safe."""

    def __init__(self, options: Options) -> None:
        self.address = Address.parse(options)
        self.redis = self._connect(0)
        self._databases: dict[int, Any] = {}
        self._keeper = LockKeeper(self.run)
        self.subscription = Subscription(self.address, self.run)

    def call(self, *arguments: Any) -> Any:
        """Sends one command, and retries it once if the connection is lost."""
        try:
            return self._execute(arguments, self.redis)
        except redis.RedisError as error:
            raise_as_own(error)

    def run(self, operation: Operation[T]) -> T:
        """Runs an operation to its end and returns its result."""
        failed = None
        try:
            command = next(operation)
            while True:
                if command.awaited is not None:
                    raise TypeError("In Django and Flask, the fallback hook must not be asynchronous.")
                target = self._database(command.database) if command.database else self.redis
                try:
                    reply = self._execute(command.arguments, target)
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
        """Extends the lock until the returned function is called."""
        if self._keeper.process != os.getpid():
            self._keeper = LockKeeper(self.run)
        return self._keeper.keep_alive(lock)

    def _execute(self, arguments: tuple[Any, ...], backend: Any) -> Any:
        self.subscription.resume_after_fork()
        arguments = namespaces.select(self.address.selector, arguments)
        try:
            return backend.execute_command(*arguments)
        except redis.AuthenticationError:
            raise
        except redis.ConnectionError:
            return backend.execute_command(*arguments)

    def _database(self, number: int) -> Any:
        if number not in self._databases:
            self._databases[number] = self._connect(number)
        return self._databases[number]

    def _connect(self, database: int) -> Any:
        return shared_memory if self.address.scheme == "memory" else PooledRedis(self.address, database)


def log_failure(address: Address, command: Command | None, error: redis.RedisError) -> None:
    """Logs the cause of a failed operation, with its last failed command. Arguments contain ids, and are left out."""
    advice = ""
    if is_password_error(error):
        advice = " (check the password setting)"
    elif isinstance(error, redis.ConnectionError):
        advice = " (check the address and that holdfastd is running)"
    name = text(command.arguments[0]) if command and command.arguments else "a session operation"
    logger.error("Holdfast at %s: %s failed with %s: %s%s",
                 address.description, name, type(error).__name__, error, advice)

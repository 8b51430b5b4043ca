# SPDX-License-Identifier: Apache-2.0
"""The blocking client, for Django and Flask."""
from __future__ import annotations

import contextlib
import threading
import weakref
from collections.abc import Callable
from typing import Any, cast

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from . import namespaces
from .address import Address
from .errors import is_password_error, logger, raise_as_own
from .lock import SessionLock
from .memory import shared_memory
from .operation import Command, Operation, T, text
from .options import Options
from .pool import Pool
from .subscription import Subscription

# A thread uses one connection at a time. redis-py 8 would otherwise fail the 101st thread.
_CONNECTIONS_MAX = 10_000


class Client:
    """Runs operations. It connects on first use and is thread-safe; redis-py's pool reconnects after a fork."""

    def __init__(self, options: Options) -> None:
        self.address = Address.parse(options)
        self.redis = self._connect(0)
        self._databases: dict[int, Any] = {}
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
        """Extends the lock from a thread until the returned function is called."""
        stopped, interval, count = threading.Event(), lock.extension_seconds, lock.extensions_max
        # The lock of a session that was dropped without a release must expire.
        extend = weakref.WeakMethod(lock.extend)

        def repeat() -> None:
            for _ in range(count):
                if stopped.wait(interval) or (method := extend()) is None:
                    return
                self.run(method())
                del method
        # If the process cannot start a thread, the lock lasts for its TTL.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=repeat, name="holdfast-lock", daemon=True).start()
        return stopped.set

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
        if self.address.scheme == "memory":
            return shared_memory
        pool = Pool(
            connection_class=self.address.connection_class(redis), max_connections=_CONNECTIONS_MAX, db=database,
            retry=Retry(NoBackoff(), 0), **self.address.arguments)
        return redis.Redis(connection_pool=pool)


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

# SPDX-License-Identifier: Apache-2.0
"""Adopts sessions from the framework's previous Redis store."""
from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import redis

from .data import Data, DataFormat
from .errors import is_unstorable, logger
from .operation import Operation, send


@dataclass(frozen=True)
class PreviousStore:
    database: int
    # Returns the Redis key for a cookie's value, or None if that store cannot have issued the cookie.
    key: Callable[[str], str | None]
    decode: Callable[[bytes], Any]

    def adopt(
        self, session_id: str, data_format: DataFormat, options: Callable[[Data], list[Any]]
    ) -> Operation[bool]:
        """Imports a session under its existing id. Returns whether the id is worth reading again."""
        key = self.key(session_id)
        if key is None:
            return False
        value = yield from send("GET", key, database=self.database, ignore=("WRONGTYPE",))
        if value is None:
            return True
        if (converted := data_format.convert(lambda: self.decode(value))) is None:
            return False
        data, encoded = converted
        owner = ["USER", user] if (user := data_format.user(data)) else []
        try:
            yield from send("SESSION.IMPORT", key, "ID", session_id, "DATA", encoded, *owner, "IFNOTREVOKED",
                            *options(data), database=self.database, ignore=("NOKEY", "IDTAKEN"))
        except redis.ResponseError as error:
            if not is_unstorable(error):
                raise
            logger.error("Cannot adopt a session of the previous store; leaving its key unchanged: %s", error)
            return False
        return True

    def discard(self, session_id: str) -> Operation[None]:
        """Deletes a session that has not been adopted, so that its cookie cannot be used after a logout."""
        if (key := self.key(session_id)) is not None:
            yield from send("DEL", key, database=self.database)

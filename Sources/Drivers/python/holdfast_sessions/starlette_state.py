# SPDX-License-Identifier: Apache-2.0
"""`request.session`, and the state that the driver keeps for each request."""
from __future__ import annotations

import asyncio
from collections.abc import Iterator, MutableMapping
from dataclasses import dataclass
from typing import Any, NoReturn

from .data import Data
from .lifecycle import Lifecycle


class Session(dict[str, Any]):
    """`request.session`. In templates, it has only the attributes of Starlette's own."""

    def __init__(self, data: Data | None = None, state: RequestState | None = None) -> None:
        super().__init__(data or {})
        self.__state = state

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy or a pickle has only the data, so clearing it logs nobody out."""
        return Session, (dict(self),)

    def __getattr__(self, name: str) -> bool:
        """Provides Starlette's flags, unless they would hide a key in a template."""
        if name not in ("accessed", "modified") or name in self:
            raise AttributeError(f"'Session' object has no attribute {name!r}")
        if name == "accessed" or (state := self.__state) is None:
            return True
        return state.is_marked or (bool(self or state.lifecycle.id) and not state.lifecycle.is_unchanged(self))

    def mark_accessed(self) -> None:
        """Does nothing, because every response with a loaded session varies by cookie."""

    def mark_modified(self) -> None:
        """Renews the cookie even if the data is unchanged."""
        if self.__state:
            self.__state.is_marked = True

    def clear(self) -> None:
        super().clear()
        if self.__state:
            self.__state.lifecycle.clear()


class UnloadedSession(MutableMapping[str, Any]):
    def _fail(self) -> NoReturn:
        raise RuntimeError("The session is not loaded. Call `await holdfast.load(request)` first, or enable autoload.")

    def __getitem__(self, key: str) -> Any:
        self._fail()

    def __setitem__(self, key: str, value: Any) -> None:
        self._fail()

    def __delitem__(self, key: str) -> None:
        self._fail()

    def __iter__(self) -> Iterator[str]:
        self._fail()

    def __len__(self) -> int:
        self._fail()


@dataclass
class RequestState:
    lifecycle: Lifecycle
    loading: asyncio.Lock
    # False on a WebSocket and once the response has started.
    can_set_cookie: bool
    data: Session | None = None
    is_marked: bool = False

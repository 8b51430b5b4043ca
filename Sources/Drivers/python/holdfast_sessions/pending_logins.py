# SPDX-License-Identifier: Apache-2.0
"""Makes the id of a login that is not saved yet usable within this process.

The app sees a login's final id immediately. With a session limit, the daemon has the session under another id until the
save. Without one, the two ids are the same.
"""
from __future__ import annotations

import weakref
from typing import Protocol


class _Login(Protocol):
    id: str | None
    next_id: str | None


_logins: weakref.WeakValueDictionary[str | None, _Login] = weakref.WeakValueDictionary()


def add(login: _Login) -> None:
    _logins[login.next_id] = login


def stored_id(session_id: str) -> str:
    """Returns the id under which the daemon has the session now."""
    login = _logins.get(session_id)
    return (login.id or session_id) if login and login.next_id == session_id else session_id

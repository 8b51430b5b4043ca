# SPDX-License-Identifier: Apache-2.0
"""The backend for `memory://`: the session commands that this package sends, executed within the process."""
from __future__ import annotations

import contextlib
import json
import queue
import secrets
import threading
import time
import weakref
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from redis import ResponseError

from .data import DataFormat

_TOMBSTONE_MILLISECONDS = 60_000
_MARKER_MILLISECONDS = 30 * 86_400_000
_EVENTS_MAX = 10_000
_SESSIONS_PER_USER_MAX = 1000
_FAILED_USERS_MAX = 50_000
_DATA_BYTES_MAX = 4 << 20
# How many values follow an option, if not one.
_ARITY = {b"LOGIN": 0, b"REASON": 0, b"NOTOUCH": 0, b"FULL": 0, b"ANYIP": 0, b"IFNOTREVOKED": 0, b"BIND": 2,
          b"LIMIT": 2, b"NOWAIT": 0, b"OPEN": 0, b"UNLOCK": 0, b"CHECK": 0, b"DRYRUN": 0}
_TURN_MILLISECONDS = 1000
_TURN_WAIT_MILLISECONDS = 5000

_JSON = DataFormat(lambda data: json.dumps(data).encode(), json.loads, lambda _: 0, False)

_Options = dict[str, Any]


def _now() -> int:
    return int(time.time() * 1000)


@dataclass
class _Session:
    data: bytes
    version: int = 1
    user: bytes | None = None
    created: int = field(default_factory=_now)
    seen: int = field(default_factory=_now)
    idle: int = 7_200_000
    deadline: int = field(default_factory=lambda: _now() + 86_400_000)
    ip: bytes | None = None
    meta: bytes | None = None
    binding: Sequence[bytes] | None = None
    handle: bytes = field(default_factory=lambda: secrets.token_hex(12).encode())
    lock_token: bytes | None = None
    lock_deadline: int = 0
    turn_token: bytes | None = None
    turn_deadline: int = 0

    @property
    def ttl(self) -> int:
        return min(self.seen + self.idle, self.deadline) - _now()

    def touch(self, options: _Options) -> None:
        self.seen = _now()
        self.user = options.get("USER", self.user)
        self.ip = options.get("IP", self.ip)
        self.meta = options.get("META", self.meta)
        self.binding = options.get("BIND", self.binding)
        if "IDLE" in options:
            self.idle = int(options["IDLE"]) * 1000
        if "ABSOLUTE" in options:
            self.deadline = self.seen + int(options["ABSOLUTE"]) * 1000

    def check_binding(self, options: _Options) -> list[int]:
        """Returns the extra reply field for a mismatch that is only reported."""
        if self.binding is None or "ANYIP" in options or self.binding[0] == options.get("IP"):
            return []
        if self.binding[1] == b"ENFORCE":
            raise ResponseError("BINDMISMATCH the session is bound to another address")
        return [1]


class MemoryBackend:
    """Has redis-py's `execute_command`, and replies as the daemon does over RESP2."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._sessions: dict[bytes, _Session] = {}
        # When each id was replaced.
        self._regenerated: dict[bytes, int] = {}
        # When the record of each logout everywhere and of each adopted id expires.
        self._markers: dict[tuple[str, bytes], int] = {}
        self._subscribers: weakref.WeakSet[queue.Queue[bytes]] = weakref.WeakSet()
        self._failures: Counter[bytes] = Counter()
        self._day = self._next_sweep = 0
        self._namespaces: dict[str, MemoryBackend] = {}

    def namespace(self, name: str | None) -> MemoryBackend:
        if not name:
            return self
        with self._changed:
            if name not in self._namespaces:
                self._namespaces[name] = MemoryBackend()
            return self._namespaces[name]

    def execute_command(self, name: str, *arguments: Any) -> Any:
        if name == "SESSION.IN":
            return self.namespace(arguments[0]).execute_command(*arguments[1:])
        if name in ("GET", "DEL"):
            # There is no previous store to migrate from.
            return None
        method = getattr(self, "_on_" + name.lower().replace(".", "_"), None)
        if method is None:
            raise ResponseError(f"the in-memory backend does not support {name}")
        with self._changed:
            self._sweep()
            try:
                return method(*(value if isinstance(value, bytes) else str(value).encode() for value in arguments))
            finally:
                self._changed.notify_all()

    def clear(self) -> None:
        with self._changed:
            for backend in self._namespaces.values():
                backend.clear()
            self._sessions.clear()
            self._regenerated.clear()
            self._markers.clear()
            self._failures.clear()
            self._publish({"type": "all"})
            self._changed.notify_all()

    def subscribe(self) -> queue.Queue[bytes]:
        """Returns a queue that receives revocation events for as long as it exists."""
        messages: queue.Queue[bytes] = queue.Queue()
        with self._changed:
            self._subscribers.add(messages)
        return messages

    def _publish(self, event: dict[str, str | None]) -> None:
        for messages in self._subscribers:
            if messages.qsize() >= _EVENTS_MAX:
                with contextlib.suppress(queue.Empty):
                    while True:
                        messages.get_nowait()
                # The subscriber reports an empty message as a gap.
                messages.put(b"")
            messages.put(json.dumps(event).encode())

    def _on_session_create(self, data: bytes, *arguments: bytes) -> list[Any]:
        options, session = _parse(arguments), _Session(_checked(data))
        if "IFNOTREVOKED" in options:
            if ("logout", options.get("USER")) in self._markers:
                raise ResponseError("NOSESSION logout: the user was logged out everywhere")
            if ("adopted", options["ID"]) in self._markers or self._find(options["ID"]):
                raise ResponseError("IDTAKEN the id is or was in use")
            self._markers["adopted", options["ID"]] = _now() + _MARKER_MILLISECONDS
        evicted = self._make_room(session, options)
        session.touch(options)
        session_id = options.get("ID") or secrets.token_hex(32).encode()
        self._sessions[session_id] = session
        return [session_id, 1, evicted, session.handle]

    def _on_session_get(self, session_id: bytes, *arguments: bytes) -> list[Any] | None:
        options = _parse(arguments)
        if "REASON" not in options and not self._find(session_id):
            return None
        if "TURN" in options:
            self._require(session_id).check_binding(options)
            self._wait(session_id, "turn_deadline", _TURN_WAIT_MILLISECONDS)
        session = self._require(session_id)
        mismatch = session.check_binding(options)
        if "NOTOUCH" not in options:
            session.touch(options)
        reply = [session.data, session.version, session.user, session.ttl, None]
        if "FULL" in options:
            reply += [session.created, session.seen, session.deadline, None, session.ip, session.meta, session.handle]
        if "TURN" in options:
            session.turn_token = b"turn:" + secrets.token_hex(8).encode()
            session.turn_deadline = _now() + _TURN_MILLISECONDS
            return [*reply, len(mismatch), session.turn_token, 0]
        return reply + mismatch

    def _on_session_set(self, session_id: bytes, data: bytes, *arguments: bytes) -> int:
        options = _parse(arguments)
        is_change = "CHECK" in options and data != options["MERGE"]
        if is_change and session_id in self._regenerated:
            raise ResponseError("LOCKBUSY another request has given the session a new ID; nothing was written")
        session = self._require(session_id)
        is_holder = session.lock_token == options.get("TOKEN", b"")
        if is_change and not is_holder and "WAIT" in options:
            self._await_release(session_id, int(options["WAIT"]))
        if int(options.get("VERSION", session.version)) != session.version:
            is_checked = is_change and not is_holder
            data = _merge(session, options.get("MERGE"), data, json.loads(options["LASTWINS"]) if is_checked else None)
        if "DRYRUN" in options:
            return session.version
        if data != session.data:
            session.data, session.version = _checked(data), session.version + 1
        session.touch({})
        if "UNLOCK" in options:
            self._on_session_unlock(session_id, options["TOKEN"])
        return session.version

    def _on_session_touch(self, session_id: bytes, *arguments: bytes) -> int | None:
        options = _parse(arguments)
        if not (session := self._find(session_id)):
            return None
        session.check_binding(options)
        session.touch(options)
        return session.ttl

    def _on_session_regenerate(self, session_id: bytes, *arguments: bytes) -> list[Any]:
        options, session = _parse(arguments), self._require(session_id)
        session.check_binding(options)
        if int(options.get("VERSION", session.version)) != session.version:
            raise _conflict(session)
        data = _checked(options.get("DATA", session.data))
        evicted = self._make_room(session, options)
        if "DATA" in options:
            session.data, session.version = data, session.version + 1
        session.touch(options)
        new_id = options.get("ID") or secrets.token_hex(32).encode()
        self._sessions[new_id] = self._sessions.pop(session_id)
        self._regenerated[session_id] = _now()
        self._publish({"type": "session", "handle": session.handle.decode(), "reason": "regenerated"})
        return [new_id, 1, b"confirmed", session.handle, evicted]

    def _on_session_destroy(self, session_id: bytes) -> list[Any]:
        return self._revoke([session_id] if self._find(session_id) else [], "destroyed")

    def _on_session_kill(self, user: bytes, handle: bytes) -> list[Any]:
        return self._revoke([key for key, session in self._of_user(user) if session.handle == handle], "killed")

    def _on_session_logoutall(self, user: bytes, *arguments: bytes) -> list[Any]:
        kept = _parse(arguments).get("EXCEPT")
        self._markers["logout", user] = _now() + _MARKER_MILLISECONDS
        spared = next((session.handle.decode() for key, session in self._of_user(user) if key == kept), None)
        self._publish({"type": "user", "user": user.decode(errors="replace"), "except": spared})
        return self._revoke([key for key, _ in self._of_user(user) if key != kept], "logout")

    def _on_session_list(self, user: bytes, *_: bytes) -> list[Any]:
        sessions = [session for _key, session in self._of_user(user)]
        return [b"0", [[each.handle, each.created, each.seen, each.ttl, each.ip, each.meta] for each in sessions]]

    def _on_session_login(self, user: bytes, outcome: bytes, *_: bytes) -> list[Any]:
        if (today := _now() // 86_400_000) != self._day:
            self._day, self._failures = today, Counter()
        if outcome == b"FAIL" and (user in self._failures or len(self._failures) < _FAILED_USERS_MAX):
            self._failures[user] += 1
        return [b"fail", self._failures[user]]

    def _on_session_lock(self, session_id: bytes, *arguments: bytes) -> list[Any]:
        options = _parse(arguments)
        self._await_release(session_id, int(options.get("WAIT", 0)))
        session = self._require(session_id)
        mismatch = session.check_binding(options) if "OPEN" in options else []
        session.lock_token = secrets.token_hex(16).encode()
        session.lock_deadline = _now() + int(options.get("TTL", 30_000))
        if "OPEN" not in options:
            return [session.lock_token, session.version]
        session.touch(options)
        return [session.data, session.version, session.user, session.ttl, None, len(mismatch), session.lock_token, 0]

    def _await_release(self, session_id: bytes, milliseconds: int) -> None:
        if not self._wait(session_id, "lock_deadline", milliseconds):
            raise ResponseError("LOCKBUSY the lock is held by another request")

    def _wait(self, session_id: bytes, deadline: str, milliseconds: int) -> bool:
        """Returns whether the session's deadline of this name has passed in time."""
        give_up = _now() + milliseconds
        while (end := getattr(self._require(session_id), deadline)) > (now := _now()):
            if now >= give_up:
                return False
            self._changed.wait((min(give_up, end) - now) / 1000)
        return True

    def _on_session_extend(self, session_id: bytes, token: bytes, milliseconds: bytes) -> int:
        session = self._find(session_id)
        if not session or session.lock_token != token:
            return 0
        session.lock_deadline = _now() + int(milliseconds)
        return 1

    def _on_session_unlock(self, session_id: bytes, token: bytes, *_: bytes) -> int:
        session = self._find(session_id)
        if session and session.turn_token == token:
            session.turn_deadline = 0
        if not session or session.lock_token != token:
            return 0
        session.lock_token, session.lock_deadline = None, 0
        return 1

    def _find(self, session_id: bytes) -> _Session | None:
        session = self._sessions.get(session_id)
        return session if session and session.ttl > 0 else None

    def _require(self, session_id: bytes) -> _Session:
        if session := self._find(session_id):
            return session
        if (replaced := self._regenerated.get(session_id)) is not None:
            raise ResponseError(f"NOSESSION regenerated: the id was replaced ({abs(_now() - replaced)} ms ago)")
        raise ResponseError("NOSESSION unknown: the session does not exist")

    def _of_user(self, user: bytes) -> list[tuple[bytes, _Session]]:
        return [(key, session) for key, session in self._sessions.items() if session.user == user and session.ttl > 0]

    def _revoke(self, session_ids: list[bytes], reason: str) -> list[Any]:
        for session_id in session_ids:
            handle = self._sessions.pop(session_id).handle
            self._publish({"type": "session", "handle": handle.decode(), "reason": reason})
        return [len(session_ids), b"confirmed"]

    def _make_room(self, session: _Session, options: _Options) -> list[bytes]:
        """Applies the session limit to a login, and returns the handles of the evicted sessions."""
        if "USER" not in options:
            return []
        limit, policy = options.get("LIMIT", (_SESSIONS_PER_USER_MAX, b"EVICT"))
        others = sorted((entry for entry in self._of_user(options["USER"]) if entry[1] is not session),
                        key=lambda entry: entry[1].deadline)
        excess = others[:max(0, len(others) + 1 - int(limit))]
        if excess and policy == b"REJECT":
            raise ResponseError("SESSIONLIMIT the user has reached the session limit")
        self._revoke([key for key, _ in excess], "evicted")
        return [evicted.handle for _, evicted in excess]

    def _sweep(self) -> None:
        if (now := _now()) >= self._next_sweep:
            self._next_sweep = now + _TOMBSTONE_MILLISECONDS
            self._sessions = {key: session for key, session in self._sessions.items() if session.ttl > 0}
            self._regenerated = {
                key: at for key, at in self._regenerated.items() if now - at < _TOMBSTONE_MILLISECONDS}
            self._markers = {key: end for key, end in self._markers.items() if end > now}


def _parse(arguments: Sequence[bytes]) -> _Options:
    options: _Options = {}
    while arguments:
        count = _ARITY.get(arguments[0], 1)
        options[arguments[0].decode()] = arguments[1] if count == 1 else arguments[1:1 + count]
        arguments = arguments[1 + count:]
    return options


def _checked(data: bytes) -> bytes:
    if len(data) > _DATA_BYTES_MAX:
        raise ResponseError(f"TOOBIG the session data exceeds {_DATA_BYTES_MAX} bytes")
    return data


def _conflict(session: _Session) -> ResponseError:
    return ResponseError(f"CONFLICT {session.version} is the current version")


def _merge(session: _Session, base: bytes | None, data: bytes, exempt: list[str] | None) -> bytes:
    """With `exempt`, any other key that both requests have changed is a conflict."""
    if session.data == base:
        return data
    try:
        stored, before, after = objects = [json.loads(encoded or b"") for encoded in (session.data, base, data)]
    except ValueError:
        raise _conflict(session) from None
    if not all(isinstance(value, dict) for value in objects):
        raise _conflict(session)
    if exempt is not None and (key := _JSON.overlap(after, before, stored, exempt)) is not None:
        raise ResponseError(f"LOCKBUSY another request has also changed the key {json.dumps(key)}; nothing was written")
    for key in before.keys() - after.keys():
        stored.pop(key, None)
    for key, value in after.items():
        if key not in before or json.dumps(value) != json.dumps(before[key]):
            stored[key] = value
    return json.dumps(stored, separators=(",", ":")).encode()


shared_memory = MemoryBackend()


def clear_memory() -> None:
    """Removes all sessions and failed-login counts of `memory://`. Call it between tests."""
    shared_memory.clear()

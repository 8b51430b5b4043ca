# SPDX-License-Identifier: Apache-2.0
"""The lifecycle of one request's session, for all frameworks."""
from __future__ import annotations

import re
import secrets
from collections.abc import Container
from typing import Any

import redis

from . import superseded
from .data import Data, DataFormat
from .errors import SessionConflictError, SessionLimitError, error_code, logger
from .lock import SessionLock
from .migration import PreviousStore
from .operation import Operation, fields, send, text
from .options import Options
from .users import devices, user_id
from .visitor import Visitor

# The daemon merges JSON, so only other formats use these attempts. One competing request wins each of them.
MERGES_MAX = 64
_SLIDE_SECONDS = 60
_ID = re.compile(r"[!-~]{16,256}")
_UNKNOWN = ("NOSESSION", "BINDMISMATCH")
_CONFLICT = "The session was not saved because other requests kept changing it. Enable session locking."


def _new_id() -> str:
    # Django's session keys have at most 40 characters, and apps size their columns accordingly.
    return secrets.token_hex(20)


class Lifecycle:
    """Tracks what is stored for one session. The framework owns the data and passes it in."""

    def __init__(
        self, cookie: str | None, options: Options, data_format: DataFormat, previous: PreviousStore | None = None
    ) -> None:
        self.options = options
        self.visitor = Visitor()
        self.lock: SessionLock | None = None
        self.id = self.cookie = cookie or None
        # The user in whose index the daemon keeps the session.
        self.user: str | None = None
        # Another request has replaced or revoked the id, so only a login may store data or send a cookie.
        self.is_detached = False
        # The app has named the user, so an identity in the data does not decide who is logged in.
        self.has_explicit_login = False
        # The id that `begin_login` has reserved. It exists in the daemon only after the next save.
        self.next_id: str | None = None
        # The session is not the visitor's own, so reading it does not count as activity.
        self.is_lookup = False
        self.is_discarded = False
        self._format = data_format
        self._previous = previous
        self._is_loaded = False
        # The id was already superseded at the first read, so this request has seen none of the session's data.
        self._was_superseded = False
        self._version = 0
        # The encoded data as this request last read or wrote it, and the user whom it identifies.
        self._base = b""
        self._identity: str | None = None
        self._next_user: str | None = None
        self._has_logged_in = False
        # This request has stored data under an id that the browser does not know yet.
        self._is_provisional = False
        # The stored data of an anonymous session, which `discard` restores.
        self._anonymous_data: bytes | None = None
        self._is_clearing = False
        self._clear_keeps_anonymous_id = False
        self._has_ended = False
        self._has_logged_out = False

    @property
    def has_new_id(self) -> bool:
        return self.id is not None and self.id != self.cookie

    @property
    def deletes_cookie(self) -> bool:
        """An unknown id keeps its cookie, because deleting it could remove the cookie of a concurrent login."""
        return self._has_ended and self.id is None and self.cookie is not None and not self.is_detached

    @property
    def deletes_remember_cookies(self) -> bool:
        return self._has_logged_out and self.user is None

    def is_unchanged(self, data: Data) -> bool:
        is_settled = not self._is_clearing and self.next_id is None
        return is_settled and self.id is not None and self._format.dumps(data) == self._base

    def changes_identity(self, data: Data) -> bool:
        return self._format.user(data) != self._identity

    def logs_in(self, data: Data) -> bool:
        """Returns whether this request has stored a login, or would do so by saving the data."""
        return self._has_logged_in or self._needs_login(self._format.user(data))

    def withholds_cookie(self, header: str, *other_names: str) -> bool:
        """Returns whether a Set-Cookie header sets a remember-me cookie, which would repeat a discarded login."""
        name, _, value = header.partition(";")[0].partition("=")
        return self.is_discarded and name in (*self.options.remember_cookies, *other_names) and value not in ("", '""')

    def _needs_login(self, identity: str | None) -> bool:
        is_new = identity != self._identity or self.next_id is not None
        return identity is not None and is_new and not self.has_explicit_login

    # Reading

    def load(self) -> Operation[Data]:
        """Returns the session's data, which is empty if the id is unknown."""
        found, is_missing = yield from self._read()
        if is_missing and self.id and self._previous:
            arguments = self._lifetime_arguments if self.is_lookup else self._new_session_arguments
            if (yield from self._previous.adopt(self.id, self._format, arguments)):
                found, _ = yield from self._read()
        data = self._format.decode(found[0]) if found else None
        if found and data is not None:
            self._note_read(found, data)
            if found[5:] == [1] and not self.is_lookup:
                logger.warning("A session of user %r was used from %s, not from the address of its login.",
                               self.user, self.visitor.ip)
        else:
            self.forget()
        self._is_loaded = True
        return {} if data is None else data

    def forget(self) -> None:
        """Treats the id as unknown."""
        self.id = self.user = self._identity = self._anonymous_data = None

    def exists(self, session_id: str | None) -> Operation[bool]:
        if not session_id or not _ID.fullmatch(session_id):
            return False
        if session_id == self.next_id:
            return True
        try:
            return (yield from send("SESSION.GET", session_id, "NOTOUCH", *self.visitor.ip_arguments)) is not None
        except redis.ResponseError as error:
            if error_code(error) != "BINDMISMATCH":
                raise
            return True

    def handle(self, data: Data) -> Operation[str | None]:
        """Returns the handle under which the device list shows this session. Saves a pending login first."""
        if self.next_id:
            yield from self.save(data)
        if self.id is None:
            return None
        reply = yield from send("SESSION.GET", self.id, "NOTOUCH", "FULL", *self.visitor.ip_arguments, ignore=_UNKNOWN)
        # Only the flag for a mismatched address can follow the handle.
        return next(text(field) for field in reversed(fields(reply)) if isinstance(field, bytes)) if reply else None

    def _read(self) -> Operation[tuple[list[Any] | None, bool]]:
        """Returns the session's fields, and whether the previous store could have the session instead."""
        if self.id is None or not _ID.fullmatch(self.id):
            return None, False
        if self.lock:
            yield from self.lock.acquire(self.id)
        activity = ("NOTOUCH",) if self.is_lookup else ("SLIDE", _SLIDE_SECONDS)
        try:
            reply = yield from send("SESSION.GET", self.id, "REASON", *self.visitor.ip_arguments, *activity)
        except redis.ResponseError as error:
            if error_code(error) not in _UNKNOWN:
                raise
            if error_code(error) == "BINDMISMATCH" and not self.visitor.ip:
                logger.warning("Cannot read a bound session because there is no client IP address. Configure the "
                               "framework to take it from your proxy; in Channels, add holdfast_django.ASGIMiddleware.")
            is_replaced = str(error).startswith("NOSESSION regenerated")
            self.is_detached = is_replaced and (yield from superseded.is_protected(self.id))
            self._was_superseded = self.is_detached and not self._is_loaded
            return None, error_code(error) == "NOSESSION" and not is_replaced
        return fields(reply), False

    def _note_read(self, found: list[Any], data: Data) -> None:
        self._version, self.user = found[1], text(found[2]) or None
        self._note_stored(data, self._format.dumps(data))
        if not self._is_provisional:
            self._anonymous_data = None if self.user or self._identity else self._base
        if found[4]:
            self._move_to(text(found[4]))

    def _note_stored(self, data: Data, encoded: bytes) -> None:
        self._base, self._identity = encoded, self._format.user(data)

    # Writing

    def save(self, data: Data, *, even_if_unchanged: bool = False) -> Operation[bool]:
        """Stores the data if it changed. Returns False if another request has replaced or revoked the session.

        Use `even_if_unchanged` before resending a cookie: the write detects an id that has been replaced.
        """
        yield from self.settle()
        identity = self._format.user(data)
        if self._needs_login(identity):
            yield from self.login(identity, data)
            return True
        self.next_id = None
        if identity != self._identity and not self.has_explicit_login:
            yield from self._end()
        if self.is_detached:
            return False
        if self.id is None:
            if data:
                yield from self.create(data)
            return True
        encoded = self._format.dumps(data)
        if encoded == self._base and not even_if_unchanged:
            return True
        if identity is not None and self.user is None:
            # The session was stored without its user. This is not a login, so it cannot revive a revoked session.
            return (yield from self._regenerate(_new_id(), data, identity, self.visitor.device_arguments))
        is_stored = yield from self._update(data, encoded)
        # An anonymous session's new id may belong to a login that only the app knows about.
        self._is_provisional |= self.has_new_id and self.user is None
        return is_stored

    def save_login_of(self, users: Container[str], data: Data) -> Operation[None]:
        """Saves the data if it has a pending login of one of these users, so that a revocation finds the session."""
        if self.next_id and self._next_user is not None and self._next_user in users:
            yield from self.save(data)

    def discard(self) -> Operation[None]:
        """Undoes a failed request's login and data by withholding the id under which they are stored. Never fails."""
        self.next_id, self.is_discarded = None, True
        session_id, user, restored = self.id, self.user, self._anonymous_data
        if not self._is_provisional or session_id is None:
            return
        self.forget()
        try:
            if user:
                yield from self.destroy(session_id)
            if restored:
                data = self._format.loads(restored)
                yield from self._create(_new_id(), data, None, self._new_session_arguments(data))
        except redis.RedisError as error:
            logger.warning("Cannot clean up the session of a failed request; no browser has its id: %s", error)
        self._is_provisional = False

    def create(self, data: Data) -> Operation[None]:
        """Stores the data as a new session, even if it is empty."""
        self._is_clearing = False
        user = self._format.user(data)
        arguments = self._login_arguments(data) if user else self._new_session_arguments(data)
        yield from self._create(self._take_next_id(), data, user, arguments)

    def _create(self, session_id: str, data: Data, user: str | None, arguments: list[Any]) -> Operation[None]:
        encoded = self._format.dumps(data)
        owner = ["USER", user] if user else []
        # The id is fresh, so IDTAKEN means that the reply to the first attempt was lost.
        yield from self._admit("SESSION.CREATE", encoded, "ID", session_id, *owner, *arguments, ignore=("IDTAKEN",))
        self.id, self._version, self.user = session_id, 1, user
        self.is_detached, self._was_superseded, self._is_loaded = False, False, True
        self._is_provisional = True
        self._note_stored(data, encoded)

    def _update(self, data: Data, encoded: bytes) -> Operation[bool]:
        former_idle = self._idle_seconds(self._format.loads(self._base))
        for _ in range(MERGES_MAX):
            try:
                # The version stays the one that was read: after a merge, a newer one has keys that `data` lacks.
                yield from send("SESSION.SET", self.id, encoded, "VERSION", self._version, "MERGE", self._base,
                                ignore=("UNREPLICATED",))
                break
            except redis.ResponseError as error:
                if error_code(error) in _UNKNOWN:
                    return self._detach()
                if error_code(error) != "CONFLICT":
                    raise
            if not (yield from self._rebase(data)):
                return False
            encoded = self._format.dumps(data)
        else:
            raise SessionConflictError(_CONFLICT)
        self._note_stored(data, encoded)
        if (idle := self._idle_seconds(data)) != former_idle:
            yield from send("SESSION.TOUCH", self.id, "IDLE", idle, *self.visitor.ip_arguments,
                            ignore=("UNREPLICATED",))
        return True

    def _rebase(self, data: Data) -> Operation[bool]:
        """Merges other requests' changes into `data`. Returns False if the session is gone."""
        reply = yield from send("SESSION.GET", self.id, "NOTOUCH", *self.visitor.ip_arguments, ignore=_UNKNOWN)
        if not reply:
            return self._detach()
        found = fields(reply)
        if (stored := self._format.decode(found[0])) is None:
            raise SessionConflictError("The session was not saved because another client has stored unreadable data.")
        self._format.rebase(data, self._format.loads(self._base), stored)
        self._note_read(found, stored)
        return True

    # Changing the id

    def begin_login(self, data: Data) -> Operation[None]:
        """Reserves a new id for the user whom the data identifies. The next save stores the login with all changes.

        Raises `SessionLimitError` if the login is rejected.
        """
        if not self._is_loaded:
            yield from self.load()
        name = user_id(self._format.user(data))
        if self.options.limit and self.options.limit_policy == "reject":
            others = len((yield from devices(name, None))) - (self.user == name)
            if others >= self.options.limit:
                # The app must learn of a rejection before it acts on the login, and only the daemon can decide.
                yield from self.login(name, data)
                return
        self.next_id, self._next_user = _new_id(), name

    def login(self, user: object, data: Data) -> Operation[None]:
        """Moves the data to a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        name, arguments = user_id(user), self._login_arguments(data)
        new_id = self._take_next_id()
        yield from self.settle()
        try:
            if self.id is None or not (yield from self._regenerate(new_id, data, name, arguments)):
                yield from self._create(new_id, data, name, arguments)
        except SessionLimitError:
            if self.user is not None:
                yield from self.logout()
                dict.clear(data)
            raise
        self._has_logged_in = self._is_provisional = True

    def _take_next_id(self) -> str:
        reserved, self.next_id = self.next_id, None
        return reserved or _new_id()

    def rotate(self) -> Operation[None]:
        """Changes the id and keeps the stored data, the user and the absolute lifetime."""
        yield from self.settle()
        if self.id is not None:
            yield from self._change_id(_new_id(), *self.visitor.ip_arguments)
        elif self._was_superseded:
            self.is_detached = False

    def _regenerate(self, new_id: str, data: Data, user: str, arguments: list[Any]) -> Operation[bool]:
        """Changes the id, the data and the user in one step. Returns False if the session is gone."""
        for _ in range(MERGES_MAX):
            encoded = self._format.dumps(data)
            change = ("VERSION", self._version, "DATA", encoded, "USER", user)
            try:
                if not (yield from self._change_id(new_id, *change, *arguments)):
                    return False
            except redis.ResponseError as error:
                if error_code(error) != "CONFLICT":
                    raise
            else:
                self._version, self.user = self._version + 1, user
                self._note_stored(data, encoded)
                return True
            # No other request knows a new id, so a stream of writes cannot starve the next attempt.
            if not self.has_new_id and not (yield from self._change_id(_new_id(), *self.visitor.ip_arguments)):
                return False
            if not (yield from self._rebase(data)):
                return False
        raise SessionConflictError(_CONFLICT)

    def _change_id(self, new_id: str, *arguments: Any) -> Operation[bool]:
        try:
            # Choosing the id here makes the command safe to retry after a lost reply.
            reply = yield from self._admit("SESSION.REGENERATE", self.id, "ID", new_id, "GRACE", 0, *arguments)
        except redis.ResponseError as error:
            if error_code(error) not in _UNKNOWN:
                raise
            return self._detach()
        was_cookie = self.id == self.cookie
        self._move_to(text(fields(reply)[0]))
        if was_cookie and self.cookie:
            yield from superseded.mark(self.cookie)
        return True

    def _move_to(self, session_id: str) -> None:
        self.id = session_id
        if self.lock:
            self.lock.follow(session_id)

    @staticmethod
    def _admit(*arguments: Any, ignore: tuple[str, ...] = ()) -> Operation[Any]:
        try:
            return (yield from send(*arguments, ignore=ignore))
        except redis.ResponseError as error:
            if error_code(error) != "SESSIONLIMIT":
                raise
            raise SessionLimitError("The user has reached the session limit. Revoke a session first.") from None

    # Ending

    def clear(self, *, keeps_anonymous_id: bool = False) -> None:
        """Records that the app has removed all data. The next operation revokes the id."""
        self._is_clearing, self._clear_keeps_anonymous_id = True, keeps_anonymous_id
        self.has_explicit_login, self.next_id = False, None

    def logout(self) -> Operation[None]:
        """Revokes the session. Data that is saved afterward starts an anonymous session."""
        self.next_id = None
        if self.id is not None:
            yield from self.destroy(self.id)
        self.forget()
        self.is_detached = self.has_explicit_login = self._is_clearing = False
        self._is_loaded = self._has_ended = self._has_logged_out = True

    def destroy(self, session_id: str) -> Operation[bool]:
        """Revokes any session by its id. Returns whether it existed."""
        if not _ID.fullmatch(session_id):
            return False
        if self._previous and not (self._is_loaded and session_id == self.id):
            yield from self._previous.discard(session_id)
        return bool(fields((yield from send("SESSION.DESTROY", session_id)))[0])

    def release(self) -> Operation[None]:
        """Releases the lock. A later read, such as one in a streamed body, does not lock again."""
        lock, self.lock = self.lock, None
        if lock:
            yield from lock.release()

    @property
    def current_user(self) -> str | None:
        if self.next_id:
            return self._next_user
        return None if self._is_clearing else self.user

    def settle(self) -> Operation[None]:
        """Reads the session if that has not happened yet, and carries out a pending `clear`."""
        if not self._is_loaded:
            yield from self.load()
        if self._is_clearing:
            if self.user or self._identity or not self._clear_keeps_anonymous_id:
                yield from self._end()
            self._is_clearing = False

    def _end(self) -> Operation[None]:
        if self.id is not None:
            self.is_detached = not (yield from self.destroy(self.id))
            self._has_ended = True
        self.id = self.user = self._anonymous_data = None

    def _detach(self) -> bool:
        self.id, self.user, self._anonymous_data, self.is_detached = None, None, None, True
        return False

    # Command options

    def _idle_seconds(self, data: Data) -> int:
        return max(1, min(int(self._format.idle_seconds(data)), self.options.absolute_seconds))

    def _lifetime_arguments(self, data: Data) -> list[Any]:
        return ["IDLE", self._idle_seconds(data), "ABSOLUTE", self.options.absolute_seconds]

    def _new_session_arguments(self, data: Data) -> list[Any]:
        return [*self._lifetime_arguments(data), *self.visitor.device_arguments]

    def _login_arguments(self, data: Data) -> list[Any]:
        arguments = ["LOGIN", *self._new_session_arguments(data)]
        if self.options.limit:
            arguments += ["LIMIT", self.options.limit, self.options.limit_policy.upper()]
        if self.options.bind and self.visitor.ip:
            arguments += ["BIND", self.visitor.ip, self.options.bind.upper()]
        elif self.options.bind:
            logger.warning("Cannot bind a session because the request has no client IP address. Configure the "
                           "framework to take the address from your proxy.")
        return arguments

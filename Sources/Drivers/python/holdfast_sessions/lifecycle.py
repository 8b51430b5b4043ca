# SPDX-License-Identifier: Apache-2.0
"""The lifecycle of one request's session, for all frameworks."""
from __future__ import annotations

import secrets
from collections.abc import Callable
from typing import Any

import redis

from . import fallback, superseded
from .data import Data, DataFormat
from .errors import SessionConflictError, SessionLimitError, error_code, logger
from .lock import SessionLock
from .migration import PreviousStore
from .operation import SESSION_ID, Operation, fields, get_from_any_address, send, text
from .options import Options
from .users import user_id
from .visitor import Visitor

# The daemon merges JSON, so only other formats use these attempts. One competing request wins each of them.
MERGES_MAX = 64
_SLIDE_SECONDS = 60
# Bounds the device entry of a login whose request never saves.
_PENDING_LOGIN_SECONDS = 600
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
        # Whether a lookup skips the binding check. It must not if it could be a visitor's own read after all.
        self.trusts_lookups = False
        # Returns the user who is logged in to the request that makes the lookup.
        self.viewer: Callable[[], str | None] = lambda: None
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
        # The fallback has chosen a new id. Its cookie needs a write first, which detects a concurrent login.
        self._is_renamed = False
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
        is_settled = not self._is_clearing and not self._is_renamed and self.next_id is None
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
        if is_missing and self.id and self._previous and SESSION_ID.fullmatch(self.id):
            if (yield from self._previous.adopt(self.id, self._format, self._adoption_arguments)):
                found, is_missing = yield from self._read()
        if is_missing and self.id and (hook := self.options.active_fallback):
            self.id = yield from fallback.adopt(hook, self.id, self._format, self._adoption_arguments)
            found, _ = yield from self._read()
            self._is_renamed = bool(found) and self.has_new_id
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
        if not session_id:
            return False
        if session_id == self.next_id or (yield from self._is_stored(session_id)):
            return True
        # Libraries drop their own records of sessions that do not exist, so those of the fallback store must count.
        return bool(self.options.active_fallback) and (yield from self._is_stored((yield from self._adopt(session_id))))

    def _is_stored(self, session_id: str) -> Operation[bool]:
        if not SESSION_ID.fullmatch(session_id):
            return False
        try:
            return (yield from send("SESSION.GET", session_id, "NOTOUCH", *self.visitor.ip_arguments)) is not None
        except redis.ResponseError as error:
            if error_code(error) != "BINDMISMATCH":
                raise
            return True

    def _adopt(self, cookie: str) -> Operation[str]:
        """Adopts any session of the fallback store, without this visitor's details. Returns its id."""
        hook = self.options.active_fallback
        return (yield from fallback.adopt(hook, cookie, self._format, self._lifetime_arguments)) if hook else cookie

    def handle(self) -> Operation[str | None]:
        """Returns the handle under which the device list shows this session."""
        if self.id is None:
            return None
        reply = yield from self._peek("FULL")
        # Only the flag for a mismatched address can follow the handle.
        return next(text(field) for field in reversed(fields(reply)) if isinstance(field, bytes)) if reply else None

    def _read(self) -> Operation[tuple[list[Any] | None, bool]]:
        """Returns the session's fields, and whether the previous store could have the session instead."""
        if self.id is None or not SESSION_ID.fullmatch(self.id):
            return None, True
        if self.lock:
            yield from self.lock.acquire(self.id)
        activity = ("NOTOUCH",) if self.is_lookup else ("SLIDE", _SLIDE_SECONDS)
        try:
            reply = yield from self._get("REASON", *activity)
        except redis.ResponseError as error:
            if error_code(error) not in _UNKNOWN:
                raise
            if error_code(error) == "BINDMISMATCH" and not self.visitor.ip:
                logger.warning("Cannot read a bound session because there is no client IP address. Configure the "
                               "framework to take it from your proxy; in Channels, add holdfast_django.ASGIMiddleware.")
            is_replaced = str(error).startswith("NOSESSION regenerated")
            self.is_detached = is_replaced and superseded.is_protected(str(error))
            self._was_superseded = self.is_detached and not self._is_loaded
            return None, error_code(error) == "NOSESSION" and not is_replaced
        return fields(reply), False

    def _peek(self, *options: Any) -> Operation[Any]:
        """Reads the session without extending it. Returns None if the id is unknown."""
        try:
            return (yield from self._get("NOTOUCH", *options))
        except redis.ResponseError as error:
            if error_code(error) not in _UNKNOWN:
                raise
            return None

    def _get(self, *options: Any) -> Operation[Any]:
        if self.is_lookup and self.trusts_lookups and self.id:
            # A visitor may have sent the id in a body or a token, so only the visitor's other devices are exempt.
            viewer, address = self.viewer(), self.visitor.ip_arguments
            if viewer or not address:
                reply = yield from get_from_any_address(self.id, *options, otherwise=address)
                if not address or not reply or text(fields(reply)[2]) == viewer:
                    return reply
        return (yield from send("SESSION.GET", self.id, *options, *self.visitor.ip_arguments))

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
            return (yield from self._store_login(identity, data, may_create=self.next_id is None))
        is_login_abandoned, self.next_id = self.next_id is not None, None
        if is_login_abandoned or (identity != self._identity and not self.has_explicit_login):
            yield from self._end()
        if self.is_detached:
            return False
        if self.id is None:
            if data:
                yield from self.create(data)
            return True
        encoded = self._format.dumps(data)
        if encoded == self._base and not even_if_unchanged and not self._is_renamed:
            return True
        if identity is not None and self.user is None:
            # The session was stored without its user. This is not a login, so it cannot revive a revoked session.
            return (yield from self._regenerate(_new_id(), data, identity, self.visitor.device_arguments))
        is_stored = yield from self._update(data, encoded)
        # An anonymous session's new id may belong to a login that only the app knows about.
        self._is_provisional |= self.has_new_id and self.user is None
        return is_stored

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
        if self.next_id:
            yield from self.save(data)
            return
        self._is_clearing = False
        user = self._format.user(data)
        arguments = self._login_arguments(data) if user else self._new_session_arguments(data)
        yield from self._create(_new_id(), data, user, arguments)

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
        reply = yield from self._peek()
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
        """Indexes the session under the user whom the data identifies, so that a revocation finds it from now on.

        The identity is not stored yet: the next save does that, with all other changes and under `next_id`. Only then
        does the login count, or evict another session. Raises `SessionLimitError` if the login is rejected.
        """
        yield from self.settle()
        name = user_id(self._format.user(data))
        limit = self._limit_arguments if self.options.limit_policy == "reject" else []
        # A session that is already indexed only has to prove that it is live.
        is_indexed = name == self.user and not limit and (
            yield from self._change_id(_new_id(), *self.visitor.ip_arguments))
        if not is_indexed:
            arguments = ["IDLE", _PENDING_LOGIN_SECONDS, *self.visitor.device_arguments, *limit]
            try:
                if self.id is None or not (yield from self._change_id(_new_id(), "USER", name, *arguments)):
                    yield from self._create(_new_id(), {}, name, arguments)
            except SessionLimitError:
                yield from self._log_out_former_user(data)
                raise
            self.user, self._is_provisional = name, True
        self.next_id = _new_id()

    def login(self, user: object, data: Data) -> Operation[None]:
        """Moves the data to a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        yield from self._store_login(user, data, may_create=True)

    def _store_login(self, user: object, data: Data, *, may_create: bool) -> Operation[bool]:
        name, arguments = user_id(user), self._login_arguments(data)
        # After an error, the login stays pending, so that another save cannot create a revoked session again.
        new_id = self.next_id or _new_id()
        yield from self.settle()
        try:
            if self.id is None or not (yield from self._regenerate(new_id, data, name, arguments)):
                if not may_create:
                    # The session was revoked after `begin_login`.
                    self.next_id, self._identity, self.is_discarded = None, name, True
                    return self._detach()
                yield from self._create(new_id, data, name, arguments)
        except SessionLimitError:
            yield from self._log_out_former_user(data)
            raise
        self.next_id = None
        self._has_logged_in = self._is_provisional = True
        return True

    def _log_out_former_user(self, data: Data) -> Operation[None]:
        if self.user is not None:
            yield from self.logout()
            dict.clear(data)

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
        self._move_to(text(fields(reply)[0]))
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
        if not (self._is_loaded and session_id == self.id):
            if self._previous and SESSION_ID.fullmatch(session_id):
                yield from self._previous.discard(session_id)
            # The daemon refuses to adopt an id twice, which also covers stores that cannot delete.
            session_id = yield from self._adopt(session_id)
        if not SESSION_ID.fullmatch(session_id):
            return False
        return bool(fields((yield from send("SESSION.DESTROY", session_id)))[0])

    def release(self) -> Operation[None]:
        """Releases the lock. A later read, such as one in a streamed body, does not lock again."""
        lock, self.lock = self.lock, None
        if lock:
            yield from lock.release()

    @property
    def current_user(self) -> str | None:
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

    def _adoption_arguments(self, data: Data) -> list[Any]:
        return self._lifetime_arguments(data) if self.is_lookup else self._new_session_arguments(data)

    @property
    def _limit_arguments(self) -> list[Any]:
        return ["LIMIT", self.options.limit, self.options.limit_policy.upper()] if self.options.limit else []

    def _login_arguments(self, data: Data) -> list[Any]:
        arguments = ["LOGIN", *self._new_session_arguments(data), *self._limit_arguments]
        if self.options.bind and self.visitor.ip:
            arguments += ["BIND", self.visitor.ip, self.options.bind.upper()]
        elif self.options.bind:
            logger.warning("Cannot bind a session because the request has no client IP address. Configure the "
                           "framework to take the address from your proxy.")
        return arguments

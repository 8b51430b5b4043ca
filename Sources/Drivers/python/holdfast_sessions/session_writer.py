# SPDX-License-Identifier: Apache-2.0
"""The commands that change a stored session, with their retries after a conflict."""
from __future__ import annotations

import functools
import secrets
from collections.abc import Callable
from typing import Any

import redis

from .data import Data
from .errors import SessionBusyError, SessionConflictError, SessionLimitError, error_code, logger
from .lock import SessionLock
from .operation import SESSION_ID, Operation, fields, send, text
from .session_reader import UNKNOWN_CODES, SessionReader

# One competing request wins each attempt. JSON usually needs two, because the daemon merges it.
MERGES_MAX = 64
_CONFLICT = "The session was not saved because other requests kept changing it. Enable session locking."
_BUSY = "LOCKBUSY the session was not saved, because another request changed the same key while this one had no lock"
_MOVED = "LOCKBUSY the session was not ended, because its id changed while the request waited for the lock"


@functools.cache
def _warn_about_conflict() -> None:
    """Logs once per process."""
    logger.warning("Two requests had a conflict over one session key, and the earlier change was overwritten. Set "
                   "lock (HOLDFAST_SESSION_LOCK), and lock in every view that changes the session.")


def random_id() -> str:
    # Django's session keys have at most 40 characters, and apps size their columns accordingly.
    return secrets.token_hex(20)


class SessionWriter(SessionReader):
    def destroy(self, session_id: str) -> Operation[bool]:
        """Revokes any session by its id. Returns whether it existed."""
        if self._has_former_data and self.user and session_id == self.id:
            raise SessionBusyError(_MOVED)
        unconfirmed = None
        if not (self._is_loaded and session_id == self.id):
            try:
                if self._previous and SESSION_ID.fullmatch(session_id):
                    yield from self._previous.discard(session_id)
            except redis.ResponseError as error:
                if error_code(error) != "UNREPLICATED":
                    raise
                # The logout fails, but still ends a session that has been adopted.
                unconfirmed = error
            # The daemon refuses to adopt an id twice, which also covers stores that cannot delete.
            session_id = yield from self._adopt(session_id)
        if not SESSION_ID.fullmatch(session_id):
            return False
        existed = bool(fields((yield from send("SESSION.DESTROY", session_id)))[0])
        if unconfirmed:
            raise unconfirmed
        return existed

    def update_device(self) -> Operation[None]:
        """Stores the visitor's details again."""
        if self.id is not None:
            yield from send("SESSION.TOUCH", self.id, *self._device_arguments)

    def _create(self, session_id: str, data: Data, user: str | None, arguments: list[Any]) -> Operation[None]:
        encoded = self._format.dumps(data)
        owner = ["USER", user] if user else []
        # The id is fresh, so IDTAKEN means that the reply to the first attempt was lost.
        yield from self._admit("SESSION.CREATE", encoded, "ID", session_id, *owner, *arguments, ignore=("IDTAKEN",))
        self.id, self._version, self.user, self._ttl_seconds = session_id, 1, user, None
        self.is_detached, self._was_superseded, self._is_loaded = False, False, True
        self._is_provisional, self._has_former_data, self._starts_over = True, False, False
        self._note_stored(data, encoded)

    def _update(self, data: Data, encoded: bytes, renews_cookie: bool) -> Operation[bool]:
        for attempt in range(MERGES_MAX):
            # The lifetime comes first, because a request that is repeated after a failure may find its data unchanged.
            if lifetime := self._lifetime_changes(data, renews_cookie and not self.is_lookup):
                yield from send("SESSION.TOUCH", self.id, *lifetime, *self.visitor.ip_arguments)
                self._ttl_seconds = None
            # The daemon's merge reports no overwrite, so a change is first compared with the stored data.
            merges = encoded == self._base or (attempt > 0 and not self.expects_lock)
            write: Callable[..., Operation[Any]] = (
                self.lock.write_and_release if self.lock and self.is_last_save else send)
            try:
                version = yield from write("SESSION.SET", self.id, encoded, "VERSION", self._version,
                                           *(("MERGE", self._base) if merges else ()))
                # After a merge, the version stays, because the new one has keys that `data` lacks.
                self._version = self._version if merges else version
                break
            except redis.ResponseError as error:
                if error_code(error) in UNKNOWN_CODES:
                    if self._has_former_data and encoded != self._base:
                        logger.warning("A request's changes were not stored, because the session's id changed while "
                                       "it waited for the lock.")
                    return self._detach()
                if error_code(error) != "CONFLICT":
                    raise
            if not (yield from self._rebase(data)):
                return False
            encoded = self._format.dumps(data)
        else:
            raise SessionConflictError(_CONFLICT)
        self._note_stored(data, encoded)
        return True

    def _rebase(self, data: Data) -> Operation[bool]:
        """Merges other requests' changes into `data`. Returns False if the session is gone."""
        reply = yield from self._peek()
        if not reply:
            return self._detach()
        found = fields(reply)
        if (stored := self._format.decode(found[0])) is None:
            raise SessionConflictError("The session was not saved because another client has stored unreadable data.")
        base = self._format.loads(self._base)
        # Two increments give equal values. So does a retry after a lost reply, which cannot be told from them.
        if self.expects_lock and self._format.overlaps(data, base, stored):
            lock = SessionLock.enclosing(self.id) or self.lock
            if not (lock and (yield from lock.is_held())):
                raise SessionBusyError(_BUSY)
        if self._format.overwrites(data, base, stored):
            _warn_about_conflict()
        self._format.rebase(data, base, stored)
        self._note_read(found, stored)
        return True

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
            if not self.has_new_id and not (yield from self._change_id(random_id(), *self.visitor.ip_arguments)):
                return False
            if not (yield from self._rebase(data)):
                return False
        raise SessionConflictError(_CONFLICT)

    def _change_id(self, new_id: str, *arguments: Any) -> Operation[bool]:
        try:
            # Choosing the id here makes the command safe to retry after a lost reply.
            reply = yield from self._admit("SESSION.REGENERATE", self.id, "ID", new_id, "GRACE", 0, *arguments)
        except redis.ResponseError as error:
            if error_code(error) not in UNKNOWN_CODES:
                raise
            return self._detach()
        self._move_to(text(fields(reply)[0]))
        return True

    @staticmethod
    def _admit(*arguments: Any, ignore: tuple[str, ...] = ()) -> Operation[Any]:
        try:
            return (yield from send(*arguments, ignore=ignore))
        except redis.ResponseError as error:
            if error_code(error) != "SESSIONLIMIT":
                raise
            raise SessionLimitError("The user has reached the session limit. Revoke a session first.") from None

# SPDX-License-Identifier: Apache-2.0
"""The commands that change a stored session, with their retries after a conflict."""
from __future__ import annotations

import contextlib
import json
import secrets
from typing import Any

import redis

from .baseline import Baseline
from .data import BOOKKEEPING_KEYS, Data
from .errors import SessionBusyError, SessionConflictError, SessionLimitError, error_code
from .lock import SessionLock
from .operation import SESSION_ID, Operation, fields, send, text
from .session_reader import UNKNOWN_CODES, SessionReader

# One competing request wins each attempt. JSON needs only one, because the daemon merges it.
MERGES_MAX = 64
_CONFLICT = "The session was not saved because other requests kept changing it. Enable session locking."
_OVERLAP = "LOCKBUSY another request has also changed the key"
_ADVICE = "Lock the route, or list the key in last_write_wins (HOLDFAST_SESSION_LAST_WRITE_WINS)."
_MOVED = "LOCKBUSY the session was not ended, because its id changed while the request waited"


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
        self._base = Baseline(self._format)
        self._note_stored(data, encoded)

    def _update(self, data: Data, encoded: bytes, renews_cookie: bool) -> Operation[bool]:
        for _ in range(MERGES_MAX):
            # The lifetime comes first, because a request that is repeated after a failure may find its data unchanged.
            if lifetime := self._lifetime_changes(data, renews_cookie and not self.is_lookup):
                yield from send("SESSION.TOUCH", self.id, *lifetime, *self.visitor.ip_arguments)
                self._ttl_seconds = None
            try:
                # The version stays, because the daemon may have merged in keys that `data` lacks.
                yield from self._write(encoded)
                break
            except redis.ResponseError as error:
                if error_code(error) in UNKNOWN_CODES:
                    return self._detach()
                if str(error).startswith(_OVERLAP) and not self.policy.route:
                    yield from self._reload(data)
                if error_code(error) != "CONFLICT":
                    raise
            if not (yield from self._rebase(data)):
                return False
            encoded = self._base.encode(data)
        else:
            raise SessionConflictError(_CONFLICT)
        self._note_stored(data, encoded)
        return True

    def _reload(self, data: Data) -> Operation[None]:
        """Discards the changes of a job's or a socket's session, whose later saves would otherwise all conflict."""
        if (reply := (yield from self._peek())) and (stored := Baseline.read(self._format, fields(reply)[0])):
            dict.clear(data)
            dict.update(data, stored[0])
            self._note_read(fields(reply), *stored)

    def _fail_if_lost(self, data: Data) -> Operation[None]:
        """Raises if another request's rotation has beaten this one's, whose changes can then not be stored."""
        if self._lost_id and self._is_checked and (encoded := self._base.encode(data)) != self._base.encoded:
            try:
                yield from self._set(self._lost_id, encoded, "DRYRUN")
            except redis.ResponseError as error:
                if error_code(error) not in UNKNOWN_CODES:
                    raise

    @property
    def _holder(self) -> SessionLock | None:
        return self.lock if self.lock and self.lock.is_exclusive else SessionLock.enclosing(self.id) or self.lock

    @property
    def _is_checked(self) -> bool:
        return not self.is_incidental and (self.options.lock is not False or bool(self.policy.locks))

    def _exempt_keys(self) -> list[str]:
        return sorted(map(str, {*BOOKKEEPING_KEYS, *self.options.last_write_wins, *self._find_shared_keys()}))

    def _find_shared_keys(self) -> set[str]:
        """A request does not conflict with its own sub-requests and other stores."""
        keys, holder = set(self._shared_keys), self._holder
        for writer, base, data in holder.saves if holder else ():
            if writer != id(self) and (before := self._format.decode(base)) is not None:
                keys.update(self._format.changed_keys(self._format.decode(data) or {}, before))
        return keys

    def _write(self, encoded: bytes) -> Operation[None]:
        holder, policy, arguments = self._holder, self.policy, ["NONCE", secrets.token_hex(16)]
        # Code without a request of its own must not wait, because it may be running under the lock itself.
        is_in_request = bool(holder or policy.route)
        # A pending login need not wait, because it has replaced the id to which the lock's holder could save.
        is_logging_in = self.next_id is not None
        if self._is_checked and is_in_request and not is_logging_in:
            arguments += ["WAIT", str(min(policy.wait, policy.patience))]
        ends = holder is self.lock and self.is_last_save and self._is_checked
        if holder and holder.token and self._is_checked:
            arguments += ["TOKEN", text(holder.token), *["UNLOCK"] * ends]
        yield from self._set(self.id, encoded, *arguments)
        if holder and ends:
            holder.forget()
        elif holder:
            holder.saves.append((id(self), self._base.encoded, encoded))

    def _set(self, session_id: str | None, encoded: bytes, *arguments: Any) -> Operation[None]:
        check = ["CHECK", "LASTWINS", json.dumps(self._exempt_keys())] if self._is_checked else []
        route = ["ROUTE", self.policy.route] if self.policy.route and self.policy.locks is None else []
        label = ["LABEL", self.policy.label] if self.policy.route else []
        try:
            yield from send("SESSION.SET", session_id, encoded, "VERSION", self._version, "MERGE", self._base.encoded,
                            *check, *route, *label, *arguments)
        except redis.ResponseError as error:
            raise self._explained(error) if error_code(error) == "LOCKBUSY" else error from None

    def _explained(self, error: object) -> redis.ResponseError:
        advice = f" {_ADVICE}" if str(error).startswith(_OVERLAP) else ""
        return SessionBusyError(f"{error}. Route: {self.policy.label}.{advice}")

    def _check(self, data: Data, base: Data, stored: Data) -> Operation[None]:
        """Raises if saving would lose another request's change. The daemon can only examine JSON."""
        if not self._is_checked or (self._holder and (yield from self._holder.extend())):
            return
        try:
            yield from self._set(self.id, self._base.encode(data), "DRYRUN")
        except redis.ResponseError as error:
            if error_code(error) not in ("CONFLICT", *UNKNOWN_CODES):
                raise
            if (key := self._format.overlap(data, base, stored, self._exempt_keys())) is not None:
                # The daemon counts and logs the conflict.
                with contextlib.suppress(redis.ResponseError):
                    yield from self._set(self.id, b"", "DRYRUN", "OVERLAP", str(key).encode(errors="replace"))
                raise self._explained(f"{_OVERLAP} {key!r}") from None

    def _rebase(self, data: Data) -> Operation[bool]:
        """Merges other requests' changes into `data`. Returns False if the session is gone."""
        reply = yield from self._peek()
        if not reply:
            return self._detach()
        found = fields(reply)
        if (latest := Baseline.read(self._format, found[0])) is None:
            raise SessionConflictError("The session was not saved because another client has stored unreadable data.")
        base, stored = self._format.loads(self._base.encoded), latest[0]
        yield from self._check(data, base, stored)
        self._format.rebase(data, base, stored)
        self._note_read(found, *latest)
        return True

    def _regenerate(self, new_id: str, data: Data, user: str, arguments: list[Any]) -> Operation[bool]:
        """Changes the id, the data and the user in one step. Returns False if the session is gone."""
        for _ in range(MERGES_MAX):
            encoded = self._base.encode(data)
            needs_data = encoded != self._base.encoded or not self._base.is_reusable
            change = ("VERSION", self._version, *("DATA", encoded) * needs_data, "USER", user)
            try:
                if not (yield from self._change_id(new_id, *change, *arguments)):
                    return False
            except redis.ResponseError as error:
                if error_code(error) != "CONFLICT":
                    raise
            else:
                self._version, self.user = self._version + needs_data, user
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
            self._lost_id = self.id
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

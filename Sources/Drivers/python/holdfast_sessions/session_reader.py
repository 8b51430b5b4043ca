# SPDX-License-Identifier: Apache-2.0
"""Reads a request's session, and adopts it if it is still in the previous store."""
from __future__ import annotations

from typing import Any

import redis

from . import fallback, superseded
from .baseline import Baseline
from .data import Data
from .errors import error_code, logger
from .operation import SESSION_ID, Operation, fields, send, text
from .session_state import SLIDE_SECONDS, SessionState

UNKNOWN_CODES = ("NOSESSION", "BINDMISMATCH")


class SessionReader(SessionState):
    def load(self) -> Operation[Data]:
        """Returns the session's data, which is empty if the id is unknown."""
        found, is_missing = yield from self._read()
        if is_missing and self.id and self._previous and SESSION_ID.fullmatch(self.id):
            if (yield from self._previous.adopt(self.id, self._format, self._adoption_arguments)):
                found, is_missing = yield from self._read()
        if is_missing and self.id and (hook := self.options.active_fallback):
            record = yield from fallback.find(hook, self.id)
            self.id = yield from fallback.adopt(record, self.id, self._format, self._adoption_arguments)
            found, _ = yield from self._read()
            if isinstance(record, fallback.GuestCookie) and record.id == record.random_id:
                self.unchanged_guest_id = self.id
            else:
                self._is_renamed = bool(found) and self.has_new_id
        stored = Baseline.read(self._format, found[0]) if found else None
        if found and stored:
            self._note_read(found, *stored)
            if found[5:6] == [1] and not self.is_lookup:
                logger.warning("A session of user %r was used from %s, not from the address of its login.",
                               self.user, self.visitor.ip)
        else:
            self.forget()
        self._is_loaded = True
        return stored[0] if stored else {}

    def exists(self, session_id: str | None) -> Operation[bool]:
        if not session_id:
            return False
        if session_id == self.next_id or (yield from self._is_stored(session_id)):
            return True
        # Libraries drop their own records of sessions that do not exist, so those of the fallback store must count.
        return bool(self.options.active_fallback) and (yield from self._is_stored((yield from self._adopt(session_id))))

    def handle(self) -> Operation[str | None]:
        """Returns the handle under which the device list shows this session."""
        if self.id is None:
            return None
        reply = yield from self._peek("FULL")
        # Only the flag for a mismatched address can follow the handle.
        return next(text(field) for field in reversed(fields(reply)) if isinstance(field, bytes)) if reply else None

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
        record = (yield from fallback.find(hook, cookie)) if hook else None
        return (yield from fallback.adopt(record, cookie, self._format, self._lookup_arguments))

    def _read(self) -> Operation[tuple[list[Any] | None, bool]]:
        """Returns the session's fields, and whether the previous store could have the session instead."""
        if self.id is None or not SESSION_ID.fullmatch(self.id):
            return None, True
        activity = ("NOTOUCH",) if self.is_lookup else ("SLIDE", SLIDE_SECONDS)
        try:
            if self.lock:
                self.policy = self.lock.choose_policy()
                reply = yield from self.lock.open(self.id, self.policy, (*activity, *self.visitor.ip_arguments))
            else:
                reply = yield from self._get("REASON", *activity)
        except redis.ResponseError as error:
            if error_code(error) not in UNKNOWN_CODES:
                raise
            if error_code(error) == "BINDMISMATCH" and not self.visitor.ip:
                logger.warning("Cannot read a bound session because there is no client IP address. Configure the "
                               "framework to take it from your proxy; in Channels, add holdfast_django.ASGIMiddleware.")
            is_replaced = str(error).startswith("NOSESSION regenerated")
            self.is_detached = is_replaced and superseded.is_protected(str(error))
            self._was_superseded = self.is_detached and not self._is_loaded
            return None, error_code(error) == "NOSESSION" and not is_replaced
        found = fields(reply)
        self._has_former_data = found[7:] == [1]
        return found, False

    def _peek(self, *options: Any) -> Operation[Any]:
        """Reads the session without extending it. Returns None if the id is unknown."""
        try:
            return (yield from self._get("NOTOUCH", *options))
        except redis.ResponseError as error:
            if error_code(error) not in UNKNOWN_CODES:
                raise
            return None

    def _get(self, *options: Any) -> Operation[Any]:
        if self.is_lookup and self.trusts_lookups and self.id:
            # A visitor may have sent the id in a body or a token, so only the visitor's other devices are exempt.
            viewer, address = self.viewer(), self.visitor.ip_arguments
            if viewer or not address:
                reply = yield from send("SESSION.GET", self.id, "ANYIP", *options)
                if not address or not reply or text(fields(reply)[2]) == viewer:
                    return reply
        return (yield from send("SESSION.GET", self.id, *options, *self.visitor.ip_arguments))

# SPDX-License-Identifier: Apache-2.0
"""The lifecycle of one request's session, for all frameworks."""
from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import redis

from . import pending_logins
from .data import Data, lifetime_entries
from .errors import SessionLimitError, logger
from .operation import Operation
from .session_writer import SessionWriter, random_id
from .users import user_id

# Bounds how long a login whose request never saves counts toward a session limit.
_PENDING_LOGIN_SECONDS = 600


class Lifecycle(SessionWriter):
    """Decides which commands a save, login, id rotation or logout needs."""

    def save(self, data: Data, *, even_if_unchanged: bool = False, renews_cookie: bool = False) -> Operation[bool]:
        """Stores the data if it changed. Returns False if another request has replaced or revoked the session.

        Use `even_if_unchanged` before resending a cookie: the write detects an id that has been replaced.
        `renews_cookie` means that the cookie gets a new expiry date, until which the session must last.
        """
        yield from self.settle()
        identity = self._identify(data)
        if self._needs_login(identity):
            return (yield from self._store_login(identity, data, may_create=self.next_id is None))
        is_login_abandoned, self.next_id = self.next_id is not None, None
        if is_login_abandoned or (identity != self._identity and not self.has_explicit_login):
            yield from self._end()
        if self._starts_over and (changes := self._format.changes(data, self._format.loads(self._base.encoded))):
            dict.clear(data)
            data.update(changes)
            self.is_detached = False
        if self.is_detached:
            yield from self._fail_if_lost(data)
            return False
        if self.id is None:
            if data:
                yield from self.create(data)
            return True
        encoded = self._base.encode(data)
        needs_lifetime = renews_cookie and self.has_new_id and self._lifetime_changes(data, renews_cookie)
        if encoded == self._base.encoded and not (even_if_unchanged or self._is_renamed or needs_lifetime):
            return True
        if identity is not None and self.user is None:
            # The session was stored without its user. This is not a login, so it cannot revive a revoked session.
            return (yield from self._regenerate(random_id(), data, identity, self._device_arguments))
        is_stored = yield from self._update(data, encoded, renews_cookie)
        self.unchanged_guest_id = None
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
                yield from self._create(random_id(), data, None, self._new_session_arguments(data))
        except redis.RedisError as error:
            logger.warning("Cannot clean up the session of a failed request; no browser has its id: %s", error)
        self._is_provisional = False

    def create(self, data: Data) -> Operation[None]:
        """Stores the data as a new session, even if it is empty."""
        if self.next_id:
            yield from self.save(data)
            return
        self._is_clearing = False
        user = self._identify(data)
        arguments = self._login_arguments(data) if user else self._new_session_arguments(data)
        yield from self._create(self._new_id(), data, user, arguments)

    def final_id(self, data: Data) -> Operation[str]:
        """Returns the id that the session has once this data is saved."""
        yield from self.settle()
        if self.next_id:
            return self.next_id
        if self.id and (self.has_explicit_login or not self.changes_identity(data)):
            return self.id
        self._promised_id = self._promised_id or random_id()
        return self._promised_id

    def _new_id(self) -> str:
        promised, self._promised_id = self._promised_id, None
        return promised or random_id()

    # Changing the id

    def begin_login(self, data: Data, login_keys: Sequence[str] = ()) -> Operation[None]:
        """Indexes the session under the user whom the data identifies, so that a revocation finds it from now on.

        The identity is not stored yet: the next save does that, with all other changes and under `next_id`. Raises
        `SessionLimitError` if the login is rejected.

        If `login_keys` names the keys that hold the login, a guest's other changes are stored now, for lookups.
        """
        yield from self.settle()
        name = user_id(self._identify(data))
        if self.options.limit:
            yield from self._index_within_limit(data, login_keys, name)
        else:
            is_repeated = name == self.user
            yield from self._index(self._new_id(), data, login_keys, name, self._login_arguments(data))
            self._lifetime, self._ttl_seconds = lifetime_entries(data), None
            self._is_provisional |= not is_repeated
        self.user = name
        self._reserve_login_id()

    def _index_within_limit(self, data: Data, login_keys: Sequence[str], user: str) -> Operation[None]:
        """Only a stored login may evict another session or keep a place, so the save has to change the id again."""
        limit = self._limit_arguments if self.options.limit_policy == "reject" else []
        # A session that is already indexed only has to prove that it is live.
        if user == self.user and not limit and (yield from self._change_id(random_id(), *self.visitor.ip_arguments)):
            return
        arguments = ["IDLE", _PENDING_LOGIN_SECONDS, *self._device_arguments, *limit]
        try:
            yield from self._index(random_id(), data, login_keys, user, arguments)
        except SessionLimitError:
            yield from self._log_out_former_user(data)
            raise
        self._is_provisional = True

    def _index(
        self, new_id: str, data: Data, login_keys: Sequence[str], user: str, arguments: list[Any],
    ) -> Operation[None]:
        if not login_keys or self.user or self._identity:
            if self.id is None or not (yield from self._change_id(new_id, "USER", user, *arguments)):
                yield from self._create(new_id, {}, user, arguments)
            return
        # Not a copy, because a conflict merges other requests' changes into the data.
        login = {key: data.pop(key) for key in login_keys if key in data}
        try:
            if self.id is None or not (yield from self._regenerate(new_id, data, user, arguments)):
                yield from self._create(new_id, data, user, arguments)
        finally:
            data.update(login)

    def _reserve_login_id(self) -> None:
        self.next_id = self._new_id() if self.options.limit or self.id is None else self.id
        pending_logins.add(self)

    def login(self, user: object, data: Data) -> Operation[None]:
        """Moves the data to a new id that belongs to the user. Raises `SessionLimitError` if that is rejected."""
        yield from self._store_login(user, data, may_create=True)

    def _store_login(self, user: object, data: Data, *, may_create: bool) -> Operation[bool]:
        name = user_id(user)
        yield from self.settle()
        has_final_id = self.next_id is not None and self.next_id == self.id
        # After an error, the login stays pending, so that another save cannot create a revoked session again.
        new_id = self.next_id if self.next_id and not has_final_id else self._new_id()
        try:
            if has_final_id and name == self.user and not may_create:
                is_stored = yield from self._update(data, self._base.encode(data), renews_cookie=False)
            else:
                is_stored = self.id is not None and (
                    yield from self._regenerate(new_id, data, name, self._login_arguments(data)))
            if not is_stored:
                if not may_create:
                    # The session was revoked after `begin_login`.
                    self.next_id, self._identity, self.is_discarded = None, name, True
                    return self._detach()
                yield from self._create(new_id, data, name, self._login_arguments(data))
        except SessionLimitError:
            yield from self._log_out_former_user(data)
            raise
        self.next_id = self._ttl_seconds = None
        self._has_logged_in = self._is_provisional = True
        return True

    def _log_out_former_user(self, data: Data) -> Operation[None]:
        if self.user is not None:
            yield from self.logout()
            dict.clear(data)

    def rotate(self) -> Operation[None]:
        """Changes the id and keeps the stored data, the user and the absolute lifetime."""
        self._promised_id = None
        yield from self.settle()
        if self.id is not None:
            self._starts_over = self._has_former_data and not (self.user or self._identity)
            yield from self._change_id(random_id(), *self.visitor.ip_arguments)
            if self.next_id:
                self._reserve_login_id()
        elif self._was_superseded:
            self.is_detached = False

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

    def delete(self, session_id: str) -> Operation[None]:
        """Revokes any session. If that ends this request's pending login, only `create` can store it again."""
        if (yield from self.destroy(session_id)) and session_id == self.next_id:
            self.next_id, self._identity, self.is_discarded = None, self.user, True
            self._detach()

    def save_and_release(self, data: Data | None) -> Operation[bool]:
        """Lets the next request start, and see the changes so far. Returns whether there were any.

        A pending login or logout is stored only with the response, so that request keeps its lock.
        """
        has_changes = data is not None and self.id is not None and not self.is_unchanged(data)
        if data is not None and has_changes:
            if self.next_id or self._is_clearing or self.changes_identity(data):
                return False
            yield from self._update(data, self._base.encode(data), renews_cookie=False)
        yield from self.release()
        return has_changes

    def release(self) -> Operation[None]:
        """Releases the lock or turn. A later read, such as one in a streamed body, takes neither."""
        self._shared_keys = self._find_shared_keys()
        lock, self.lock = self.lock, None
        if lock:
            yield from lock.release()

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

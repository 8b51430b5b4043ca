# SPDX-License-Identifier: Apache-2.0
"""What one request knows about its session, and the command options that follow from that."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .baseline import Baseline
from .data import Data, DataFormat, lifetime_entries
from .errors import logger
from .lock import SessionLock
from .lock_policy import policy_of
from .migration import PreviousStore
from .operation import text
from .options import Options
from .visitor import Visitor

# A read extends the idle timeout at least this often.
SLIDE_SECONDS = 60


class SessionState:
    """Tracks what is stored for one session, without sending commands. The framework owns the data and passes it in."""

    def __init__(
        self, cookie: str | None, options: Options, data_format: DataFormat, previous: PreviousStore | None,
    ) -> None:
        self.options = options
        self.visitor = Visitor()
        # Whether the app has remember-me cookies of any kind.
        self.has_remember_me = options.has_remember_me
        self.lock: SessionLock | None = None
        self.policy = policy_of(options)
        # The lock is about to be released, so a write may do that too.
        self.is_last_save = False
        # Only a library has changed the data, as a side effect of reading it, so the save needs no check.
        self.is_incidental = False
        self.id = self.cookie = cookie or None
        # The user in whose index the daemon keeps the session.
        self.user: str | None = None
        # Another request has replaced or revoked the id, so only a login may store data or send a cookie.
        self.is_detached = False
        # The app has named the user, so an identity in the data does not decide who is logged in.
        self.has_explicit_login = False
        # The id of a login that has begun. With a session limit, it exists in the daemon only after the next save.
        self.next_id: str | None = None
        # The session is not the visitor's own, so reading it does not count as activity.
        self.is_lookup = False
        # Whether a lookup skips the binding check. It must not if it could be a visitor's own read after all.
        self.trusts_lookups = False
        # Returns the user who is logged in to the request that makes the lookup.
        self.viewer: Callable[[], str | None] = lambda: None
        self.is_discarded = False
        # The id that this request could not change, because it had already been replaced or revoked.
        self._lost_id: str | None = None
        # The keys that this request's other stores saved before it released its lock or turn.
        self._shared_keys: set[str] = set()
        # The id of a session that still has the data of the `GuestCookie` from which it was adopted.
        self.unchanged_guest_id: str | None = None
        self._format = data_format
        self._previous = previous
        # The id that the app has been told, for a session that the next save creates or logs in.
        self._promised_id: str | None = None
        self._is_loaded = False
        # The id was already superseded at the first read, so this request has seen none of the session's data.
        self._was_superseded = False
        # The data is from before the wait for the lock or turn, during which another request changed the id.
        self._has_former_data = False
        # A guest with such data has rotated the id, so a save stores the request's own changes as a new session.
        self._starts_over = False
        self._version = 0
        # The remaining lifetime at the last read, or None once this request has set the lifetime.
        self._ttl_seconds: float | None = None
        # The data as this request last read or wrote it, the user whom it identifies, and the lifetime that it sets.
        self._base = Baseline(data_format)
        self._identity: str | None = None
        self._lifetime: Data = {}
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
    def current_user(self) -> str | None:
        return None if self._is_clearing else self.user

    @property
    def deletes_cookie(self) -> bool:
        """An unknown id keeps its cookie, because deleting it could remove the cookie of a concurrent login."""
        return self._has_ended and self.id is None and self.cookie is not None and not self.is_detached

    @property
    def deletes_remember_cookies(self) -> bool:
        return self._has_logged_out and self.user is None

    def is_unchanged(self, data: Data) -> bool:
        is_settled = not self._is_clearing and not self._is_renamed and self.next_id is None
        return is_settled and self.id is not None and self._base.encode(data) == self._base.encoded

    def changes_identity(self, data: Data) -> bool:
        return self._identify(data) != self._identity

    def logs_in(self, data: Data) -> bool:
        """Returns whether this request has stored a login, or would do so by saving the data."""
        return self._has_logged_in or self._needs_login(self._identify(data))

    def withholds_cookie(self, header: str, *other_names: str) -> bool:
        """Returns whether a Set-Cookie header sets a remember-me cookie, which would repeat a discarded login."""
        name, _, value = header.partition(";")[0].partition("=")
        return self.is_discarded and name in (*self.options.remember_cookies, *other_names) and value not in ("", '""')

    def forget(self) -> None:
        """Treats the id as unknown."""
        self.id = self.user = self._identity = self._anonymous_data = None

    def snapshot(self) -> dict[str, Any]:
        """The attributes that a copy of the session needs to save its changes. A pending login stays the original's."""
        names = ("id", "cookie", "user", "is_detached", "_is_loaded", "_version", "_identity", "_is_clearing")
        pending = {"id": self.next_id, "_identity": self.user} if self.next_id else {}
        return {**{name: getattr(self, name) for name in names}, "_base": self._base.encoded, **pending}

    def restore(self, snapshot: dict[str, Any]) -> None:
        vars(self).update(snapshot, _base=Baseline(self._format))
        if snapshot["_base"] and (stored := Baseline.read(self._format, snapshot["_base"])):
            self._lifetime, self._base = lifetime_entries(stored[0]), stored[1]

    def _identify(self, data: Data) -> str | None:
        return self._format.user(data, self.user)

    def _needs_login(self, identity: str | None) -> bool:
        is_new = identity != self._identity or self.next_id is not None
        return identity is not None and is_new and not self.has_explicit_login

    def _note_read(self, found: list[Any], data: Data, base: Baseline) -> None:
        self._version, self.user, self._base = found[1], text(found[2]) or None, base
        self._ttl_seconds = found[3] / 1000
        self._note_stored(data, base.encoded)
        if not self._is_provisional:
            self._anonymous_data = None if self.user or self._identity else base.encoded
        if found[4]:
            self._move_to(text(found[4]))

    def _note_stored(self, data: Data, encoded: bytes) -> None:
        self._base.encoded, self._identity, self._lifetime = encoded, self._identify(data), lifetime_entries(data)

    def _move_to(self, session_id: str) -> None:
        for lock in filter(None, {self.lock, SessionLock.enclosing(self.id)}):
            lock.follow(session_id)
        self.id = session_id

    def _detach(self) -> bool:
        self.id, self.user, self._anonymous_data, self.is_detached = None, None, None, True
        return False

    # Command options

    def _idle_seconds(self, data: Data) -> int:
        seconds = int(self._format.idle_seconds(data))
        return max(1, min(seconds, self.options.absolute_seconds(seconds)))

    def _lifetime_arguments(self, data: Data) -> list[Any]:
        idle = self._idle_seconds(data)
        return ["IDLE", idle, "ABSOLUTE", self.options.absolute_seconds(idle)]

    def _lifetime_changes(self, data: Data, renews_cookie: bool) -> list[Any]:
        """Returns the options of the `SESSION.TOUCH` that makes the session last as long as its cookie, if any."""
        idle, ttl = self._idle_seconds(data), self._ttl_seconds
        has_changed = lifetime_entries(data) != self._lifetime and idle != self._idle_seconds(self._lifetime)
        # A read leaves nearly the whole idle timeout, unless the deadline is closer or a setting has changed.
        is_outdated = renews_cookie and ttl is not None and abs(idle - ttl) > min(SLIDE_SECONDS + 1, idle / 2)
        may_end_early = ttl is None or ttl < idle
        if may_end_early and self.options.days is None:
            return self._lifetime_arguments(data) if has_changed or is_outdated else []
        return ["IDLE", idle] if has_changed or (is_outdated and not may_end_early) else []

    @property
    def _device_arguments(self) -> list[str]:
        return self.visitor.device_arguments(self.has_remember_me)

    def _lookup_arguments(self, data: Data) -> list[Any]:
        return [*self._lifetime_arguments(data), *Visitor().device_arguments(self.has_remember_me)]

    def _new_session_arguments(self, data: Data) -> list[Any]:
        return [*self._lifetime_arguments(data), *self._device_arguments]

    def _adoption_arguments(self, data: Data) -> list[Any]:
        return self._lookup_arguments(data) if self.is_lookup else self._new_session_arguments(data)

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

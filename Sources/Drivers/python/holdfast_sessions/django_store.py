# SPDX-License-Identifier: Apache-2.0
"""Django's session engine."""
from __future__ import annotations

import dataclasses
import json
import sys
from collections.abc import Awaitable, Callable
from typing import Any

import redis
from asgiref.sync import sync_to_async
from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase, UpdateError
from django.contrib.sessions.serializers import JSONSerializer
from django.http import HttpRequest

from . import django_caller, django_settings
from .data import EXPIRY_KEY, Data, DataFormat
from .django_caller import visitor_of
from .django_connection import new_lock, run
from .errors import SessionLimitError
from .lifecycle import Lifecycle
from .lock_policy import policy_of
from .operation import Operation, T

_JSON_DECODER = json.JSONDecoder()
_LOGIN_KEYS = (auth.SESSION_KEY, auth.BACKEND_SESSION_KEY, auth.HASH_SESSION_KEY)
_REQUEST_ATTRIBUTES = ("_state", "_request", "_caller", "_rejection", "failure", "is_locking", "_may_lock")
_USE_PICKLE = 'To store such values, set SESSION_SERIALIZER = "holdfast_django.PickleSerializer".'


class SessionStore(SessionBase):
    """The session engine. It reads on first use, and merges concurrent changes key by key."""

    # Inherited methods that Django's type stubs omit.
    _get_session: Callable[..., Data]
    _aget_session: Callable[..., Awaitable[Data]]
    _validate_session_key: Callable[[str | None], bool]

    def __init__(self, session_key: str | None = None) -> None:
        data_format = DataFormat(self._dumps, self._loads, self._idle_seconds, auth.SESSION_KEY, auth.SESSION_KEY,
                                 json_decoder=self._json_decoder)
        self._state = Lifecycle(session_key, django_settings.options(), data_format, django_settings.previous_store())
        super().__init__(session_key)
        #: Whether reading locks the session. Only the middleware sets it, because it also releases the lock.
        self.is_locking = False
        # Whether a read takes a turn, and a view's `session_lock` takes effect.
        self._may_lock = False
        #: The error of the last operation, if it failed.
        self.failure: redis.RedisError | None = None
        self._rejection: SessionLimitError | None = None
        self._request: HttpRequest | None = None
        self._caller = caller = django_caller.current()
        self._state.is_lookup = caller is None or bool(session_key and not caller.has_sent(session_key))
        if caller is None or self._state.is_lookup:
            self._state.trusts_lookups = django_caller.knows_all_visitors()
            self._state.viewer = self._viewer
        elif caller.first_store is None:
            caller.first_store = self
        self._is_logging_in = self._has_assigned = self._has_set_expiry = False

    def __getstate__(self) -> tuple[Data, Data]:
        """A copy or a pickle is another store for the same session, without the request and its lock."""
        attributes = {name: value for name, value in vars(self).items() if name not in _REQUEST_ATTRIBUTES}
        return attributes, self._state.snapshot()

    def __setstate__(self, state: tuple[Data, Data]) -> None:
        attributes, snapshot = state
        SessionStore.__init__(self, snapshot["id"])
        vars(self).update(attributes)
        self._state.restore(snapshot)

    @property
    def session_key(self) -> str | None:
        # Apps often create a session if there is no key, which would replace the cookie of a concurrent login.
        return self._state.next_id or (self._state.cookie if self._state.is_detached else self._state.id)

    @property
    def _session_key(self) -> str | None:
        return self._state.id

    @_session_key.setter
    def _session_key(self, value: str | None) -> None:
        self._state.id = value if self._validate_session_key(value) else None

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, value)
        self._has_assigned = True
        self._has_set_expiry |= key == EXPIRY_KEY
        # auth.login() assigns the user first and the hash last. The login is stored when the session is saved, but
        # user_logged_in must see the final id and must not be sent for a rejected login.
        if key == auth.SESSION_KEY:
            self._is_logging_in = True
        elif key == auth.HASH_SESSION_KEY and self._is_logging_in and auth.SESSION_KEY in self:
            self._is_logging_in = False
            self._begin_login()

    async def aset(self, key: str, value: Any) -> None:
        if key == auth.HASH_SESSION_KEY:
            await sync_to_async(self.__setitem__)(key, value)
        else:
            await self._aget_session()
            self[key] = value

    def load(self) -> Data:
        if self.failure and self._request is not None:
            # Another attempt could make the request wait for another timeout.
            raise self.failure
        if (self.is_locking or self._may_lock) and not self._state.lock:
            options = self._state.options
            if self.is_locking != bool(options.lock):
                options = dataclasses.replace(options, lock=self.is_locking)
            policy = policy_of(options, *django_caller.route_of(self._request))
            self._state.lock = new_lock(options, lambda: policy)
        data = self._run(self._state.load())
        # A fixed expiry date must not slide with the idle timeout.
        if data.get(EXPIRY_KEY) and self._idle_seconds(data) <= 0:
            self.delete()
            self._state.forget()
            return {}
        return data

    def save(self, must_create: bool = False) -> None:
        data = self._get_session(no_load=must_create)
        renews = not self.get_expire_at_browser_close()
        if not must_create and not self._run(self._state.save(data, even_if_unchanged=True, renews_cookie=renews)):
            raise UpdateError
        if must_create or self.session_key is None:
            self._run(self._state.create(data))

    def create(self) -> None:
        self.save(must_create=True)
        self.modified = True

    def cycle_key(self) -> None:
        if _is_called_by_login():
            return
        data = self._get_session()
        self._run(self._state.rotate())
        if self.session_key is None and not self._state.is_detached:
            self._run(self._state.create(data))
        self.modified = True

    async def acycle_key(self) -> None:
        if not _is_called_by_login():
            await sync_to_async(self.cycle_key)()

    def clear(self) -> None:
        super().clear()
        # Outside a request, such as for a test client's session, no response would carry a new id.
        self._state.clear(keeps_anonymous_id=self._request is None)

    def flush(self) -> None:
        self._run(self._state.logout())
        super().clear()

    async def aflush(self) -> None:
        await sync_to_async(self.flush)()

    def exists(self, session_key: str | None) -> bool:
        return self._run(self._state.exists(session_key))

    def delete(self, session_key: str | None = None) -> None:
        if key := session_key or self.session_key:
            self._run(self._state.delete(key))

    def release(self) -> None:
        """Saves the changes so far, and releases the session's lock or turn early."""
        self.is_locking = self._may_lock = False
        self._run(self._state.save_and_release(getattr(self, "_session_cache", None)))

    def _release(self) -> None:
        self.is_locking = self._may_lock = False
        if self._state.lock:
            run(self._state.release())

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because Redis expires sessions."""

    def _viewer(self) -> str | None:
        session = self._caller and self._caller.session
        return session._state.user if isinstance(session, SessionStore) else None

    def _begin_login(self) -> None:
        data = self._get_session()
        try:
            self._run(self._state.begin_login(data, _LOGIN_KEYS))
        except Exception:
            for key in _LOGIN_KEYS:
                data.pop(key, None)
            raise

    def _continue_as_guest(self) -> None:
        """Revokes the session but keeps its other data, which the running view may still use."""
        for key in _LOGIN_KEYS:
            self.pop(key, None)
        self._run(self._state.logout())

    def _settle(self) -> None:
        self._get_session()
        self._run(self._state.settle())

    def _skip_redundant_save(self) -> None:
        """Assigning unchanged values needs no write. `modified = True` and `set_expiry` still refresh the cookie."""
        self._settle()
        is_refresh = not self._state.has_new_id and (self._has_set_expiry or not self._has_assigned)
        if not is_refresh and self._state.is_unchanged(self._get_session()):
            self.modified = False

    def _run(self, operation: Operation[T]) -> T:
        if self._request is not None:
            self._state.visitor = visitor_of(self._request)
        elif self._caller is not None:
            self._state.visitor = self._caller.visitor()
            # An app can make any store the request's session.
            self._state.is_lookup &= self._caller.session is not self
        try:
            return run(operation)
        except redis.RedisError as error:
            self.failure = error
            raise
        except SessionLimitError as error:
            self._rejection = error
            raise

    def _dumps(self, data: Data) -> bytes:
        try:
            return bytes(self.serializer().dumps(data))
        except TypeError as error:
            if self.serializer is JSONSerializer:
                raise TypeError(f"{error}. {_USE_PICKLE}") from error
            raise

    def _loads(self, encoded: bytes) -> Any:
        return self.serializer().loads(encoded)

    def _json_decoder(self) -> json.JSONDecoder | None:
        return _JSON_DECODER if self.serializer is JSONSerializer else None

    def _idle_seconds(self, data: Data) -> float:
        return float(self.get_expiry_age(expiry=data.get(EXPIRY_KEY)))


def _is_called_by_login() -> bool:
    """Django's login rotates the key just before it assigns the user, which changes the key anyway."""
    frame = sys._getframe(2)
    return frame.f_globals is vars(auth) and frame.f_code.co_name in ("login", "alogin")

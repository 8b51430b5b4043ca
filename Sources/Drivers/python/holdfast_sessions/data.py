# SPDX-License-Identifier: Apache-2.0
"""How a framework encodes session data, and what the data says about the session."""
from __future__ import annotations

import functools
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, Union

from .errors import ConfigurationError, logger

Data = dict[str, Any]
# The session key that holds the user's id, or a function that derives the id from the data. False means that only
# the driver's `login` names users.
UserKey = Union[str, Callable[[Mapping[str, Any]], object], Literal[False], None]

# Flask and Starlette keep the lifetime of a single session under this key, in seconds.
LIFETIME_KEY = "_lifetime"
# Django's name for it.
EXPIRY_KEY = "_session_expiry"
# The last write wins for these: the lifetimes, the mark that Flask-Login sets on reads, and flash messages.
BOOKKEEPING_KEYS = (LIFETIME_KEY, EXPIRY_KEY, "_fresh", "_flashes", "_messages")
_MISSING = object()


def require_user_key(user_key: object) -> None:
    """A login that the driver cannot see would keep its session id, and survive a logout everywhere."""
    if not (user_key is False or callable(user_key) or (isinstance(user_key, str) and user_key)):
        raise ConfigurationError(
            "The Holdfast setting user_key (HOLDFAST_USER_KEY) must be the session key that holds the user's id, such "
            'as "user_id", or False if the app has no logins or calls the driver\'s login().')


@functools.cache
def warn_about_zero() -> None:
    """Logs once per process."""
    logger.warning("The user id 0 under user_key (HOLDFAST_USER_KEY) counts as a guest. Set guest_ids "
                   "(HOLDFAST_GUEST_IDS) to [] if it is a real user, or else to [0].")


@dataclass(frozen=True)
class DataFormat:
    dumps: Callable[[Data], bytes]
    loads: Callable[[bytes], Any]
    # Depends only on the keys that `lifetime_entries` returns.
    idle_seconds: Callable[[Data], float]
    user_key: UserKey
    # A key that the framework sets only at a login.
    login_key: str | None = None
    guest_ids: Sequence[object] | None = None
    # Returns a decoder that parses each value as `loads` does, if `dumps` and `loads` are the framework's own JSON.
    json_decoder: Callable[[], json.JSONDecoder | None] = lambda: None

    def decode(self, encoded: bytes) -> Data | None:
        """Returns None if the data is unreadable."""
        try:
            data = self.loads(encoded)
            cause = f"found {type(data).__name__} instead of a dictionary"
        except Exception as error:
            # The message can quote the data.
            data, cause = None, type(error).__name__
        if isinstance(data, dict):
            return data
        logger.error(
            "Cannot decode a stored session (%s); treating its id as unknown. Check that all apps that share this "
            "cookie use the same serializer.", cause)
        return None

    def convert(self, read: Callable[[], Any]) -> tuple[Data, bytes] | None:
        """Returns the session that `read` takes from another store, and its encoding. Returns None if it has none."""
        try:
            data = read()
            if not isinstance(data, dict):
                raise TypeError
            encoded = self.dumps(data)
            # The old record is about to be deleted.
            self.loads(encoded)
            return data, encoded
        except Exception as error:
            logger.error(
                "Cannot decode or convert a session of the previous store (%s); leaving it unchanged. Check the "
                "migration settings, and that the session serializer supports all stored values.", type(error).__name__)
            return None

    def user(self, data: Data, owner: str | None = None) -> str | None:
        """Returns the id of the user whom the data identifies.

        A guest id, by default 0, is a user only after the framework's login, or as the session's `owner`.
        """
        if not self.user_key:
            return None
        user = self.user_key(data) if callable(self.user_key) else data.get(self.user_key)
        if not user and str(user) != "0" and self.login_key and not callable(self.user_key):
            # The framework's own logins count even if the app has named another key.
            user = data.get(self.login_key)
        name = str(user)
        if not user and name != "0":
            return None
        guests = ["0"] if self.guest_ids is None else map(str, self.guest_ids)
        if name not in guests or name == owner or self.login_key in data:
            return name
        if self.guest_ids is None:
            warn_about_zero()
        return None

    def changes(self, data: Data, base: Data) -> Data:
        return {key: value for key, value in data.items() if self._member(data, key) != self._member(base, key)}

    def changed_keys(self, data: Data, base: Data) -> list[str]:
        return [key for key in {**base, **data} if self._member(data, key) != self._member(base, key)]

    def overlap(self, data: Data, base: Data, stored: Data, exempt: Sequence[str]) -> str | None:
        """Returns a key of `base` that both have changed, unless they agree on a string, boolean or empty value."""
        for key in self.changed_keys(data, base):
            mine, theirs = self._member(data, key), self._member(stored, key)
            value = data.get(key)
            is_empty = value is None or (isinstance(value, (list, dict)) and not value)
            is_agreed = mine == theirs and (is_empty or isinstance(value, (str, bool)))
            if theirs != self._member(base, key) and key not in exempt and not is_agreed:
                return key
        return None

    def rebase(self, data: Data, base: Data, stored: Data) -> None:
        """Updates `data` with the changes from `base` to `stored`, except for keys that `data` has changed too."""
        for key in base.keys() | stored.keys():
            if self._member(data, key) != self._member(base, key):
                continue
            if key not in stored:
                data.pop(key, None)
            elif self._member(stored, key) != self._member(base, key):
                data[key] = stored[key]

    def _member(self, data: Data, key: str) -> object:
        # Encoded values tell 1 from True.
        return self.dumps({key: data[key]}) if key in data else _MISSING


def lifetime_entries(data: Data) -> Data:
    return {key: data[key] for key in (LIFETIME_KEY, EXPIRY_KEY) if key in data}


def custom_lifetime(data: Mapping[str, Any]) -> int | None:
    """Returns the lifetime that a request has set for this session."""
    seconds = data.get(LIFETIME_KEY)
    return seconds if type(seconds) is int and seconds > 0 else None

# SPDX-License-Identifier: Apache-2.0
"""Errors, and the HTTP responses that stand for them. Errors from the daemon remain redis-py exceptions."""
from __future__ import annotations

import logging
from typing import NamedTuple, NoReturn

import redis

logger = logging.getLogger("holdfast_sessions")

# A failover can lose an UNREPLICATED write, so the request must not report success.
_OUTAGE_CODES = ("NOMASTER", "OVERLOADED", "UNCERTAIN", "LOCKBUSY", "UNREPLICATED")


class ConfigurationError(ValueError):
    """A setting is invalid."""


class SessionLimitError(Exception):
    """A login was rejected because the user has reached the session limit. The visitor is logged out."""


class SessionConflictError(Exception):
    """A change was not stored because other requests kept changing the session."""


class SessionUnavailableError(redis.RedisError):
    """An outage that the driver met, as opposed to an error of the app's own Redis client."""


# The redis-py class comes first, so that an app's handler for it takes precedence over the driver's.
class _AuthenticationError(redis.AuthenticationError, SessionUnavailableError):
    pass


class _ConnectionError(redis.ConnectionError, SessionUnavailableError):
    pass


class _TimeoutError(redis.TimeoutError, SessionUnavailableError):
    pass


class _ResponseError(redis.ResponseError, SessionUnavailableError):
    pass


class SessionBusyError(_ResponseError):
    """Another request held the session's lock for too long, changed the same key, or replaced the id."""


def raise_as_own(error: redis.RedisError) -> NoReturn:
    """Raises an error of the driver's connection. An outage keeps its redis-py class."""
    if error_code(error) == "LOCKBUSY":
        raise SessionBusyError(*error.args) from error
    if is_outage(error):
        for own in (_AuthenticationError, _ConnectionError, _TimeoutError, _ResponseError):
            if isinstance(error, own.__bases__[0]):
                raise own(*error.args) from error
    raise error


def error_code(error: BaseException | None) -> str | None:
    """Returns the code of an error reply, such as `NOSESSION`, or None for any other exception."""
    return str(error).partition(" ")[0] if isinstance(error, redis.ResponseError) else None


def is_unstorable(error: BaseException | None) -> bool:
    """Returns whether the daemon will never accept a session, because of its size or its user id."""
    return error_code(error) == "TOOBIG" or (isinstance(error, redis.ResponseError) and " user ID " in str(error))


def is_password_error(error: BaseException | None) -> bool:
    # redis-py 4.3 does not know WRONGPASS.
    return isinstance(error, redis.AuthenticationError) or error_code(error) == "WRONGPASS"


def is_outage(error: BaseException | None) -> bool:
    """Returns whether the error means that sessions are temporarily unavailable."""
    is_unreachable = isinstance(error, (redis.ConnectionError, redis.TimeoutError)) or is_password_error(error)
    return is_unreachable or error_code(error) in _OUTAGE_CODES


class ErrorPage(NamedTuple):
    status: int
    text: str
    headers: dict[str, str]


def error_page(error: BaseException | None) -> ErrorPage | None:
    """Returns the default response to an error, or None if the framework should handle it."""
    if isinstance(error, SessionUnavailableError):
        text = "The service is temporarily unavailable. You are still logged in; please try again in a moment."
        return ErrorPage(503, text, {"Retry-After": "2", "Cache-Control": "no-store"})
    if isinstance(error, SessionLimitError):
        text = "You are logged in on too many devices. Log out on one of them and try again."
        return ErrorPage(409, text, {"Cache-Control": "no-store"})
    return None

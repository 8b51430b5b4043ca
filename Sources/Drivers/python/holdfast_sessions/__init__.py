# SPDX-License-Identifier: Apache-2.0
"""The framework-independent core of `holdfast_django`, `holdfast_flask` and `holdfast_starlette`.

Only the names that this module exports are public.
"""
from .errors import (
    ConfigurationError, SessionBusyError, SessionConflictError, SessionLimitError, SessionUnavailableError, is_outage,
)
from .events import RevocationEvent
from .fallback import FallbackSession
from .memory import clear_memory
from .remember_me import RememberMeError
from .users import Device, Revocation

__version__ = "2.0.0"
__all__ = [
    "ConfigurationError", "Device", "FallbackSession", "RememberMeError", "Revocation", "RevocationEvent",
    "SessionBusyError", "SessionConflictError", "SessionLimitError", "SessionUnavailableError", "clear_memory",
    "is_outage",
]

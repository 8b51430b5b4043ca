# SPDX-License-Identifier: Apache-2.0
"""What a request reveals about the visitor's device."""
from __future__ import annotations

import functools
import ipaddress
import json
from typing import NamedTuple

_USER_AGENT_LENGTH_MAX = 256


class Visitor(NamedTuple):
    ip: str | None = None
    user_agent: str | None = None
    # Only Flask-Login reveals whether a device has a remember-me cookie.
    is_known_unremembered: bool = False

    @classmethod
    def from_request(cls, address: str | None, user_agent: str | None) -> Visitor:
        """Drops an address that is not an IP address, such as the peer of a Unix socket."""
        return cls(_ip(address or ""), user_agent[:_USER_AGENT_LENGTH_MAX] if user_agent else None)

    @property
    def ip_arguments(self) -> list[str]:
        return ["IP", self.ip] if self.ip else []

    def device_arguments(self, has_remember_me: bool) -> list[str]:
        """`has_remember_me` describes the app, and tells `holdfast sessions logout` that a cookie can undo it."""
        agent = {"userAgent": self.user_agent} if self.user_agent else {}
        app = {"remember_me": True} if has_remember_me else {}
        remembered = {"remembered": "no"} if self.is_known_unremembered else {}
        return [*self.ip_arguments, "META", json.dumps({**agent, **app, **remembered})]


@functools.lru_cache(maxsize=1024)
def _ip(address: str) -> str | None:
    try:
        return str(ipaddress.ip_address(address.partition("%")[0]))
    except ValueError:
        return None

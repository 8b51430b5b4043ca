# SPDX-License-Identifier: Apache-2.0
"""The HTTP headers that protect the session cookie."""
from __future__ import annotations

import re
from typing import Any

# A quoted argument can contain commas.
_DIRECTIVE = re.compile(r'(?:[^,"]|"[^"]*")+')
# Proxies obey these, and headers such as CDN-Cache-Control, in preference to Cache-Control.
_PROXY_HEADERS = ("surrogate-control", "edge-control", "x-accel-expires")


def is_https(scheme: str | None, forwarded_proto: str | None) -> bool:
    """Trusts X-Forwarded-Proto from anyone, because a false claim only restricts the sender's own cookie."""
    return scheme == "https" or (forwarded_proto or "").partition(",")[0].strip().lower() == "https"


def make_private(headers: Any) -> None:
    """Keeps a response out of shared caches. `headers` are those of a Django, Werkzeug or Starlette response."""
    values = headers.getlist("Cache-Control") if hasattr(headers, "getlist") else [headers.get("Cache-Control", "")]
    kept = [directive for value in values for directive in map(str.strip, _DIRECTIVE.findall(value))
            if directive.partition("=")[0].lower() not in ("", "public", "s-maxage", "private")]
    headers["Cache-Control"] = ", ".join(kept if "no-store" in kept else [*kept, "private"])
    for name in {name.lower() for name in headers.keys()}:
        if name in _PROXY_HEADERS or name.endswith("-cache-control"):
            del headers[name]

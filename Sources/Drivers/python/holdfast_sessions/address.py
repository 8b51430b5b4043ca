# SPDX-License-Identifier: Apache-2.0
"""Translates the address and the connection settings into redis-py's connection arguments."""
from __future__ import annotations

import os
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import redis

from . import ignored
from .errors import ConfigurationError
from .options import Options

# redis-py 4 speaks only RESP2 and has no `protocol` argument; redis-py 8 defaults to RESP3.
PROTOCOL = {"protocol": 2} if int(redis.__version__.partition(".")[0]) >= 5 else {}

_TLS_PARAMETERS = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")
_INVALID = (
    "The Holdfast address is invalid. Use a socket path, unix:///path, redis://[:password@]host:port, "
    "rediss://[:password@]host:port or memory://, and percent-encode special characters in the password."
)


@dataclass(frozen=True)
class Address:
    scheme: str
    # For logs: has no password.
    description: str
    arguments: dict[str, Any] = field(repr=False)
    selector: str | None = None

    @classmethod
    def parse(cls, options: Options) -> Address:
        """Raises `ConfigurationError` if the address or the protocol is unusable."""
        url = os.fspath(options.url)
        if url == "memory://":
            return cls("memory", url, {}, options.selector)
        scheme, arguments = _parse(url)
        if arguments.pop("db", None) is not None:
            ignored.warn("the database number in its URL", ignored.USE_NAMESPACE)
        if options.protocol == 3 and not PROTOCOL:
            raise ConfigurationError("RESP3 requires redis-py 5 or later. Upgrade it or set the protocol to 2.")
        if PROTOCOL:
            arguments["protocol"] = options.protocol
        if options.password:
            arguments["password"] = options.password
        arguments["socket_timeout"] = options.timeout
        if scheme == "unix":
            return cls(scheme, arguments["path"], arguments, options.selector)
        arguments["socket_connect_timeout"] = options.timeout
        return cls(scheme, f"{arguments['host']}:{arguments['port']}", arguments, options.selector)

    def connection_class(self, module: Any) -> Any:
        """Returns the class for this address from `redis` or `redis.asyncio`."""
        names = {"unix": "UnixDomainSocketConnection", "redis": "Connection", "rediss": "SSLConnection"}
        return getattr(module, names[self.scheme])


def _parse(url: str) -> tuple[str, dict[str, Any]]:
    if "://" not in url:
        return "unix", {"path": url}
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        # urllib's message can quote part of the password.
        raise ConfigurationError(_INVALID) from None
    arguments: dict[str, Any] = dict(parse_qsl(parts.query))
    if parts.fragment or not arguments.keys() <= {"db", *(_TLS_PARAMETERS if parts.scheme == "rediss" else ())}:
        raise ConfigurationError(_INVALID)
    if parts.scheme == "unix" and parts.path and not parts.hostname:
        arguments["path"] = unquote(parts.path)
    elif parts.scheme in ("redis", "rediss") and parts.hostname and (parts.path[1:] or "0").isdigit():
        arguments.update(host=parts.hostname, port=port or 6379)
        if parts.path[1:]:
            arguments.setdefault("db", parts.path[1:])
    else:
        raise ConfigurationError(_INVALID)
    if parts.scheme == "rediss":
        # redis-py before version 6 does not check the host name by default.
        arguments["ssl_check_hostname"] = True
    for name, value in (("username", parts.username), ("password", parts.password)):
        if value:
            arguments[name] = unquote(value)
    return parts.scheme, arguments

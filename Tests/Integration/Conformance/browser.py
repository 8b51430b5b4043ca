# SPDX-License-Identifier: Apache-2.0
"""An HTTP client with a cookie jar, which speaks the conformance apps' protocol."""
import contextlib
import email.utils
import http.client
import json
import time
import urllib.parse
from dataclasses import dataclass

# Shorter than a session lock's 30 s, so that a lock that was never released fails the request.
TIMEOUT_SECONDS = 25


class Failure(Exception):
    """A driver broke the contract."""


def expect(actual, expected, what):
    if actual != expected:
        raise Failure(f"{what}: expected {expected!r}, got {actual!r}")


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes
    cookies: dict  # The cookies that the response sets. None means deleted.


def cookie_attributes(header: str) -> dict[str, str]:
    return {key.strip().lower(): text for key, _, text in (each.partition("=") for each in header.split(";")[1:])}


def parse_cookie(header):
    name, _, value = header.split(";")[0].strip().partition("=")
    options = cookie_attributes(header)
    if "max-age" in options:
        is_deleted = int(options["max-age"]) <= 0
    else:
        # The margin keeps a cookie with a short lifetime from counting as deleted on a slow machine.
        expires = email.utils.parsedate_tz(options.get("expires", "").replace("-", " "))
        is_deleted = expires is not None and email.utils.mktime_tz(expires) < time.time() - 60
    return name, None if is_deleted or value in ("", '""') else value


class Browser:
    """Keeps cookies until the server deletes them, so that only the server decides when a session expires."""

    def __init__(self, app, cookies=(), address="127.0.0.1", agent="conformance", route="/do"):
        self.app, self.cookies, self.address, self.agent, self.route = app, dict(cookies), address, agent, route
        self.headers = {}

    def copy(self, app=None, address=None, route=None):
        """Another client with the same cookies, such as a thief or a request that is already in flight."""
        return Browser(app or self.app, self.cookies, address or self.address, self.agent, route or self.route)

    def send(self, *steps, timeout=TIMEOUT_SECONDS):
        """Returns the open connection, without reading the response."""
        headers = {"User-Agent": self.agent, **self.headers}
        if self.cookies:
            headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        connection = http.client.HTTPConnection("127.0.0.1", self.app.port, timeout, (self.address, 0))
        connection.request("GET", f"{self.route}?steps={urllib.parse.quote(json.dumps(steps), safe='')}",
                           headers=headers)
        return connection

    def request(self, *steps, timeout=TIMEOUT_SECONDS):
        try:
            with contextlib.closing(self.send(*steps, timeout=timeout)) as connection:
                reply = connection.getresponse()
                cookies = dict(map(parse_cookie, reply.headers.get_all("Set-Cookie", [])))
                response = Response(reply.status, reply.headers, reply.read(), cookies)
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"no response to {steps}: {error!r}") from error
        self.cookies = {name: value for name, value in {**self.cookies, **cookies}.items() if value is not None}
        return response

    def do(self, *steps, timeout=TIMEOUT_SECONDS):
        """Runs the steps in one request that must succeed, and returns their results."""
        response = self.request(*steps, timeout=timeout)
        if response.status != 200:
            raise Failure(f"status {response.status} for {steps}: {response.body[:300]!r}")
        try:
            return json.loads(response.body)
        except ValueError as error:
            raise Failure(f"the response to {steps} is not JSON: {response.body[:300]!r}") from error

    def get(self, key):
        return self.do(["get", key])[0]

    def user(self):
        return self.do(["user"])[0]

    def devices(self):
        return self.do(["devices"])[0]

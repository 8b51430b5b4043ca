# SPDX-License-Identifier: Apache-2.0
"""Calls an ASGI app directly, because Starlette's test client needs a different HTTP library in each version."""
import asyncio

import support


class Browser:
    def __init__(self, app, **cookies):
        self.app, self.cookies = app, cookies
        self.status = self.headers = self.messages = None

    async def get(self, path="/", kind="http"):
        """Returns the body. The status and the headers are recorded even if the app then raises an exception."""
        header = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        scope = {"type": kind, "method": "GET", "path": path, "query_string": b"", "client": ("127.0.0.1", 1),
                 "headers": [(b"cookie", header.encode())]}
        self.messages, incoming = [], asyncio.Queue()
        incoming.put_nowait({"type": "http.request" if kind == "http" else "websocket.connect"})

        async def send(message):
            self.messages.append(message)
            if message["type"] == "http.response.start":
                self.status, self.headers = message["status"], message["headers"]
                changed = support.cookies(value.decode() for name, value in self.headers if name == b"set-cookie")
                self.cookies = {name: value for name, value in {**self.cookies, **changed}.items() if value}
        await self.app(scope, incoming.get, send)
        return b"".join(message.get("body", b"") for message in self.messages).decode()

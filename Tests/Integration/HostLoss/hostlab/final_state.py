# SPDX-License-Identifier: Apache-2.0
"""Reads what remains of a client's writes, without asking the daemon that acknowledged them."""
from typing import Any

import resp
from process_lab import poll

from .cluster_lab import HASH_TAGS
from .server import Server
from .workload import SESSION_KINDS, Client, Publisher


def _is_locked(witness: resp.Connection, session: str) -> bool:
    def attempt() -> Any:
        reply, = witness.pipeline([("SESSION.LOCK", session)])
        # Unlike other requests, a lock without WAIT does not wait for a master.
        return None if str(reply).startswith("NOMASTER") else reply

    reply = poll("a master for the witness", attempt)
    is_busy = str(reply).startswith("LOCKBUSY")
    if isinstance(reply, resp.ErrorReply) and not is_busy:
        raise reply
    return is_busy


def read(client: Client, masters: list[Server], witness: resp.Connection) -> Any:
    """`witness` leads to a new daemon, because the client's own remembers its logouts and locks."""
    if isinstance(client, Publisher):
        return client.subscribers
    if client.kind in SESSION_KINDS:
        sessions = {request.item for request in client.history if request.is_acknowledged}
        if client.kind == "lock":
            return {session for session in sessions if _is_locked(witness, session)}
        return {session for session in sessions if witness.call("SESSION.GET", session, "NOTOUCH")}
    shard = next(index for index, tag in enumerate(HASH_TAGS) if client.key.startswith(tag))
    master = masters[shard % len(masters)]
    if client.kind == "set":
        return [int(key.rpartition(b":")[2]) for key in master.ask("KEYS", f"{client.key}:*")]
    if client.kind == "counter":
        return int(master.ask("GET", client.key) or 0)
    return [int(item) for item in master.ask("LRANGE", client.key, 0, -1)]

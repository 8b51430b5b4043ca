# SPDX-License-Identifier: Apache-2.0
"""Checks the manual's optional daemon settings on a generated deployment, with the commands that they enable.

This covers the recipes whose apps cannot run here, such as WordPress and Spring. It flushes a database, which on a
cluster deletes every key.
"""
import re
from collections.abc import Callable
from pathlib import Path

import manual
import resp
import topology
from cluster_topology import ask
from generated import Generated, GeneratedCluster


def expect(found: object, expected: object) -> None:
    if found != expected:
        raise RuntimeError(f"expected {expected!r}, found {found!r}")


def tombstones(app: resp.Connection, slow_request: resp.Connection) -> None:
    app.call("SET", "sess:ann", "logged in")
    expect(app.call("TTL", "sess:ann") > 0, True)
    app.call("DEL", "sess:ann")
    slow_request.call("SET", "sess:ann", "logged in")
    expect(app.call("GET", "sess:ann"), None)


def driver_locks(waiter: resp.Connection, holder: resp.Connection) -> None:
    key = "PHPREDIS_SESSION:ann_LOCK"
    expect(holder.call("SET", key, "first", "NX", "PX", 600_000), b"OK")
    waiter.send(resp.encode("SET", key, "second", "NX", "PX", 600_000))
    holder.close()
    expect(waiter.reply(), b"OK")


def keyspace_events(app: resp.Connection, listener: resp.Connection) -> None:
    app.call("CONFIG", "SET", "notify-keyspace-events", "Egx")
    listener.call("PSUBSCRIBE", "spring:session:event:0:created:*")
    listener.call("SUBSCRIBE", "__keyevent@0__:del")
    app.call("SET", "spring:session:ann", "")
    app.call("DEL", "spring:session:ann")
    expect(listener.reply()[-1], b"spring:session:ann")


def renaming_across_slots(app: resp.Connection, reader: resp.Connection) -> None:
    app.call("HSET", "spring:session:{a}", "user", "ann")
    app.call("RENAME", "spring:session:{a}", "spring:session:{b}")
    expect(reader.call("HGET", "spring:session:{b}", "user"), b"ann")


def cache_flush(app: resp.Connection, reader: resp.Connection) -> None:
    app.call("SET", "shop:options", "cached")
    app.call("FLUSHDB")
    expect(reader.call("GET", "shop:options"), None)


Check = Callable[[resp.Connection, resp.Connection], None]
# Each check's page, and the name of the inline setting or the YAML block that it takes from there.
RECIPES: list[tuple[Check, str, str]] = [
    (tombstones, "README.md", "rewrites"),
    (driver_locks, "../guides/connect.md", "locks"),
    (keyspace_events, "spring.md", "commands.keyspaceEvents"),
    (renaming_across_slots, "spring.md", "cluster.renameAcrossSlots"),
    (cache_flush, "wordpress.md", "commands.allow"),
]


def with_recipe(configuration: str, text: str, name: str) -> str:
    section, _, key = name.partition(".")
    found = re.search(rf"`{section}\.({key}: .*?)`" if key else rf"(?s)```yaml\n{section}:\n  (.*?)\n```", text)
    if not found:
        raise RuntimeError(f"the page no longer sets {name}")
    before, _, after = configuration.partition(f"\n{section}:\n")
    return f"{before}\n{section}:\n  {found[1]}\n{after}"


def run(lab: Generated, check: Check, page: str, name: str) -> None:
    text = (manual.DIRECTORY / page).read_text(encoding="utf-8")
    for command in re.findall(r"`(ACL\sSETUSER\s[^`]+|CONFIG\sREWRITE)`", text):
        for port in lab.ports:
            ask(port, *command.split())
    path, socket = Path(lab.folder, f"{name}.yaml"), f"{lab.folder}/{name}.sock"
    path.write_text(with_recipe(Path(lab.files.of_app("holdfastd.yaml")).read_text(), text, name))
    daemon = lab.run(name, topology.holdfastd_program(), ["holdfastd", "--config", path, "--listen", socket])
    try:
        topology.wait_until("a write through the daemon", lambda: topology.ask(socket, "SET", "ready", 1))
        with resp.Connection(socket, timeout=25.0) as first, resp.Connection(socket, timeout=25.0) as second:
            check(first, second)
    finally:
        daemon.terminate()
        daemon.wait(30)


def failures(lab: Generated) -> list[str]:
    """Runs each recipe with its own daemon and the grants that its page prints, on servers that are running."""
    found = []
    for check, page, name in RECIPES:
        if isinstance(lab, GeneratedCluster) or not name.startswith("cluster."):
            try:
                run(lab, check, page, name)
            except (RuntimeError, OSError, resp.ErrorReply) as error:
                found.append(f"the recipe for {name} in {page}: {error}")
    return found

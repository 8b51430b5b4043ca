# SPDX-License-Identifier: Apache-2.0
"""Finds out what the servers' ACL denies to an app, by sending every command through the daemon."""
import random
import re
from pathlib import Path

import resp
import topology

HELLO = "__sentinel__:hello"
DENIAL = re.compile(r"NOPERM|no permissions|ACL failure|user executing the script can't", re.I)
RUN = "return redis.pcall(unpack(ARGV))"
# The daemon cannot see a channel's name if the script assembles it.
PUBLISH = "return redis.pcall('PUBLISH', ARGV[1] .. ARGV[2], '')"
# Of Celery, Socket.IO, Action Cable, Laravel, Spring Session and client-side caches.
CHANNELS = ["/1.celery.pidbox", "socket.io#/#", "_action_cable_internal", "_database_private-orders",
            "__keyevent@0__:expired", "__redis__:invalidate", "_", "__"]


def is_denied(socket, *command):
    with resp.Connection(socket, timeout=30.0) as connection:
        (reply,) = connection.pipeline([command])
    return isinstance(reply, resp.ErrorReply) and bool(DENIAL.search(str(reply)))


def table(node):
    """Each command's name, its arity, and whether it reads or writes data."""
    rows = topology.ask(node, "COMMAND")
    if len(rows[0]) > 9:
        rows = [each for row in rows for each in row[9] or [row]]
    else:
        # Redis 6.2 does not list its subcommands. Some of their help texts are reserved for administrators.
        text = Path(topology.PROJECT, "Tests/ProxyTests/Fixtures/redis-7.0-commands.txt").read_bytes()
        subcommands = re.findall(rb"(?m)^((\w+)\|(?!HELP)\S+) (-?\d+)", text)
        skipped = {container.lower() for _, container, _ in subcommands} | {b"post", b"host:"}
        rows = [row for row in rows if row[0] not in skipped]
        rows += [(name, int(arity), []) for name, _, arity in subcommands]
    return sorted((name.decode().upper(), arity, b"readonly" in flags or b"write" in flags)
                  for name, arity, flags, *_ in rows)


def denied_commands(socket, node):
    """The commands that the daemon accepts, but that fail on the ACL, directly or in a script."""
    denied, accepted = set(), 0
    for name, arity, uses_data in table(node):
        words = name.split("|")
        # Redis checks the ACL before it parses arguments, and an invalid timeout keeps a command from blocking.
        words += ["x"] * (abs(arity) - len(words))
        with resp.Connection(socket, timeout=30.0) as connection:
            (reply,) = connection.pipeline([words])
        error = str(reply) if isinstance(reply, resp.ErrorReply) else ""
        if error.startswith("DENIED"):
            continue
        accepted += 1
        is_scripted = uses_data and words[0] != "CLUSTER"
        if DENIAL.search(error) or (is_scripted and is_denied(socket, "EVAL", RUN, 1, "x", *words)):
            denied.add(name)
    assert accepted > 200, f"the daemon accepted only {accepted} commands"
    return denied


def denied_channels(socket):
    """The commands that fail on the ACL for some channel. The random ones resemble Sentinel's."""
    draw = random.Random(1)
    similar = [HELLO[:length] + "".join(draw.choices("_:abc", k=3)) for length in range(len(HELLO))]
    return {command[0] for name in CHANNELS + similar
            for command in (("PUBLISH", name, ""), ("SPUBLISH", name, ""), ("SUBSCRIBE", name), ("SSUBSCRIBE", name),
                            ("PSUBSCRIBE", name), ("PSUBSCRIBE", f"{name}*"))
            if is_denied(socket, *command)}


def expect_confined_scripts(socket, has_sentinels):
    for words in (["FLUSHALL"], ["FLUSHDB"], ["SWAPDB", 0, 1], ["SLOWLOG", "RESET"]):
        assert is_denied(socket, "EVAL", RUN, 1, "x", *words), f"a script can run {words}"
    if has_sentinels:
        assert is_denied(socket, "EVAL", PUBLISH, 0, HELLO[:5], HELLO[5:]), f"a script can publish to {HELLO}"

# SPDX-License-Identifier: Apache-2.0
"""Types a guide's commands into one redis-cli for each prompt, because a lock ends with its process."""
import contextlib
import itertools
import re
import subprocess
from collections.abc import Iterable

import excerpt

PAGES = ("Sources/Documentation/guides/locks.md", "Sources/Documentation/guides/first-session.md")
SECONDS = 120


def enter(client: "subprocess.Popen[str]", command: str) -> list[str]:
    assert client.stdin and client.stdout
    client.stdin.write(f"{command}\nECHO end\n")
    client.stdin.flush()
    lines = itertools.takewhile(lambda line: line != '"end"', map(str.strip, client.stdout))
    # After a slow command, redis-cli also prints its duration.
    return [line for line in lines if not re.fullmatch(r"\([\d.]+s\)", line)]


def failures(blocks: Iterable[tuple[int, str, str]], socket: str) -> list[tuple[int, str]]:
    """Checks blocks, given as line, language and text, up to the first that fails."""
    values: dict[str, str] = {}
    last_fencing = 0
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(subprocess.Popen(
            ["timeout", str(SECONDS), "redis-cli", "--no-raw", "-s", socket], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True)) for name in "AB"}
        for line, _, text in blocks:
            if not (steps := re.findall(r"(?m)^([AB])> (.*)\n((?:(?![AB]> ).*\n)*)", text)):
                return [(line, "the block has no command for client A or B")]
            for name, command, shown in steps:
                reply = enter(clients[name], re.sub(r"\w+…", lambda short: values[short[0]], command))
                if len(reply) != shown.count("\n") or not all(map(excerpt.matches, shown.splitlines(), reply)):
                    return [(line, f"{command}: the page shows {shown!r}, but the reply is {reply}")]
                values.update(zip(re.findall('"(.*)"', shown), re.findall('"(.*)"', "\n".join(reply)), strict=True))
                if command.startswith("SESSION.LOCK") and len(reply) == 2:
                    if (fencing := int(reply[1].split()[-1])) <= last_fencing:
                        return [(line, f"the fencing number {fencing} follows {last_fencing}")]
                    last_fencing = fencing
    return []

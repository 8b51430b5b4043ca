# SPDX-License-Identifier: Apache-2.0
"""What the Python programs of ../cluster_apps.py share. ../cluster_oracle.py describes the events."""
import json
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

# The code blocks of the app's page, in order, with the test's socket.
BLOCKS: list[str] = json.loads(os.environ["APP_BLOCKS"])
PAUSE_SECONDS = float(os.environ["APP_PAUSE_SECONDS"])
# Without a limit, a worker on a busy machine would fall further and further behind.
BACKLOG_MAX = 8


def execute(*blocks: str, **names: Any) -> dict[str, Any]:
    """Runs code from the manual, and returns the names that it defines."""
    for block in blocks:
        exec(block, names)
    return names


def record(*words: object) -> None:
    with open(os.environ["APP_EVENTS"], "a", encoding="utf-8") as file:
        file.write(" ".join(map(str, words)).replace("\n", " ") + "\n")


def backlog() -> int:
    events = Path(os.environ["APP_EVENTS"]).read_bytes()
    return events.count(b"\nack ") - events.count(b"\ndone ")


def load(send: Callable[[int], object], verify: Callable[[int], bool] | None = None, slowdown: int = 1) -> None:
    """Sends each operation once. A job records its own completion; a cache's write is done if `verify` finds it."""
    number = 0
    while not os.path.exists(os.environ["APP_STOP"]):
        time.sleep(slowdown * PAUSE_SECONDS)
        if not verify and backlog() >= BACKLOG_MAX:
            continue
        number += 1
        record("begin", number)
        try:
            send(number)
            record("ack", number)
            if verify and verify(number):
                record("done", number)
        except Exception as error:
            record("error", number, type(error).__name__, error)


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: expected {expected!r}, found {found!r}")


def main(version: str, **modes: Callable[[], object]) -> None:
    modes[sys.argv[1]]()
    print(version)

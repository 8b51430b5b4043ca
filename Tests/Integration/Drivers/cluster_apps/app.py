# SPDX-License-Identifier: Apache-2.0
"""What the Python programs of ../cluster_apps.py share. ../cluster_oracle.py describes the events."""
import itertools
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

# The code blocks of the app's page, in order, with the test's socket.
BLOCKS: list[str] = json.loads(os.environ["APP_BLOCKS"])


def execute(*blocks: str, **names: Any) -> dict[str, Any]:
    """Runs code from the manual, and returns the names that it defines."""
    for block in blocks:
        exec(block, names)
    return names


def record(*words: object) -> None:
    with open(os.environ["APP_EVENTS"], "a", encoding="utf-8") as file:
        file.write(" ".join(map(str, words)).replace("\n", " ") + "\n")


def load(send: Callable[[int], object], verify: Callable[[int], bool] | None = None, pause: float = 0.05) -> None:
    """Sends each operation once. A job records its own completion; a cache's write is done if `verify` finds it."""
    for number in itertools.count(1):
        if os.path.exists(os.environ["APP_STOP"]):
            return
        record("begin", number)
        try:
            send(number)
            record("ack", number)
            if verify and verify(number):
                record("done", number)
        except Exception as error:
            record("error", number, type(error).__name__, error)
        time.sleep(pause)


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: expected {expected!r}, found {found!r}")


def main(version: str, **modes: Callable[[], object]) -> None:
    modes[sys.argv[1]]()
    print(version)

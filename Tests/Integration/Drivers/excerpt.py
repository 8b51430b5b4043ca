# SPDX-License-Identifier: Apache-2.0
"""Compares the output that a page shows with real output.

Spacing and numbers may differ, except for 0. `…` stands for any text, also together with the start of an ID: `f9d0…`.

Usage: excerpt.py PAGE TEXT < OUTPUT, for the page's code block that contains TEXT
"""
import re
import sys
from pathlib import Path


def matches(shown: str, real: str) -> bool:
    parts = re.split(r"\w*…", " ".join(shown.split()))
    pattern = ".*".join(re.sub(r"\d*[1-9]\d*", r"\\d*[1-9]\\d*", re.escape(part)) for part in parts)
    return bool(re.search(pattern, " ".join(real.split())))


def first_missing(shown: list[str], output: str) -> str | None:
    """The output must have the lines in this order, and may have others between them."""
    remaining = iter(output.splitlines())
    return next((line for line in shown if not any(matches(line, real) for real in remaining)), None)


def block_with(text: str, page: str) -> list[str]:
    blocks = re.findall(r"(?s)```\w+\n(.*?)```", Path(page).read_text(encoding="utf-8"))
    return next(block for block in blocks if text in block).splitlines()


if __name__ == "__main__":
    if missing := first_missing(block_with(sys.argv[2], sys.argv[1]), sys.stdin.read()):
        sys.exit(f"{sys.argv[1]} shows a line that the output lacks: {missing}")

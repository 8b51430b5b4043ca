# SPDX-License-Identifier: Apache-2.0
"""What a section of the comparison is, and how its figures are printed."""
import statistics
import sys
import textwrap
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

# A section's raw results, as they are saved. `failures` lists what went wrong, if anything.
Results = dict[str, Any]


@dataclass(frozen=True)
class Options:
    rounds: int | None
    seconds: float
    idle_seconds: float
    crashes: int
    jobs: int
    events: Sequence[str]
    drivers: Sequence[str]


@dataclass(frozen=True)
class Section:
    measure: Callable[[Options], Results]
    markdown: Callable[[Results], str]
    chart: Callable[[Results], str] | None = None
    # The table for the manual. The rest of a section goes to RESULTS.md.
    headline: Callable[[Results], str] | None = None


def progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def spread(values: Iterable[float], digits: int = 0, unit: str = "") -> str:
    """The median, followed by the range unless all values look the same."""
    ordered = sorted(values)
    low, median, high = (f"{value:,.{digits}f}" for value in (ordered[0], statistics.median(ordered), ordered[-1]))
    return f"{median}{unit}" + ("" if low == high else f" ({low}–{high})")


def table(header: Sequence[str], rows: Iterable[Sequence[str]], text_columns: int = 1) -> str:
    rule = "|" + "---|" * text_columns + "--:|" * (len(header) - text_columns)
    first, *others = ("| " + " | ".join(row) + " |" for row in (header, *rows))
    return "\n".join([first, rule, *others])


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False)

# SPDX-License-Identifier: Apache-2.0
"""Rewrites the generated parts of the manual's benchmarks page, and of the page with further results."""
import re
from pathlib import Path

from . import PROJECT

PATH = PROJECT / "Sources/Documentation/benchmarks.md"
FURTHER_RESULTS = PROJECT / "Tests/Benchmarks/RESULTS.md"


def _part(name: str) -> tuple[Path, re.Match[str]]:
    for path in (PATH, FURTHER_RESULTS):
        if match := re.search(f"<!-- begin {name} -->\n(.*?)<!-- end {name} -->", path.read_text(), re.DOTALL):
            return path, match
    raise RuntimeError(f"neither {PATH} nor {FURTHER_RESULTS} has the lines <!-- begin {name} --> and "
                       f"<!-- end {name} -->; restore them")


def write(parts: dict[str, str], charts: dict[str, str]) -> None:
    for name, markdown in parts.items():
        path, match = _part(name)
        if name in charts:
            markdown = f"![Pause, errors and lost writes per client](images/{name}.svg)\n\n{markdown}"
            (path.parent / "images" / f"{name}.svg").write_text(charts[name])
        path.write_text(f"{match.string[:match.start(1)]}\n{markdown}\n\n{match.string[match.end(1):]}")

# SPDX-License-Identifier: Apache-2.0
"""Rewrites the generated parts of the manual's benchmarks page."""
import re

from . import PROJECT

PATH = PROJECT / "Sources/Documentation/benchmarks.md"


def _part(text: str, name: str) -> re.Match[str]:
    if match := re.search(f"<!-- begin {name} -->\n(.*?)<!-- end {name} -->", text, re.DOTALL):
        return match
    raise RuntimeError(f"{PATH} lacks the lines <!-- begin {name} --> and <!-- end {name} -->; restore them")


def read(name: str) -> str:
    return _part(PATH.read_text(), name)[1].strip()


def write(parts: dict[str, str], charts: dict[str, str]) -> None:
    text = PATH.read_text()
    for name, markdown in parts.items():
        if name in charts:
            markdown = f"![Pause, errors and lost writes per client](images/{name}.svg)\n\n{markdown}"
        start, end = _part(text, name).span(1)
        text = f"{text[:start]}\n{markdown}\n\n{text[end:]}"
    PATH.write_text(text)
    for name, svg in charts.items():
        (PATH.parent / "images" / f"{name}.svg").write_text(svg)

# SPDX-License-Identifier: Apache-2.0
"""Draws groups of horizontal bars as SVG, with one linear scale per column."""
from dataclasses import dataclass
from xml.sax.saxutils import escape

MARGIN, LABEL_WIDTH, COLUMN_WIDTH, BAR_WIDTH = 16, 300, 180, 120
ROW_HEIGHT, BAR_HEIGHT, GROUP_GAP = 22, 14, 14
# The image has its own background, so it stays readable if the page's theme differs from the system's.
STYLE = """
text { font: 13px sans-serif; fill: #1f2328 }
.bold { font-weight: bold }
.background { fill: #ffffff }
.bar { fill: #8c959f }
.highlight { fill: #0969da }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .background { fill: #0d1117 }
  .highlight { fill: #4493f8 }
}
"""


@dataclass(frozen=True)
class Column:
    key: str
    title: str
    digits: int = 0
    unit: str = ""


@dataclass(frozen=True)
class Row:
    label: str
    values: dict[str, float]
    is_highlighted: bool


def _text(x: float, y: int, text: str, is_bold: bool = False) -> str:
    style = ' class="bold"' if is_bold else ""
    return f'<text x="{x:.0f}" y="{y + BAR_HEIGHT - 2}"{style}>{escape(text)}</text>'


def draw(columns: list[Column], groups: dict[str, list[Row]]) -> str:
    lefts = {column: MARGIN + LABEL_WIDTH + index * COLUMN_WIDTH for index, column in enumerate(columns)}
    largest = {column: max((row.values[column.key] for rows in groups.values() for row in rows), default=0)
               for column in columns}
    shapes, y = [], MARGIN
    for title, rows in groups.items():
        shapes.append(_text(MARGIN, y, title, is_bold=True))
        shapes += [_text(left, y, column.title, is_bold=True) for column, left in lefts.items()]
        for row in rows:
            y += ROW_HEIGHT
            shapes.append(_text(MARGIN, y, row.label))
            for column, left in lefts.items():
                value = row.values[column.key]
                width = max(1, BAR_WIDTH * value / largest[column]) if value else 0
                shapes.append(f'<rect x="{left}" y="{y}" width="{width:.1f}" height="{BAR_HEIGHT}" '
                              f'class="{"highlight" if row.is_highlighted else "bar"}"/>')
                shapes.append(_text(left + width + 5, y, f"{value:,.{column.digits}f}{column.unit}"))
        y += ROW_HEIGHT + GROUP_GAP
    width, height = 2 * MARGIN + LABEL_WIDTH + len(columns) * COLUMN_WIDTH, y
    return "\n".join([
        "<!-- SPDX-License-Identifier: Apache-2.0 -->",
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        f"<title>{escape(', '.join(column.title for column in columns))}: medians per client</title>",
        f"<style>{STYLE}</style>",
        f'<rect width="{width}" height="{height}" rx="6" class="background"/>', *shapes, "</svg>", ""])

# SPDX-License-Identifier: Apache-2.0
"""Log events: their names, journal ids and fields, and the JSON log format."""
import re

from . import shapes, sources
from .lab import PROJECT, poll

# Events that every run of the planned failover produces.
PROVOKED = {"started", "drill-started", "master-switched", "cut-over-complete", "configuration-reloaded"}


def events(lab):
    for case, identifier in sources.find_all(r'case (\w+) =\s+"([0-9a-f]{32})"'):
        yield f"event {re.sub('(?=[A-Z])', '-', case).lower()}: MESSAGE_ID={identifier}"
    for identifier in re.findall(r"(?m)^-- (\w+)", (PROJECT / "systemd/holdfast.catalog").read_text()):
        yield f"catalog entry {identifier}"
    for name in sources.find_all(r'\(\s*"((?:HOLDFAST|CODE|EVENTS)_[A-Z_]+|MESSAGE|MESSAGE_ID|PRIORITY)",'):
        yield f"journal field {name}"

    daemon = lab.replicated
    daemon.call("HOLDFAST.RELOAD")

    def logged():
        rows = [row.content for row in daemon.call("HOLDFAST.EVENTS").content]
        return {row["event"].content: row for row in reversed(rows)}
    for name, row in poll(logged, lambda rows: PROVOKED <= set(rows)).items():
        if name in PROVOKED:
            yield f"logged {name}: MESSAGE_ID={row['message-id'].content}"
            yield from (f"logged {name}: field {field}" for field in row["fields"].content)

    def started():
        return [line for line in lab.standalone.log.read_text().split("\n")[:-1] if '"started"' in line]
    for line in poll(started, bool):
        yield from (f"JSON log line {fact}" for fact in shapes.by_name(shapes.from_json(line)))

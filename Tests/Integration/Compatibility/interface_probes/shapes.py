# SPDX-License-Identifier: Apache-2.0
"""Describes replies and JSON documents without the values that differ from run to run."""
import json
import re

from .client import Value

# Fields that are null or not depending on timing, with their type when they are not null.
NULLABLE = {
    "integer": {"behind-bytes", "duration-ms", "epoch", "fails-in-ms", "fenced-ms", "master-ms", "max-us",
                "oldest-wait-ms", "p50-us", "p99-us", "p99.9-us", "possibly-lost-bytes", "refusals", "refuses-ms",
                "state-ms", "unanswered-ms", "verified-ms"},
    "text": {"awaited", "failure", "fence", "master", "new", "old", "outage-advice", "refuses", "risk", "run-id",
             "sees-it"},
}
# Failover steps and counts that are reported only if the daemon happened to observe them.
OPTIONAL = {"confirmed-ms", "cut-over-ms", "doubted-ms", "ended-ms", "fenced-ms", "hastened-ms", "odown-ms",
            "promotion-seen-ms", "selected-ms", "unchecked-writes"}
# Containers whose content depends on timing. The fields of events are a subject of their own.
OPAQUE = {"fields", "names", "possibly-lost", "troubles", "unguarded"}

FIELD_NAME = re.compile(r"(?![0-9a-f]{16,}$)[A-Za-z][\w.-]*|\d{4}-\d\d-\d\d")
DATE = re.compile(r"\d{4}-\d\d-\d\d")


def from_json(text):
    def convert(item):
        if isinstance(item, dict):
            return Value("object", {name: convert(each) for name, each in item.items()})
        if isinstance(item, list):
            return Value("array", [convert(each) for each in item])
        return Value({str: "string", int: "integer", float: "number", bool: "boolean"}.get(type(item), "null"), item)
    try:
        return convert(json.loads(text))
    except ValueError:
        return Value("not JSON", None)


def fields_of(value):
    """Returns the fields of a map, or of the flat array of names and values that RESP2 uses instead; else None."""
    if isinstance(value.content, dict):
        return value.content
    if value.kind != "array" or not value.content or len(value.content) % 2:
        return None
    names = value.content[::2]
    if all(name.kind == "bulk" and FIELD_NAME.fullmatch(name.content) for name in names):
        return {name.content: each for name, each in zip(names, value.content[1::2], strict=True)}
    return None


def type_of(value):
    return f"error {value.content.split(' ')[0]}" if value.kind == "error" else value.kind


def by_name(value, path="$"):
    """Yields the fields and types of a report. All rows of an array are merged, and their number is ignored."""
    yield f"{path}: {type_of(value)}"
    if (fields := fields_of(value)) is not None:
        for name, each in fields.items():
            general = "text" if each.kind in ("bulk", "string") else each.kind
            declared = next((kind for kind, names in NULLABLE.items() if name in names), None)
            if name in OPTIONAL and "outcome" in fields:
                continue
            if declared and general in (declared, "null"):
                yield f"{path}.{name}: {declared} or null"
            elif name in OPAQUE:
                yield f"{path}.{name}: {each.kind}"
            else:
                yield from by_name(each, f"{path}.{DATE.sub('DATE', name)}")
    elif isinstance(value.content, list):
        for each in value.content:
            yield from by_name(each, f"{path}[]")


def by_position(value, path="$"):
    """Yields the shape of a reply that clients unpack by position, including the length and order of its arrays."""
    if (fields := fields_of(value)) is not None:
        yield f"{path}: {value.kind} of fields"
        for index, (name, each) in enumerate(fields.items()):
            name = DATE.sub("DATE", name)
            yield f"{path}.{name}: position {index}"
            yield from by_position(each, f"{path}.{name}")
    elif isinstance(value.content, list):
        yield f"{path}: {value.kind} of {len(value.content)}"
        for index, each in enumerate(value.content):
            yield from by_position(each, f"{path}[{index}]")
    else:
        yield f"{path}: {type_of(value)}{_hint(value)}"


def _hint(value):
    """Tells apart values of one type, so that swapping an id and a handle, or a version and a TTL, is noticed."""
    if value.kind == "integer":
        number = int(value.content)
        return " (timestamp)" if number >= 10**12 else " (large)" if number >= 10**6 else ""
    if value.kind not in ("bulk", "simple"):
        return ""
    if re.fullmatch(r"[0-9a-f]{16,}", value.content):
        return f" ({len(value.content)} hex digits)"
    return f" {value.content}" if re.fullmatch(r"[A-Za-z_-]+|\{.*\}|[\d.]+\.\d+\.\d+", value.content) else ""

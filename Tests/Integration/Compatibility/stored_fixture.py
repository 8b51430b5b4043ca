# SPDX-License-Identifier: Apache-2.0
"""The fixture format: Redis keys as JSON, with times relative to the moment they are loaded.

Keys are read and written with ordinary commands, not DUMP, so a fixture loads on every server version. Strings are
Latin-1. `${T+n}` is the time of loading plus n ms, and `${DAY}` is its date, so a fixture never expires.
"""

import json
import os
import re
import time

DIRECTORY = os.path.join(os.path.dirname(os.path.abspath(__file__)), "Fixtures", "stored")
DAY_MILLISECONDS = 86_400_000


def _rewrite(value, change):
    if isinstance(value, dict):
        return {change(name): _rewrite(each, change) for name, each in value.items()}
    if isinstance(value, (list, tuple)):
        return [_rewrite(each, change) for each in value]
    return change(value)


class Clock:
    """Converts between absolute times and placeholders, relative to the moment of its creation."""

    def __init__(self):
        self.now = time.time_ns() // 1_000_000

    def day(self, offset=0):
        return time.strftime("%Y-%m-%d", time.gmtime((self.now + offset * DAY_MILLISECONDS) // 1000))

    def relative(self, value):
        """Replaces today's date and every timestamp near now. An integer becomes a string that begins with `#`."""

        def placeholder(match):
            offset = int(match[0]) - self.now
            return f"${{T{offset:+d}}}" if abs(offset) < 1000 * DAY_MILLISECONDS else match[0]

        def change(each):
            if isinstance(each, int):
                text = change(str(each))
                return each if text == str(each) else "#" + text
            if isinstance(each, str):
                return re.sub(r"(?<![0-9a-f])\d{13}(?![0-9a-f])", placeholder, each).replace(self.day(), "${DAY}")
            return each

        return _rewrite(value, change)

    def absolute(self, value):
        def change(each):
            if not isinstance(each, str):
                return each
            text = re.sub(r"\$\{T([+-]\d+)\}", lambda match: str(self.now + int(match[1])), each)
            return int(text[1:]) if each.startswith("#${T") else text.replace("${DAY}", self.day())

        return _rewrite(value, change)


def dump(redis):
    """Returns every key with its database, type, TTL in ms and value."""
    keys = []
    for database in redis.databases:
        redis("SELECT", database)
        for name in sorted(redis("KEYS", "*")):
            kind = redis("TYPE", name)
            if kind == "string":
                value = redis("GET", name)
            elif kind in ("hash", "zset"):
                flat = redis("HGETALL", name) if kind == "hash" else redis("ZRANGE", name, 0, -1, "WITHSCORES")
                value = dict(sorted(zip(flat[::2], flat[1::2], strict=True)))
            elif kind == "set":
                value = sorted(redis("SMEMBERS", name))
            elif kind == "none":
                continue
            else:
                raise RuntimeError(f"the fixture format does not support the {kind} {name}")
            keys.append({"db": database, "key": name, "type": kind, "ttl": redis("PTTL", name), "value": value})
    return keys


def load(redis, keys):
    """Replaces the contents of Redis with a fixture's keys. Returns the clock that their times refer to."""
    clock = Clock()
    redis("FLUSHALL")
    for key in keys:
        value = clock.absolute(key["value"])
        redis("SELECT", key["db"])
        # A daily key is also written for tomorrow, in case the test runs across midnight.
        for name in {key["key"].replace("${DAY}", clock.day(offset)) for offset in (0, 1)}:
            if key["type"] == "string":
                redis("SET", name, value)
            elif key["type"] == "hash":
                redis("HSET", name, *(word for pair in value.items() for word in pair))
            elif key["type"] == "set":
                redis("SADD", name, *value)
            else:
                redis("ZADD", name, *(word for member, score in value.items() for word in (score, member)))
            if key["ttl"] >= 0:
                redis("PEXPIRE", name, key["ttl"])
    return clock


def read_all():
    """Returns all fixtures by name."""
    fixtures = {}
    for name in sorted(os.listdir(DIRECTORY)):
        with open(os.path.join(DIRECTORY, name), encoding="ascii") as file:
            fixtures[name.removesuffix(".json")] = json.load(file)
    return fixtures


def write(path, fixture):
    """Writes JSON with one line for each key and each query. Never replaces a file."""

    def section(value):
        if isinstance(value, list) and value and isinstance(value[0], dict):
            return "[\n" + ",\n".join(f"    {json.dumps(each)}" for each in value) + "\n  ]"
        return json.dumps(value)

    with open(path, "x", encoding="ascii") as file:
        file.write("{\n" + ",\n".join(f'  "{name}": {section(value)}' for name, value in fixture.items()) + "\n}\n")

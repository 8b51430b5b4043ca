# SPDX-License-Identifier: Apache-2.0
"""Detects changes to a session, and encodes it without repeating the work for unchanged data.

Apps change nested values in place, so only a comparison of the whole session finds every change. Pickles serve as
fingerprints for that, because they tell 1 from True and are several times faster than JSON. They are never loaded.

These shortcuts apply only to the frameworks' own JSON. Another serializer may sign or encrypt with a key that has been
replaced since the last save, so it encodes the whole session each time.
"""
from __future__ import annotations

import io
import json
import pickle
import re
import secrets
from typing import NamedTuple

from .data import Data, DataFormat

# Handling a member separately pays off only if it saves encoding about this much.
_BYTES_PER_MEMBER_MIN = 512
_MEMBERS_MAX = 128
# A name that every encoder writes the same way. Flask's tags start with a space.
_NAME = re.compile(r'"(?! )([ !#-\[\]-~]*)":')


class _Member(NamedTuple):
    fingerprint: object
    span: slice


class Baseline:
    """The session as one request last read or wrote it."""

    def __init__(self, data_format: DataFormat, encoded: bytes = b"") -> None:
        #: The base for a merge, which the daemon compares as text with the latest result of `encode`.
        self.encoded = encoded
        #: Whether the stored text of unchanged data can stand in for what the serializer would write now.
        self.is_reusable = False
        self._format = data_format
        # The data that was read. Its unchanged members keep their text.
        self._original = encoded
        self._members: dict[str, _Member] = {}
        # False while `encoded` may differ from the encoding of the same data, as after another program's write.
        self._is_comparable = True
        # The fingerprint and the result of the latest `encode`.
        self._latest: tuple[object, bytes] = (None, b"")

    @classmethod
    def read(cls, data_format: DataFormat, encoded: bytes) -> tuple[Data, Baseline] | None:
        """Decodes stored data. Returns None if it is unreadable."""
        decoder = data_format.json_decoder()
        data, spans = _split(encoded, decoder) or (data_format.decode(encoded), {})
        if data is None:
            return None
        if decoder is None:
            # The base gets the new signatures too, so that a merge does not count them as changes.
            return data, cls(data_format, data_format.dumps(data))
        baseline = cls(data_format, encoded)
        baseline.is_reusable = True
        baseline._members = {key: _Member(_fingerprint(data[key]), span) for key, span in spans.items()}
        baseline._is_comparable = bool(spans)
        fingerprints = [(key, member.fingerprint) for key, member in baseline._members.items()]
        baseline._latest = (fingerprints or _fingerprint(dict(data)), encoded)
        return data, baseline

    def encode(self, data: Data) -> bytes:
        """Returns the data's encoding. It equals `encoded` if the data is unchanged."""
        if not self.is_reusable:
            return self._format.dumps(data)
        by_key = {key: _fingerprint(value) for key, value in data.items()} if self._members else {}
        fingerprint = list(by_key.items()) or _fingerprint(dict(data))
        if fingerprint != self._latest[0]:
            if not self._is_comparable:
                self.encoded, self._is_comparable = self._format.dumps(self._format.loads(self._original)), True
            unchanged = [key for key, member in self._members.items() if by_key.get(key) == member.fingerprint]
            self._latest = (fingerprint, self._splice(data, unchanged) if unchanged else self._format.dumps(data))
        return self._latest[1]

    def _splice(self, data: Data, unchanged: list[str]) -> bytes:
        """Encodes the data with a random placeholder for each unchanged value, and then inserts that value's text."""
        marker = secrets.token_hex(16)
        placeholders = {key: f"{marker}{index}" for index, key in enumerate(unchanged)}
        head, *pieces = self._format.dumps({**data, **placeholders}).split(f'"{marker}'.encode())
        parts = [head]
        for piece in pieces:
            index, _, rest = piece.partition(b'"')
            parts += (self._original[self._members[unchanged[int(index)]].span], rest)
        return b"".join(parts)


def _fingerprint(value: object) -> object:
    """Values with equal fingerprints have the same encoding."""
    if type(value) is str:
        return (value,)
    pickler = pickle.Pickler(output := io.BytesIO(), pickle.HIGHEST_PROTOCOL)
    # Otherwise, the result would depend on which objects are identical.
    pickler.fast = True
    try:
        pickler.dump(value)
    except Exception:
        # This equals no other fingerprint, so the serializer decides.
        return object()
    return output.getvalue()


def _split(encoded: bytes, decoder: json.JSONDecoder | None) -> tuple[Data, dict[str, slice]] | None:
    """Decodes a compact JSON object with few members for its size, and locates its values. Returns None otherwise."""
    count_max = min(len(encoded) // _BYTES_PER_MEMBER_MIN, _MEMBERS_MAX)
    if not (decoder and count_max and encoded.startswith(b"{") and encoded.isascii()):
        return None
    text, end, data, spans = encoded.decode(), 0, {}, {}
    for _ in range(count_max):
        if not (name := _NAME.match(text, end + 1)) or name[1] in data:
            return None
        try:
            data[name[1]], end = decoder.raw_decode(text, name.end())
        except Exception:
            # `DataFormat.decode` reports the cause.
            return None
        spans[name[1]] = slice(name.end(), end)
        if not text.startswith(",", end):
            return (data, spans) if text[end:] == "}" else None
    return None

# SPDX-License-Identifier: Apache-2.0
"""A serializer for the values that Django's cache engine accepts."""
from __future__ import annotations

import base64
import math
import pickle
from typing import Any

from django.contrib.sessions.serializers import JSONSerializer
from django.core.signing import Signer

_TAG = "_holdfast_pickle"
# Every supported Python reads this protocol, so hosts can be upgraded one by one.
_PROTOCOL = 5
# Also ends the descent into a value that contains itself.
_DEPTH_MAX = 32


class PickleSerializer(JSONSerializer):
    """Pickles each entry that JSON would refuse or change.

    The session stays a JSON object, so the daemon can merge it and sessions of the default serializer stay readable.
    Pickles are signed, because a visitor may have chosen a value that the default serializer stored.
    """

    def dumps(self, obj: Any) -> bytes:
        entries = {}
        for key, value in obj.items():
            if type(key) is str and _is_plain(value) and not _is_pickle(value):
                entries[key] = value
            else:
                pickled = base64.b64encode(pickle.dumps((key, value), _PROTOCOL)).decode()
                entries[key if isinstance(key, str) else f"{_TAG}:{key!r}"] = {_TAG: Signer(salt=_TAG).sign(pickled)}
        return super().dumps(entries)

    def loads(self, data: bytes) -> Any:
        return dict(
            pickle.loads(base64.b64decode(Signer(salt=_TAG).unsign(value[_TAG]))) if _is_pickle(value) else (key, value)
            for key, value in super().loads(data).items())


def _is_pickle(value: object) -> bool:
    return isinstance(value, dict) and _TAG in value


def _is_plain(value: object, depth: int = 0) -> bool:
    """Returns whether JSON keeps the value and its exact types."""
    if type(value) is dict:
        return all(type(key) is str for key in value) and _is_plain(list(value.values()), depth)
    if type(value) is list:
        return depth < _DEPTH_MAX and all(_is_plain(each, depth + 1) for each in value)
    return value is None or type(value) in (str, int, bool) or (type(value) is float and math.isfinite(value))

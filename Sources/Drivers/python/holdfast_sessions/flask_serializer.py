# SPDX-License-Identifier: Apache-2.0
"""Flask's tagged JSON, without trying every tag on every value."""
from __future__ import annotations

import json
from typing import Any

import flask
from flask.json.provider import DefaultJSONProvider
from flask.json.tag import TaggedJSONSerializer

_SCALARS = frozenset((str, int, float, bool, type(None)))


class Serializer(TaggedJSONSerializer):
    """Has the same results as Flask's own class."""

    def __init__(self) -> None:
        super().__init__()
        self._decoder = json.JSONDecoder(object_hook=self.untag)

    def tag(self, value: Any) -> Any:
        # Only a dictionary with a single key can be mistaken for a tag.
        if type(value) is dict and len(value) != 1:
            tagged = value.copy()
            for key, each in value.items():
                if type(each) not in _SCALARS:
                    tagged[key] = self.tag(each)
            return tagged
        if type(value) is list:
            return [each if type(each) in _SCALARS else self.tag(each) for each in value]
        return value if type(value) in _SCALARS else super().tag(value)

    def loads(self, value: str) -> Any:
        return decoder.decode(value) if (decoder := self.json_decoder()) else super().loads(value)

    def json_decoder(self) -> json.JSONDecoder | None:
        """Returns None if the app's JSON provider has its own parser or encoder."""
        provider = type(flask.current_app.json) if flask.has_app_context() else DefaultJSONProvider
        is_default = provider.loads is DefaultJSONProvider.loads and provider.dumps is DefaultJSONProvider.dumps
        return self._decoder if is_default else None

# SPDX-License-Identifier: Apache-2.0
"""Change detection and encoding, compared with encoding the whole session each time."""
import copy
import datetime
import decimal
import functools
import itertools
import json
import random
import unittest
import uuid
from unittest import mock

import flask
import flask_site
import sites
import support
from flask.json.provider import DefaultJSONProvider
from flask.json.tag import TaggedJSONSerializer
from markupsafe import Markup

from holdfast_sessions.baseline import Baseline
from holdfast_sessions.data import DataFormat
from holdfast_sessions.flask_serializer import Serializer

NAMES = ("a", "b", "c", "9", "10", "", "x y", ",")
ODD_NAMES = ("ü", 'q"', "\\", " t", " di")
SCALARS = (None, True, False, 0, 1, 1.0, -0.0, 0.0, "", "1", "ü\ud800", '","a":', "long " * 900)
TAGGED = (b"\xff", (1, [2]), Markup("1"), uuid.UUID(int=1), {" t": 1}, {" b": {" u": ()}},
          datetime.datetime(2027, 1, 1, tzinfo=datetime.timezone.utc))
COMPACT = {"separators": (",", ":")}
PLAIN = DataFormat(lambda data: json.dumps(data, **COMPACT).encode(), json.loads, len, None,
                   json_decoder=json.JSONDecoder)


def tagged_format(serializer):
    return DataFormat(lambda data: serializer.dumps(data).encode(), lambda encoded: serializer.loads(encoded.decode()),
                      len, None, json_decoder=getattr(serializer, "json_decoder", lambda: None))


def random_value(dice, leaves, depth=0):
    kind, count = dice.randrange(4 if depth < 3 else 2), dice.randrange(4)
    if kind == 2:
        return [random_value(dice, leaves, depth + 1) for _ in range(count)]
    if kind == 3:
        return {dice.choice(NAMES + ODD_NAMES): random_value(dice, leaves, depth + 1) for _ in range(count)}
    return copy.deepcopy(dice.choice(leaves))


def random_session(dice, leaves):
    names = NAMES + ODD_NAMES * (dice.random() < 0.2)
    return {name: random_value(dice, leaves) for name in dice.sample(names, dice.randrange(7))}


def change(dice, container, leaves):
    """Changes one place at any depth, possibly to an equal value."""
    keys = list(container) if isinstance(container, dict) else range(len(container))
    key = dice.choice(keys) if keys else None
    if keys and isinstance(container[key], (dict, list)) and dice.random() < 0.7:
        change(dice, container[key], leaves)
    elif keys and dice.random() < 0.3:
        del container[key]
    elif keys and dice.random() < 0.7:
        container[key] = random_value(dice, leaves, 2)
    elif isinstance(container, dict):
        container[dice.choice(NAMES + ODD_NAMES)] = random_value(dice, leaves)
    else:
        container.append(random_value(dice, leaves))


def member_texts(encoded):
    """Returns the values as text, as the daemon compares them."""
    text, end, found = encoded.decode(), 0, {}
    while text[end] != "}" and text != "{}":
        name, start = json.JSONDecoder().raw_decode(text, text.index('"', end))
        _, end = json.JSONDecoder().raw_decode(text, start + 1 + (text[start + 1] == " "))
        found[name] = text[start + 1:end]
    return found


class BaselineTests(unittest.TestCase):
    def test_random_changes_are_encoded_as_by_the_serializer(self):
        formats = ((PLAIN, PLAIN, SCALARS),
                   (tagged_format(Serializer()), tagged_format(TaggedJSONSerializer()), SCALARS + TAGGED))
        for seed in range(3000):
            dice = random.Random(seed)
            own, simple, leaves = dice.choice(formats)
            stored = simple.dumps(random_session(dice, leaves))
            data, baseline = Baseline.read(own, stored)
            self.assertEqual(repr(data), repr(simple.loads(stored)), seed)
            for _ in range(4):
                encoded = baseline.encode(data)
                self.assertEqual((encoded, baseline.encoded), (simple.dumps(data), stored), seed)
                if dice.random() < 0.3:
                    stored = baseline.encoded = encoded
                change(dice, data, leaves)

    def test_another_writers_spelling_is_not_a_change(self):
        spellings = ({}, {"ensure_ascii": False, **COMPACT}, {"sort_keys": True, **COMPACT})
        for seed in range(1000):
            dice = random.Random(seed)
            session = {**random_session(dice, SCALARS[:10]), "text": ["ü" * dice.choice((1, 5000))], "price": [1.5]}
            stored = json.dumps(session, **dice.choice(spellings)).replace("1.5", "1.50").encode()
            data, baseline = Baseline.read(PLAIN, stored)
            self.assertEqual((baseline.encode(data), baseline.encoded), (stored, stored), seed)
            data[key := dice.choice(NAMES)] = "changed"
            after, before = member_texts(baseline.encode(data)), member_texts(baseline.encoded)
            self.assertEqual([name for name in {**before, **after} if before.get(name) != after.get(name)], [key], seed)

    def test_damaged_data_is_read_as_by_the_serializer(self):
        for seed in range(2000):
            dice = random.Random(seed)
            stored = bytearray(PLAIN.dumps({"a": [1], "long": "x" * 4000, "b": 2, "c": {}}))
            place = dice.choice((dice.randrange(16), len(stored) - dice.randrange(16)))
            stored[place:place + dice.randrange(2)] = dice.choice((b"", b" ", b",", b"}", b'"', b"b", b"\xff"))
            with mock.patch("holdfast_sessions.data.logger"):
                found = Baseline.read(PLAIN, bytes(stored))
                self.assertEqual(found and found[0], PLAIN.decode(bytes(stored)), seed)

    def test_a_value_without_a_fingerprint_is_still_compared(self):
        class Local(list):
            pass
        for padding in ("", "x" * 5000):
            data, baseline = Baseline.read(PLAIN, PLAIN.dumps({"a": [1], "padding": padding}))
            data["a"] = Local([1])
            self.assertEqual(baseline.encode(data), baseline.encoded)
            data["a"].append(2)
            self.assertEqual(baseline.encode(data), PLAIN.dumps(data))


class FrameworkTests(unittest.TestCase):
    def encoded_sizes(self, site, action):
        """Returns the size of each JSON text with the session's data that a request produces."""
        sizes, encode = [], json.JSONEncoder.encode

        def record(encoder, value):
            text = encode(encoder, value)
            sizes.extend([len(text)] * ('"count"' in text))
            return text
        with mock.patch.object(json.JSONEncoder, "encode", record):
            self.assertEqual(site.visit(action).status, 200)
        return sizes

    def test_a_read_encodes_nothing_and_a_save_no_large_unchanged_value(self):
        for framework in (sites.Django, sites.Flask, sites.Starlette):
            with self.subTest(framework.__name__):
                site = framework(self)
                for cart in ([], [{"item": number} for number in range(1000)]):
                    site.store(count=0, cart=cart)
                    self.assertEqual(self.encoded_sizes(site, lambda session: session["cart"]), [])
                [size] = self.encoded_sizes(site, lambda session: session.update({"count": 1}))
                self.assertLess(size, 100)
                stored = json.loads(support.call("SESSION.GET", site.session_id)[0])
                self.assertEqual(stored, {"count": 1, "cart": cart})

    def test_flask_uses_the_apps_json_parser(self):
        class Provider(DefaultJSONProvider):
            def loads(self, s, **options):
                return super().loads(s, parse_float=decimal.Decimal, **options)
        site = flask_site.Site()
        site.app.json = Provider(site.app)
        for padding in ("", "x" * 5000):
            site.cookies["session"] = support.create(f'{{"padding":"{padding}","price":1.10}}')
            self.assertEqual(site.text(lambda: repr(flask.session["price"])), "Decimal('1.10')")

    def test_a_flask_save_stores_what_the_apps_encoder_writes_now(self):
        class Provider(DefaultJSONProvider):
            def dumps(self, obj, **options):
                return super().dumps(obj, **options).replace("old-format", "new-format")

        def use_provider(site):
            site.app.json = Provider(site.app)

        def replace_dumps(site):
            dumps = site.holdfast.dumps
            site.holdfast.dumps = lambda values: dumps(values).replace(b"old-format", b"new-format")

        saves = {"refresh": (True, lambda _: flask.session["value"]),
                 "change": (False, lambda _: flask.session.update(count=1)),
                 "login": (False, lambda site: site.holdfast.login(support.unique()))}
        for customize, name, size in itertools.product((use_provider, replace_dumps), saves, (0, 5000)):
            with self.subTest(customize.__name__, save=name, size=size):
                site, (is_permanent, action) = flask_site.Site(), saves[name]
                customize(site)
                site.cookies["session"] = support.create(
                    PLAIN.dumps({"_permanent": is_permanent, "padding": "x" * size, "value": "old-format"}))
                site.text(functools.partial(action, site))
                stored = json.loads(support.call("SESSION.GET", site.cookies["session"])[0])
                self.assertEqual(stored["value"], "new-format")

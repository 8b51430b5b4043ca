# SPDX-License-Identifier: Apache-2.0
"""Runs seeded sequences of requests on a stock store, on the driver and on the previous release's driver.

A step is a Python expression in which `s` is the session. K and V stand for a random key and value.
"""
import asyncio
import functools
import inspect
import json
import logging
import os
import random
import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

SEEDS = range(20 if os.environ.get("HOLDFAST_LONG") == "1" else 2)
TABLE = Path(os.environ["PACKAGE_SOURCES"], "../DIFFERENCES.md")
KEYS = ("'a'", "'cart'", "'sid'", "'ü'")
VALUES = ("0", "1", "True", "None", "''", "'é\\n'", "1.5", "[]", "(1, 2)", "{'items': [{'n': 1}]}")
READ_ALL = "dict(s.items())"
MAPPING_STEPS = (
    *["s.__setitem__(K, V)"] * 4, "s.__getitem__(K)", "s.__delitem__(K)", "s.__contains__(K)", "s.get(K)",
    "s.get(K, V)", "s.pop(K)", "s.pop(K, V)", "s.setdefault(K, V)", "s.update({K: V, K: V})", "sorted(s.keys())",
    "sorted(map(repr, s.values()))", READ_ALL, "s.clear()", "s.update({'numbers': {7: 1}})",
    "(s.setdefault('deep', {'list': []})['list'].append(V), s.update({'deep': s['deep']}))",
)
DICT_STEPS = ("s.__len__()", "sorted(s.__iter__())", "bool(s)", "s == dict(s)", "{**s}", "s.update([(K, V)], a=V)",
              "s.setdefault(K)", "s.keys() & {K}")
DICT_EXTRAS = ("s.copy().pop(K, None)", "s.__or__({K: V})", "s.__ror__({K: V})", "s.__ior__({K: V})",
               "sorted(s.__reversed__())", "len(list(reversed(s.items())))", "(s.update(last=V), s.popitem())")
COPY_STEPS = ("copy.copy(s).clear()", "copy.deepcopy(s).pop(K, None)", "dict(copy.deepcopy(s).items())")
_CLASS_MACHINERY = {"__class_getitem__", *dir(object)}


class Difference(NamedTuple):
    """A row of the manual's table. The example must show it, and requests that match `trigger` are not compared."""

    example: list
    trigger: str = "(?!)"
    # The store from which the driver differs, if the framework has several.
    store: str = "stock"


@functools.cache
def _compile(step):
    return compile(step, "<step>", "eval")


def _plain(value):
    if isinstance(value, Mapping):
        return {repr(key): _plain(each) for key, each in value.items()}
    return [type(value).__name__, *map(_plain, value)] if isinstance(value, (list, tuple)) else repr(value)


def evaluate(step, names):
    try:
        result = eval(_compile(step), names)
        if inspect.iscoroutine(result):
            result = asyncio.run(result)
        return json.dumps(_plain(result), sort_keys=True)
    except (NameError, SyntaxError):
        raise
    except Exception as error:
        return type(error).__name__


class Comparison:
    """A mixin for test cases. `fixed_steps` are those that the previous release got wrong."""

    framework, steps, fixed_steps, differences, maxDiff = "", (), (), {}, None

    def stock_session(self):
        raise NotImplementedError

    def request(self, store, cookies, steps):
        """Serves a request from "stock", "holdfast" or "previous". Returns its results and the cookies that it sets."""
        raise NotImplementedError

    def setUp(self):
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)

    def play(self, requests, *stores):
        cookies, trace = {}, []
        for number, steps in enumerate(requests):
            for each in (steps, [READ_ALL]):
                results, changed = self.request(stores[number % len(stores)], cookies, each)
                cookies = {name: value for name, value in {**cookies, **changed}.items() if value}
                trace.append((each, results))
        return trace

    def sequence(self, seed, steps, avoids_differences=True):
        """Uses each step twice, in requests of random length."""
        generator, requests = random.Random(seed), [[]]
        triggers = [each.trigger for each in self.differences.values() if avoids_differences]
        for template in generator.sample(steps * 2, 2 * len(steps)):
            step = re.sub(r"\b[KV]\b", lambda match: generator.choice(KEYS if match[0] == "K" else VALUES), template)
            if generator.random() < 0.2 or any(re.search(each, "; ".join([*requests[-1], step])) for each in triggers):
                requests.append([])
            if not any(re.search(each, step) for each in triggers):
                requests[-1].append(step)
        return requests

    def assert_matches(self, steps, *stores):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                requests = self.sequence(seed, steps)
                stock = self.play(requests, "stock")
                for number, found in enumerate(self.play(requests, *stores)):
                    if found != stock[number]:
                        self.fail(f"{found} instead of {stock[number][1]} after {stock[max(0, number - 2):number]}")

    def test_the_driver_matches_the_stock_store(self):
        self.assert_matches(self.steps + self.fixed_steps, "holdfast")

    def test_requests_can_alternate_with_the_previous_release(self):
        self.assert_matches(self.steps, "holdfast", "previous")

    def test_nothing_that_matched_in_the_previous_release_differs(self):
        sequences = [each.example for each in self.differences.values()]
        for seed in SEEDS:
            # Short sequences, because a comparison ends at the previous release's first difference.
            requests = self.sequence(seed, self.steps + self.fixed_steps, avoids_differences=False)
            sequences += [requests[start:start + 3] for start in range(0, len(requests), 3)]
        for requests in sequences:
            traces = [self.play(requests, store) for store in ("stock", "previous", "holdfast")]
            for stock, previous, current in zip(*traces, strict=True):
                if previous != stock:
                    break
                self.assertEqual(current, stock, requests)

    def test_the_manual_lists_exactly_the_differences(self):
        listed = re.findall(rf"^\| {self.framework} \| `(.+?)` \|", TABLE.read_text("utf-8"), re.MULTILINE)
        self.assertCountEqual(listed, self.differences)
        for name, (example, _, store) in self.differences.items():
            self.assertNotEqual(self.play(example, "holdfast"), self.play(example, store), f"{name} is unused")

    def test_the_steps_cover_the_public_interface(self):
        session, examples = self.stock_session(), [each.example for each in self.differences.values()]
        public = {name for name in dir(session) if not name.startswith("_") or (
            name.endswith("__") and name not in _CLASS_MACHINERY and callable(getattr(session, name, None)))}
        used = re.findall(r"\bs\.(\w+)", str([self.sequence(0, self.steps + self.fixed_steps), examples]))
        self.assertEqual(public - set(used), set())

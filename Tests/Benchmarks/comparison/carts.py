# SPDX-License-Identifier: Apache-2.0
"""The contents of the measured sessions: a list of items, which are either many and small, or one with a long text."""
import functools
import json
import random
import string

Item = dict[str, object]

SMALL = "300 B"
# The size in JSON, and whether it is one text.
SHAPES = {SMALL: (300, False), "50 KB": (50_000, False), "50 KB text": (50_000, True),
          "400 KB": (400_000, False), "400 KB text": (400_000, True)}


def key(name: str) -> str:
    """The name as a query string."""
    return name.replace(" ", "")


@functools.cache
def items(name: str) -> list[Item]:
    size, is_text = SHAPES[name]
    generator = random.Random(0)
    # With a limited vocabulary, the text compresses about as well as prose.
    vocabulary = ["".join(generator.choices(string.ascii_lowercase, k=generator.randint(2, 10))) for _ in range(1500)]
    cart: list[Item] = []
    while size > 0:
        title = " ".join(generator.choices(vocabulary, k=size if is_text else 4))[:size]
        cart.append({"id": generator.randrange(10**6), "title": title, "price": generator.randrange(10**4),
                     "tags": generator.sample(vocabulary, 2)})
        size -= len(json.dumps(cart[-1], separators=(",", ":")))
    return cart


def as_json() -> str:
    return json.dumps({key(name): items(name) for name in SHAPES})

# SPDX-License-Identifier: Apache-2.0
"""Leads new visitors through an app's pages, checks every response, and meters each page."""
import itertools
from collections.abc import Callable
from typing import NamedTuple

from . import carts
from .driver_apps import LANES_MAX, App

# Counters by name, such as a process' CPU time.
Readings = dict[str, float]
Meter = Callable[[], Readings]


class Page(NamedTuple):
    route: str
    # What the response must show.
    views: int
    has_user: bool


PAGES = {"Guest": Page("guest", 1, False), "First save": Page("save", 2, False), "Login": Page("login", 2, True),
         "Save": Page("save", 3, True), "Read": Page("read", 3, True)}
_user_ids = itertools.count(1)


class Visitor:
    def __init__(self, cart: str) -> None:
        self.cart, self.user = cart, str(next(_user_ids))
        self.cookies: dict[str, str] = {}

    def request(self, page: Page) -> tuple[str, str, str]:
        argument = {"guest": carts.key(self.cart), "login": self.user}.get(page.route, "")
        return page.route, argument, "; ".join(f"{name}={value}" for name, value in self.cookies.items())

    def receive(self, page: Page, body: str, *cookies: str) -> str | None:
        """Returns what is wrong with the response."""
        before = dict(self.cookies)
        self.cookies.update(cookie.split(";")[0].strip().split("=", 1) for cookie in cookies)
        expected = f"{page.views} {len(carts.items(self.cart))} {self.user if page.has_user else ''}"
        if body != expected:
            return f"/{page.route} showed {body[:300]!r} instead of {expected!r}"
        return "/login did not change the cookie" if page.route == "login" and self.cookies == before else None


def visit(app: App, meter: Meter, cart: str = carts.SMALL, lanes: int = 1, per_lane: int = 1) -> dict[str, Readings]:
    """Returns, for each page, how much each counter rose per request."""
    visitors = [[Visitor(cart) for _ in range(per_lane)] for _ in range(lanes)]
    costs = {}
    for title, page in PAGES.items():
        requests = [[visitor.request(page) for visitor in lane] for lane in visitors]
        before = meter()
        responses = app.respond(requests)
        costs[title] = {name: (value - before[name]) / (lanes * per_lane) for name, value in meter().items()}
        for visitor, response in zip(itertools.chain(*visitors), itertools.chain(*responses), strict=True):
            if problem := visitor.receive(page, *response):
                raise app.failure(problem)
    return costs


def warm_up(app: App) -> None:
    """Fills the app's caches, opens its connections, and lets the daemon learn which routes only read."""
    for lanes in (1, LANES_MAX):
        visit(app, dict, lanes=lanes)

# SPDX-License-Identifier: Apache-2.0
"""Parallel requests with default settings: turns, the version check, and routes that ask for the lock."""
import datetime
import functools
import json
import random
import re
from concurrent.futures import ThreadPoolExecutor

from browser import expect
from lab import concurrently, topology
from registry import scenario
from scenarios_connections import recorded_app
from scenarios_locks import expect_busy

ITEMS = "0123456789"


def shopper(site, *steps):
    """Returns a visitor's browsers on two hosts, whose daemons both know that the route changes the session."""
    browser = site.logged_in(site.new_user())
    other = browser.copy(None if site.url == "memory://" else site.app(url=site.lab.second_socket))
    other.do(["set", "cart", "-"])
    browser.do(["set", "cart", ""], *steps)
    return browser, other


def now(seconds=0):
    moment = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
    return moment.isoformat()


@scenario()
def parallel_additions_on_two_hosts_are_all_kept(site):
    browsers = shopper(site)
    concurrently(*(functools.partial(browsers[int(item) % 2].copy().do, ["append", "cart", item], ["count", "items"])
                   for item in ITEMS))
    cart, count = browsers[0].do(["get", "cart"], ["count", "items"])
    expect((sorted(cart), count), (list(ITEMS), len(ITEMS) + 1), "the cart and the next count")


@scenario(unless="locks")
def parallel_rotations_fail_the_change_that_is_not_stored(site):
    browser, _ = shopper(site)
    with site.paused(browser.copy(), [["get", "cart"]], [["rotate"], ["append", "cart", "a"]]) as slow:
        browser.do(["rotate"], ["append", "cart", "b"])
    expect((slow.result().status, site.cookie in slow.result().cookies), (503, False),
           "the status, and a cookie header")
    expect(browser.get("cart"), "b", "the cart")


@scenario(unless="locks")
def parallel_changes_of_one_key_fail_the_later_save(site):
    browser, other = shopper(site)
    with (site.paused(browser.copy(), [["append", "cart", "a"], ["set", "also", "1"]]) as different,
          site.paused(browser.copy(route="/unlocked"), [["count", "items"]]) as equal):
        other.do(["append", "cart", "b"], ["count", "items"])
    expect([each.result().status for each in (different, equal)], [503, 503], "the statuses")
    expect(browser.do(["get", "cart"], ["get", "also"], ["count", "items"]), ["b", None, 2], "the session")
    words = '"cart"', "Route: GET", "wins"
    topology.wait_until("the key, the route and the setting in the log",
                        lambda: all(word.lower() in browser.app.log().lower() for word in words), 10.0)


@scenario(daemon=True, unless="locks")
def parallel_changes_that_conflict_are_reported_to_the_operator(site):
    user = site.new_user()
    # Events are rate-limited, and other scenarios cause few on this daemon.
    browser = site.logged_in(user, site.app(url=site.lab.second_socket))
    browser.do(["set", "cart", ""])
    with site.paused(browser.copy(route="/unlocked"), [["append", "cart", "a"]]) as slow:
        browser.do(["append", "cart", "b"])
    expect(slow.result().status, 503, "the status")
    event = re.compile(rf'refused a request to GET.* of user "[^"]*{user}".* changed the same key')
    topology.wait_until("the route, the user and the cause in the daemon's log",
                        lambda: event.search(site.lab.processes.log_of("second", 200)), 10.0)


@scenario(daemon=True, unless="locks")
def parallel_changes_that_agree_are_no_conflict(site):
    browser, other = shopper(site, ["set", "notice", "1"], ["set", "seen", now(-600)], ["set", "free", "1"])
    both = ["delete", "notice"], ["set", "locale", "en"]
    own = ["set", "seen", now(-5)], ["set", "free", "2"], ["set", "a", "1"]
    with site.paused(browser.copy(), [*both, *own]) as slow:
        other.do(*both, ["set", "seen", now()], ["set", "free", "3"], ["set", "b", "2"])
    expect(slow.result().status, 200, "the slow request's status")
    expect(browser.do(*(["get", key] for key in ("notice", "locale", "free", "a", "b"))), [None, "en", "2", "1", "2"],
           "the session")


@scenario(daemon=True, unless="locks")
def parallel_requests_of_a_route_that_only_reads_take_one_command(site):
    browser = site.logged_in(site.new_user(), recorded_app(site))
    page = browser.copy(route="/page")
    for _ in range(6):
        page.do(["set", "seen", now()])
    with site.paused(browser.copy(route="/listed"), [["append", "cart", "a"]]):
        page.do(["set", "seen", now()])
        # Laravel stores the URL of the previous request.
        page.get("seen")
        site.recorder.take()
        page.get("seen")
        commands = [command for command in site.recorder.take() if command[0] != b"SESSION.EXTEND"]
    # A framework that renews its cookie checks once more that the id is current.
    expect([command[0] for command in commands if b"NOTOUCH" not in command], [b"SESSION.GET"], "the commands")


@scenario(daemon=True, unless="locks")
def parallel_changes_wait_for_a_route_that_locks(site):
    user = site.new_user()
    browser = site.logged_in(user, recorded_app(site))
    browser.do(["set", "cart", ""])

    def waiting_methods():
        return [(row[b"waiters"], route[:3]) for row in site.lab.locks_of(user) for route in row[b"waiting-routes"]]

    with ThreadPoolExecutor(2) as pool, site.paused(browser.copy(route="/listed"), [["append", "cart", "a"]]) as holder:
        expect(browser.get("cart"), "", "the cart during the lock")
        changes = []
        # One at a time, because a worker of PHP's server can accept both connections, and then serves only the first.
        for step in (["append", "cart", "b"], ["set", "other", "1"]):
            changes.append(pool.submit(browser.copy(route="/unlocked").request, step))
            topology.wait_until("the save in the list of locks", lambda: waiting_methods() == [(len(changes), b"GET")])
    expect([each.result().status for each in (holder, *changes)], [200, 503, 200], "the statuses")
    expect(browser.do(["get", "cart"], ["get", "other"]), ["a", "1"], "the session")


@scenario(daemon=True)
def parallel_requests_of_a_listed_path_lock_until_the_release(site):
    browser = site.browser(site.app(lock=0, lock_wait=0))
    browser.do(["set", "cart", ""])
    listed = browser.copy(route="/listed")
    with site.paused(listed.copy(), [["get", "cart"]]):
        expect_busy(site, listed)
    with site.paused(listed.copy(), [["set", "a", "1"], ["release"]]) as released:
        expect(listed.do(["get", "a"], ["append", "cart", "b"])[0], "1", "a change from before the release")
    expect((released.result().status, browser.do(["get", "a"], ["get", "cart"])), (200, ["1", "b"]),
           "the status and the session after an early release")


@scenario(daemon=True)
def parallel_requests_with_an_old_id_see_nothing_of_the_new_one(site):
    for seed in range(site.tries):
        draw, user = random.Random(seed), site.new_user()
        browser, other = shopper(site)
        browser.do(["logout"], ["set", "cart", "a"])
        old = [browser.copy(draw.choice((browser, other)).app, route=draw.choice(("/do", "/listed", "/unlocked")))
               for _ in range(5)]
        extras = [draw.choice(([], [["set", "planted", "1"]], [["count", "items"]])) for _ in old]
        calls = [functools.partial(each.request, ["user"], ["get", "secret"], *extra)
                 for each, extra in zip(old, extras, strict=True)]
        position = draw.randrange(len(calls))
        calls.insert(position, functools.partial(browser.do, ["login", user], ["set", "secret", "1"]))
        responses = concurrently(*calls)
        del responses[position]
        seen = [json.loads(response.body)[:2] for response in responses if response.status != 503]
        expect(seen, [[None, None]] * len(seen), f"the user and the secret under the old id, with seed {seed}")
        expect([each.do(["user"], ["get", "secret"]) for each in (*old, browser)],
               [[None, None]] * len(old) + [[user, "1"]], f"the sessions afterward, with seed {seed}")

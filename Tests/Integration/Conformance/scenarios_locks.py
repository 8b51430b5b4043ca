# SPDX-License-Identifier: Apache-2.0
"""The lock policy, under a browser's habits: polling, double submits, abandoned and parallel requests."""
import contextlib
import functools
import json
import os
import secrets
from concurrent.futures import ThreadPoolExecutor

from browser import expect
from lab import concurrently, topology
from registry import scenario
from scenarios_concurrency import locking_app


def impatient_visitor(site, *steps):
    """Its app's `lock_wait` is 0."""
    browser = site.browser(site.app(url=site.recorder.path, lock=1, lock_wait=0))
    browser.do(["set", "cart", ""], *steps)
    return browser


def expect_busy(site, browser):
    response = browser.copy().request(["append", "cart", "refused"])
    expect((response.status, "Retry-After" in response.headers, site.cookie in response.cookies), (503, True, False),
           "the status, Retry-After and a cookie header")


def option(command, name):
    """The value of a numeric option, whose default is 0."""
    return command[command.index(name) + 1] if name in command else b"0"


def has_waiter(site):
    """Whether a request has begun to wait for the lock since the recorder was last emptied."""
    if not any(command[0] == b"SESSION.LOCK" and option(command, b"WAIT") != b"0"
               for command in site.recorder.commands):
        return False
    # The daemon reads the session when the command arrives. These round trips to Redis let that read finish.
    return all(site.lab.ask("SET", "ready", 1, "EX", 60) for _ in range(3))


def queue(site, pool, browser, *steps):
    """Returns the future of a request that waits for the lock."""
    site.recorder.take()
    future = pool.submit(browser.request, *steps)
    topology.wait_until("a waiting request", lambda: future.done() or has_waiter(site), 20.0)
    return future


def results(future):
    expect(future.result().status, 200, "the waiting request's status")
    return json.loads(future.result().body)


@scenario()
def parallel_additions_lose_nothing(site):
    browser = site.logged_in(site.new_user(), locking_app(site))
    concurrently(*(functools.partial(browser.copy().do, ["append", "cart", str(item)]) for item in range(10)))
    expect(sorted(browser.get("cart")), list("0123456789"), "the cart")


@scenario(daemon=True)
def a_busy_session_names_its_user_and_routes(site):
    user = site.new_user()
    browser = impatient_visitor(site, ["login", user])
    with ThreadPoolExecutor(1) as pool, site.paused(browser.copy(), [["user"]]):
        expect_busy(site, browser)
        waiting = queue(site, pool, browser.copy(route="/patient"), ["user"])
        waits = [(option(command, b"WAIT"), option(command, b"LATER"))
                 for command in site.recorder.take() if b"OPEN" in command]
        rows = site.lab.locks_of(user)
    [row] = rows
    expect([route[:3] for route in (row[b"route"], *row[b"waiting-routes"])], [b"GET"] * 2, "the routes' methods")
    expect((results(waiting), (b"0", b"0") in waits), ([user], False),
           "the result, and an attempt that counts as a refusal")
    expect([each for each in waits if each[1] == b"0" and int(each[0]) < 19_000], [],
           "the parts of a 20 s wait that count as its end")
    topology.wait_until("the holder and the route in the log", lambda: " ms ago. Route: GET" in browser.app.log(), 10.0)


@scenario(daemon=True)
def a_busy_session_fails_with_one_command(site):
    browser, other = impatient_visitor(site), impatient_visitor(site)
    with site.paused(browser.copy(), [["append", "cart", "a"]]):
        site.recorder.take()
        expect_busy(site, browser)
        expect([command[0] for command in site.recorder.take() if command[0] != b"SESSION.EXTEND"], [b"SESSION.LOCK"],
               "the commands of a refusal")
        other.do(["append", "cart", "b"])
    expect(browser.get("cart"), "a", "the cart")


@scenario(daemon=True)
def a_route_that_skips_the_lock_neither_waits_nor_overwrites(site):
    browser = impatient_visitor(site, ["append", "cart", "a"])
    with site.paused(browser.copy(), [["append", "cart", "b"]]):
        expect(browser.copy(route="/unlocked").get("cart"), "a", "the cart during a locked request")
    with site.paused(browser.copy(route="/unlocked"), [["get", "cart"]], [["append", "cart", "x"]]):
        browser.do(["append", "cart", "c"])
    expect(browser.get("cart"), "abc", "the cart")


@scenario(daemon=True)
def a_route_with_its_own_wait_runs_in_order_of_arrival(site):
    browser = impatient_visitor(site)
    with ThreadPoolExecutor(5) as pool, site.paused(browser.copy(), [["append", "cart", "0"]]):
        for item in "12345":
            queue(site, pool, browser.copy(route="/patient"), ["append", "cart", item])
    expect(browser.get("cart"), "012345", "the cart")


@scenario(daemon=True)
def an_abandoned_request_keeps_its_lock(site):
    browser, gate = impatient_visitor(site), secrets.token_hex(6)
    path = os.path.join(site.gates, gate)
    with contextlib.closing(browser.send(["get", "cart"], ["gate", gate], ["append", "cart", "a"])):
        topology.wait_until("the gate", lambda: os.path.exists(path + ".reached"), 30.0)
    try:
        # This gives the server time to notice the closed connection.
        impatient_visitor(site)
        expect_busy(site, browser)
    finally:
        open(path + ".open", "w", encoding="ascii").close()
    browser.copy(route="/patient").do(["append", "cart", "b"])
    expect(browser.get("cart"), "ab", "the cart")


@scenario(daemon=True)
def a_request_that_lost_its_lock_overwrites_nothing(site):
    for last_steps in [], [["rotate"]]:
        browser = impatient_visitor(site)
        site.recorder.take()
        with site.paused(browser, [["append", "cart", "stalled"]], last_steps) as stalled:
            site.lab.ask("SESSION.UNLOCK", site.recorder.take()[0][1], site.recorder.token)
            browser.copy().do(["append", "cart", "later"])
        expect((stalled.result().status, browser.get("cart")), (503, "later"),
               f"the status, and the cart after {last_steps}")


@scenario(daemon=True)
def a_waiting_request_sees_the_session_before_its_new_id(site):
    user = site.new_user()
    for before, change in ([["login", user]], ["rotate"]), ([], ["login", user]):
        browser = impatient_visitor(site, ["append", "cart", "a"], *before)
        old = browser.copy(route="/patient")
        with ThreadPoolExecutor(3) as pool, site.paused(browser, [["user"]], [change, ["set", "secret", "1"]]):
            planting, *waiting = [queue(site, pool, old.copy(), ["user"], ["get", "cart"], ["get", "secret"], *steps)
                                  for steps in ([["set", "planted", "1"]], [], [["rotate"]] if before else [])]
        expect((planting.result().status, site.cookie in planting.result().cookies), (503, False),
               "the status of a change, and a cookie header")
        for future in waiting:
            expect(results(future)[:3], [user if before else None, "a", None], f"the session before {change[0]}")
            expect(site.cookie in future.result().cookies, False, "a cookie header")
        expect(browser.do(["user"], ["get", "secret"], ["get", "planted"]), [user, "1", None], "the new session")
        expect(old.do(["user"], ["get", "cart"]), [None, None], "a later request with the old id")


@scenario(daemon=True)
def a_waiting_request_does_not_outlive_a_logout(site):
    user = site.new_user()
    for steps in [["logout"]], [["logoutEverywhere", user]]:
        browser = impatient_visitor(site, ["login", user])
        with ThreadPoolExecutor(1) as pool, site.paused(browser.copy(), [["user"]], steps):
            waiting = queue(site, pool, browser.copy(route="/patient"), ["user"])
        expect(results(waiting), [None], f"the user after {steps[0][0]}")


@scenario(daemon=True)
def a_waiting_request_does_not_clear_the_new_cookie(site):
    """A framework clears a session whose password hash is outdated."""
    user = site.new_user()
    browser = impatient_visitor(site, ["login", user])
    with ThreadPoolExecutor(1) as pool, site.paused(browser, [["user"]], [["rotate"]]):
        waiting = queue(site, pool, browser.copy(route="/patient"), ["user"], ["clear"])
    expect((waiting.result().status, site.cookie in waiting.result().cookies, browser.user()), (503, False, user),
           "the status, a cookie header and the user")


@scenario(daemon=True, unless="ownLoginOnly")
def a_double_click_stores_a_login_that_the_driver_cannot_see(site):
    browser = impatient_visitor(site, ["set", "admin", "1"])
    second, steps = browser.copy(route="/patient"), [["get", "admin"], ["rotate"], ["set", "account", "7"]]
    with ThreadPoolExecutor(1) as pool, site.paused(browser, steps[:1], steps[1:]):
        waiting = queue(site, pool, second, *steps)
    results(waiting)
    expect(second.do(["get", "account"], ["get", "admin"]), ["7", None], "the second click's session")


@scenario(daemon=True)
def a_double_click_logs_in(site):
    browser, user = impatient_visitor(site, ["set", "token", "1"]), site.new_user()
    second = browser.copy(route="/patient")
    with ThreadPoolExecutor(1) as pool, site.paused(browser, [["get", "token"]], [["login", user]]):
        waiting = queue(site, pool, second, ["get", "token"], ["login", user])
    expect((results(waiting)[0], second.user()), ("1", user), "the form's token, and the user")


@scenario(daemon=True)
def a_killed_worker_releases_its_lock(site):
    browser, app, gate = impatient_visitor(site), locking_app(site), secrets.token_hex(6)
    with contextlib.closing(browser.copy(app).send(["append", "cart", "a"], ["gate", gate])):
        topology.wait_until("the gate", lambda: os.path.exists(os.path.join(site.gates, gate + ".reached")), 30.0)
        expect_busy(site, browser)
        site.kill(app)
    expect(browser.copy(route="/patient").get("cart"), "", "the cart")

# SPDX-License-Identifier: Apache-2.0
"""Whole visits: with few workers, in a real browser, and on the framework's stock store as the control."""
import contextlib
import json
import os
import secrets
import tempfile
from concurrent.futures import ThreadPoolExecutor, wait

from browser import expect
from chromium import Chromium
from lab import topology
from registry import scenario
from scenarios_locks import has_waiter, impatient_visitor

WORKERS = 5
# The page's script. `run` resolves to the results of the steps, or to the status of a failed request.
RUN = """run = (steps, signal) => fetch(`/patient?steps=${encodeURIComponent(JSON.stringify(steps))}`,
  { cache: 'no-store', signal }).then((response) => (response.ok ? response.json() : response.status))"""


def poll_during_a_slow_request(site, app):
    """Returns the statuses of the polls, and of another visitor's request behind them. None means no response.

    The pool stands for an app server's workers. The slow request occupies one of them, and the polls the rest.
    """
    visitor, other = site.browser(app), site.browser(app)
    visitor.do(["set", "cart", ""])
    with ThreadPoolExecutor(WORKERS - 1) as pool, site.paused(visitor.copy(), [["append", "cart", "a"]]):
        futures = [pool.submit(each.copy().request, ["get", "cart"]) for each in [visitor] * (WORKERS - 1) + [other]]
        wait(futures, 15)
        return [future.result().status if future.done() else None for future in futures]


@scenario(daemon=True)
def polls_during_a_slow_request_leave_workers_for_others(site):
    app = site.app(lock=1, lock_wait=1)
    expect(poll_during_a_slow_request(site, app), [503] * (WORKERS - 1) + [200], "the statuses")


@scenario(daemon=True, needs="legacy")
def the_stock_store_serves_polls_and_double_clicks_but_loses_additions(site):
    app, user = site.app(legacy=1), site.new_user()
    expect(poll_during_a_slow_request(site, app), [200] * WORKERS, "the statuses")

    browser = site.browser(app)
    browser.do(["set", "cart", ""], ["set", "token", "1"])
    with site.paused(browser.copy(), [["append", "cart", "a"]]):
        browser.do(["append", "cart", "b"])
    expect(browser.get("cart"), "a", "the cart")

    with site.paused(browser.copy(), [["get", "token"]], [["login", user]]):
        token, _ = browser.do(["get", "token"], ["login", user])
    expect((token, browser.user()), ("1", user), "the form's token, and the user")


@scenario(daemon=True)
def a_visit_in_chromium(site):
    user, gate = site.new_user(), secrets.token_hex(6)
    path = os.path.join(site.gates, gate)
    with contextlib.ExitStack() as stack:
        page = Chromium(tempfile.mkdtemp(dir=site.gates))
        stack.callback(page.stop)

        def run(*requests):
            return page.evaluate(f"Promise.all({json.dumps(requests)}.map((steps) => run(steps)))")

        page.open(f"http://127.0.0.1:{impatient_visitor(site).app.port}/ready")
        page.evaluate(RUN)
        run([["set", "cart", ""]])
        expect(run(*([["append", "cart", item]] for item in "0123456789")), [[None]] * 10, "the parallel additions")

        # A second click makes the browser abandon the first request, and with it that response's cookie.
        first, second = ([["get", "cart"], *pause, ["login", user]] for pause in ([["gate", gate]], []))
        page.evaluate(f"click = new AbortController(); void run({json.dumps(first)}, click.signal).catch(() => {{}})")
        topology.wait_until("the gate", lambda: os.path.exists(path + ".reached"), 30.0)
        site.recorder.take()
        page.evaluate(f"click.abort(); void (login = run({json.dumps(second)}))")
        topology.wait_until("a waiting request", lambda: has_waiter(site), 20.0)
        open(path + ".open", "w", encoding="ascii").close()
        page.evaluate("login")
        ((name, cart),) = run([["user"], ["get", "cart"]])
        expect((name, sorted(cart or "")), (user, list("0123456789")), "the user and the cart after a double click")

        run([["user"]], [["logout"]], [["append", "cart", "x"]])
        expect(run([["user"]]), [[None]], "the user after a logout between other requests")

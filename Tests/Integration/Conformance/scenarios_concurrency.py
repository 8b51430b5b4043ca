# SPDX-License-Identifier: Apache-2.0
"""Requests of one session that overlap with each other, with a login or with a logout."""
import functools
import threading

from browser import expect
from lab import concurrently
from registry import scenario
from scenarios_lifecycle import DAY


def locking_app(site):
    return site.app(idle=3 * DAY, limit=2, limit_policy="evict", lock=1)


def check_concurrent_writes(browser, count):
    keys = [f"k{number}" for number in range(count)]
    concurrently(*(functools.partial(browser.copy().do, ["set", key, key], timeout=90) for key in keys))
    values = browser.do(*(["get", key] for key in keys))
    expect([key for key, value in zip(keys, values, strict=True) if value != key], [], "the lost keys")


@scenario()
def concurrent_writes_lose_nothing(site):
    check_concurrent_writes(site.logged_in(site.new_user()), 64)


@scenario()
def concurrent_writes_with_the_lock_lose_nothing(site):
    check_concurrent_writes(site.logged_in(site.new_user(), locking_app(site)), 16)


@scenario(unless="locks")
def with_the_lock_off_the_last_write_to_a_key_wins(site):
    browser = site.browser(site.app(lock=0))
    browser.do(["set", "kept", "1"], ["set", "gone", "1"], ["set", "both", "1"], ["set", "mine", "1"])
    with site.paused(browser.copy(), [["get", "kept"]], [["set", "both", "slow"], ["delete", "mine"]]) as slow:
        browser.do(["set", "kept", "2"], ["delete", "gone"], ["set", "both", "quick"], ["set", "new", "1"])
    expect(slow.result().status, 200, "the slow request's status")
    expect(browser.do(*(["get", key] for key in ("kept", "gone", "both", "mine", "new"))),
           ["2", None, "slow", None, "1"], "the merged session")


@scenario()
def a_superseded_id_leaves_the_new_cookie_alone(site):
    browser, user = site.browser(), site.new_user()
    browser.do(["set", "a", "1"])
    stale = browser.copy()
    browser.do(["login", user])
    for step in (["get", "a"], ["set", "b", "2"]):
        response = stale.copy().request(step)
        expect((response.status, site.cookie in response.cookies), (200, False), "the status, and a cookie header")
    stale.do(["login", user])
    expect(stale.user(), user, "the user after a login with the superseded id")


@scenario()
def a_browser_that_missed_its_login_can_start_over(site):
    for step in ("logout", "rotate"):
        browser = site.browser()
        browser.do(["set", "a", "1"])
        browser.copy().do(["login", site.new_user()])
        browser.do(["user"], [step], ["set", "token", "2"])
        expect(browser.do(["user"], ["get", "a"], ["get", "token"]), [None, None, "2"], f"the session after {step}")


@scenario(unless="locks")
def a_rotation_that_overlaps_a_login_does_not_start_over(site):
    browser = site.browser()
    browser.do(["set", "a", "1"])
    stale = browser.copy()
    with site.paused(stale, [["get", "a"]], [["rotate"], ["rotate"], ["set", "b", "2"]]) as slow:
        browser.do(["login", site.new_user()])
    expect((slow.result().status, site.cookie in slow.result().cookies), (503, False),
           "the status of the lost change, and a cookie header")


@scenario(unless="locks")
def a_request_that_overlaps_a_login_sends_no_cookie(site):
    browser, user = site.browser(), site.new_user()
    browser.do(["set", "a", "1"])
    with site.paused(browser.copy(), [["get", "a"]], [["set", "b", "2"]]) as slow:
        browser.do(["login", user])
    expect((slow.result().status, site.cookie in slow.result().cookies), (503, False),
           "the status of the lost change, and a cookie header")
    expect(browser.user(), user, "the user")


@scenario(unless="locks")
def a_concurrent_write_does_not_reach_the_next_user(site):
    for step in ("clear", "logout"):
        browser, user = site.logged_in(site.new_user()), site.new_user()
        with site.paused(browser, [["user"]], [[step], ["login", user]]) as slow:
            browser.copy().do(["set", "verified", "1"])
        expect(slow.result().status, 200, "the login's status")
        expect(browser.do(["user"], ["get", "verified"]), [user, None], f"the session after {step} and a login")


@scenario()
def a_slow_request_does_not_undo_a_logout(site):
    for steps in ([["set", "a", "1"]], [["rotate"]], [["rotate"], ["set", "a", "1"]], [["rotate"], ["rotate"]]):
        user = site.new_user()
        thief = site.logged_in(user)
        old = thief.copy()
        with site.paused(thief, [["user"]], steps) as slow:
            site.browser().do(["logoutEverywhere", user])
        expect(slow.result().status < 500, True, f"a status below 500 for {steps}")
        expect((thief.user(), old.user()), (None, None), f"the user under the new and the old id after {steps}")


@scenario()
def rotation_never_survives_logout_everywhere(site):
    def rotate(thief, started, done):
        try:
            while not done.is_set():
                expect(thief.request(["rotate"]).status < 500, True, "a status below 500")
                started.set()
        finally:
            started.set()

    def log_out(user, started, done):
        try:
            started.wait()
            site.browser().do(["logoutEverywhere", user])
        finally:
            done.set()

    for attempt in range(site.tries):
        user, events = site.new_user(), (threading.Event(), threading.Event())
        thief = site.logged_in(user)
        concurrently(functools.partial(rotate, thief, *events), functools.partial(log_out, user, *events))
        expect(thief.user(), None, f"the thief's user in attempt {attempt}")


@scenario()
def a_failed_request_releases_the_lock(site):
    browser = site.logged_in(site.new_user(), locking_app(site))
    expect(browser.copy().request(["user"], ["fail"]).status, 500, "the failed request's status")
    browser.do(["set", "a", "1"])
    expect(browser.get("a"), "1", "the next request's value")


@scenario(needs="streams")
def a_streamed_response_does_not_hold_the_lock(site):
    browser = site.logged_in(site.new_user(), locking_app(site))
    with site.paused(browser.copy(), [["set", "a", "1"]], step="stream") as streaming:
        expect(browser.do(["get", "a"], ["set", "b", "2"])[0], "1", "the streaming request's value")
    expect(streaming.result().status, 200, "the streaming request's status")
    expect(browser.get("b"), "2", "the other request's value")

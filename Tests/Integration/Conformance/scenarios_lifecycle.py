# SPDX-License-Identifier: Apache-2.0
"""Reading, writing, login, rotation, clear, logout and expiry, one request at a time."""
from browser import expect
from process_lab import poll
from registry import scenario

DAY = 86_400


@scenario()
def values_round_trip(site):
    browser, text = site.browser(), 'Grüße, 世界 😀 "\\ |;:\r\n</script>'
    browser.do(["set", "a", text], ["set", "b", "2"])
    expect(browser.do(["get", "a"], ["get", "b"], ["get", "c"]), [text, "2", None], "the stored values")
    browser.do(["delete", "a"])
    expect(browser.do(["get", "a"], ["get", "b"]), [None, "2"], "the values after a delete")
    expect(site.browser().get("b"), None, "another visitor's value")


@scenario()
def driver_attributes_hide_no_key(site):
    browser, keys = site.browser(), ["user", "key", "read", "version", "lock", "holdfast", "handle"]
    browser.do(["set", "other", "1"])
    expect(browser.do(*(["render", key] for key in keys)), [None] * len(keys), "unset keys in a template")
    browser.do(*(["set", key, "my " + key] for key in keys))
    for step in ("get", "render"):
        expect(browser.do(*([step, key] for key in keys)), ["my " + key for key in keys], f"the results of {step}")


@scenario(unless="eager")
def an_empty_session_gets_no_cookie(site):
    for cookies in ({}, {site.cookie: "a" * 32}):
        response = site.browser(cookies=cookies).request(["get", "a"], ["user"])
        expect((response.status, response.cookies.get(site.cookie)), (200, None), "the status and the new cookie")


@scenario()
def a_planted_id_is_not_adopted(site):
    former = site.logged_in(site.new_user())
    revoked = dict(former.cookies)
    former.do(["logout"])
    for cookies in (revoked, *({site.cookie: value} for value in ("a" * 32, "b" * 40, "c" * 64, "x", "%00%ff*"))):
        victim = site.browser(cookies=cookies)
        victim.do(["set", "secret", "1"])
        expect(victim.get("secret"), "1", "the victim's value")
        expect(site.browser(cookies=cookies).get("secret"), None, "the value under the planted id")


@scenario()
def login_changes_the_id_and_keeps_the_data(site):
    browser, user = site.browser(), site.new_user()
    browser.do(["set", "cart", "7"])
    planted = browser.copy()
    browser.do(["set", "before", "1"], ["login", user], ["set", "after", "2"])
    expect(browser.do(["user"], ["get", "cart"], ["get", "before"], ["get", "after"]), [user, "7", "1", "2"],
           "the session after the login")
    expect(planted.do(["user"], ["get", "cart"]), [None, None], "the session under the old id")
    expect(len(browser.devices()), 1, "the number of devices")


@scenario()
def login_as_another_user_moves_the_session(site):
    first, second = site.new_user(), site.new_user()
    browser = site.logged_in(first)
    old = browser.copy()
    browser.do(["login", second])
    expect(old.user(), None, "the user under the old id")
    site.browser().do(["logoutEverywhere", first])
    expect(browser.user(), second, "the user after the first user's logout")
    site.browser().do(["logoutEverywhere", second])
    expect(browser.user(), None, "the user after the second user's logout")


@scenario()
def rotation_keeps_the_user(site):
    user = site.new_user()
    browser = site.logged_in(user)
    browser.do(["set", "a", "1"])
    old = browser.copy()
    browser.do(["rotate"], ["set", "b", "2"])
    expect(browser.do(["user"], ["get", "a"], ["get", "b"]), [user, "1", "2"], "the rotated session")
    expect(old.do(["user"], ["get", "a"]), [None, None], "the session under the old id")
    expect([device["current"] for device in browser.devices()], [True], "the device list")
    site.browser().do(["logoutEverywhere", user])
    expect(browser.user(), None, "the user after a logout everywhere")


@scenario()
def clear_can_be_the_first_use(site):
    browser = site.browser()
    browser.do(["clear"])
    browser.do(["set", "a", "1"])
    browser.do(["clear"])
    expect(browser.get("a"), None, "a cleared value")


def check_that_clear_changes_the_id(browser):
    browser.do(["set", "a", "1"])
    old = browser.copy()
    browser.do(["clear"], ["set", "b", "2"])
    expect(browser.do(["user"], ["get", "a"], ["get", "b"]), [None, None, "2"], "the session after the clear")
    expect(old.do(["user"], ["get", "b"]), [None, None], "the session under the old id")


@scenario()
def clear_ends_the_login_and_changes_the_id(site):
    user = site.new_user()
    check_that_clear_changes_the_id(site.logged_in(user))
    expect(len(site.logged_in(user).devices()), 1, "the number of devices")


@scenario(unless="unreportedClear")
def clear_changes_an_anonymous_id(site):
    """Apps with their own authentication clear the session and then store the user, and expect a new id."""
    check_that_clear_changes_the_id(site.browser())


@scenario()
def logout_revokes_the_id(site):
    browser = site.logged_in(site.new_user())
    browser.do(["set", "a", "1"])
    thief = browser.copy()
    browser.do(["logout"], ["set", "flash", "bye"])
    expect(browser.do(["user"], ["get", "a"], ["get", "flash"]), [None, None, "bye"], "the session after the logout")
    expect(thief.do(["user"], ["get", "a"], ["get", "flash"]), [None] * 3, "the session under the old id")


@scenario()
def a_session_expires(site):
    user = site.new_user()
    observer, browser = site.logged_in(user), site.logged_in(user)
    kept = browser.copy()
    browser.do(["expire", 2])
    # Polling the session itself would extend its idle timeout.
    poll("the session's expiry", lambda: len(observer.devices()) == 1, seconds=30.0)
    expect(kept.user(), None, "the user of an expired session")


def lifetime_seconds(site, user):
    (device,) = site.lab.ask("SESSION.LIST", user)[1]
    return device[3] / 1000


@scenario(daemon=True)
def a_request_sets_its_own_lifetime(site):
    for together in (True, False):
        user, browser = site.new_user(), site.browser()
        steps = [["login", user], ["expire", 20 * DAY]]
        for request in [steps] if together else [[step] for step in steps]:
            browser.do(*request)
        expect(round(lifetime_seconds(site, user) / DAY), 20, "the lifetime in days")
        browser.do(["set", "a", "1"])
        browser.do(["rotate"])
        expect(round(lifetime_seconds(site, user) / DAY), 20, "the lifetime in days after later requests")


@scenario(daemon=True)
def the_idle_timeout_is_a_setting(site):
    user = site.new_user()
    site.logged_in(user, site.app(idle=3 * DAY, limit=2, limit_policy="evict", lock=1))
    expect(round(lifetime_seconds(site, user) / DAY), 3, "the lifetime in days")

# SPDX-License-Identifier: Apache-2.0
"""Device lists, revocation, limits, IP binding, failed logins, remember-me cookies and migration."""
import functools
import json
import time

from browser import expect
from lab import concurrently
from registry import scenario
from scenarios_concurrency import locking_app
from scenarios_connections import recorded_app


def strict_app(site):
    return site.app(limit=2, limit_policy="reject", bind="enforce")


@scenario()
def devices_can_be_told_apart(site):
    user, began = site.new_user(), time.time() * 1000
    laptop = site.logged_in(user, agent='Laptop "1"', address="127.0.0.2")
    phone = site.browser(agent="Phone " + "x" * 5000, address="127.0.0.3")
    phone.do(["set", "cart", "1"])
    phone.do(["login", user])
    devices = sorted(laptop.devices(), key=lambda device: device["ip"])
    expect([(device["ip"], device["userAgent"], device["current"]) for device in devices],
           [("127.0.0.2", laptop.agent, True), ("127.0.0.3", phone.agent[:256], False)], "the device list")
    expect([began - 2000 <= device["seen"] <= time.time() * 1000 + 2000 for device in devices], [True, True],
           "a last activity during this scenario")
    laptop.do(["revoke", devices[1]["handle"]])
    expect((laptop.user(), phone.user()), (user, None), "the users after one device was revoked")


@scenario()
def a_user_agent_need_not_be_utf8(site):
    user = site.new_user()
    browser = site.logged_in(user, agent="Caf\xe9 \xff")
    expect([device["userAgent"][:3] for device in browser.devices()], ["Caf"], "the user agent")


@scenario()
def logout_everywhere_revokes_one_user(site):
    user, other = site.new_user(), site.new_user()
    browsers = [site.logged_in(name) for name in (user, user, other)]
    site.browser().do(["logoutEverywhere", user])
    expect([browser.user() for browser in browsers], [None, None, other], "the users")
    expect(site.logged_in(user).user(), user, "the user after a new login")


@scenario()
def logging_out_others_spares_this_session(site):
    user = site.new_user()
    for has_session, together in ((False, True), (True, True), (False, False)):
        other, browser = site.logged_in(user), site.browser()
        if has_session:
            browser.do(["set", "a", "1"])
        steps = [["login", user], ["logoutOthers"]]
        for request in [steps] if together else [[step] for step in steps]:
            browser.do(*request)
        expect((browser.user(), other.user()), (user, None), "the users")


@scenario()
def the_session_limit_evicts(site):
    user = site.new_user()
    browsers = [site.logged_in(user, locking_app(site)) for _ in range(3)]
    expect([browser.user() for browser in browsers], [None, user, user], "the users")


@scenario()
def the_session_limit_rejects(site):
    user, app = site.new_user(), strict_app(site)
    browsers = [site.logged_in(user, app), site.logged_in(user, app), site.browser(app), site.browser(app)]
    browsers[3].do(["set", "a", "1"])
    expect([browser.request(["login", user]).status for browser in browsers[2:]], [409, 409], "the statuses")
    expect([browser.user() for browser in browsers], [user, user, None, None], "the users")


@scenario()
def a_session_can_be_bound_to_its_address(site):
    user = site.new_user()
    browser = site.logged_in(user, strict_app(site), address="127.0.0.2")
    for _ in range(2):
        expect(browser.copy(address="127.0.0.3").do(["user"], ["set", "a", "1"])[0], None, "the user elsewhere")
        expect(browser.do(["user"], ["get", "a"]), [user, None], "the session at its own address")
        browser.do(["rotate"])
    expect(site.logged_in(user).copy(address="127.0.0.3").user(), user, "the user elsewhere, without binding")


@scenario()
def failed_logins_are_counted(site):
    user = site.new_user()
    expect([site.browser().do(["loginFailed", user])[0] for _ in range(3)], [1, 2, 3], "the counts")


def restarted(site, browser):
    """The browser after a restart, which keeps only the remember-me cookie."""
    return site.browser(cookies={name: value for name, value in browser.cookies.items() if name != site.cookie})


@scenario(needs="remember")
def remember_me_does_not_undo_a_logout(site):
    user, browser = site.new_user(), site.browser()
    browser.do(["login", user, "remember"])
    remembered = restarted(site, browser)
    expect(remembered.user(), user, "the remembered user")
    site.browser().do(["logoutEverywhere", user])
    expect([each.user() for each in (restarted(site, browser), browser, remembered)], [None] * 3,
           "the users after a logout everywhere")
    browser.do(["login", user, "remember"])
    browser.do(["logout"])
    expect(browser.user(), None, "the user after a logout")


@scenario(daemon=True, needs="remember")
def sessions_tell_the_command_line_of_remember_me(site):
    user, browser = site.new_user(), site.browser(recorded_app(site))
    site.recorder.take()
    # This login has no such cookie, but another device of its user may have one.
    for step in (["set", "a", "1"], ["login", user], ["rotate"], ["set", "a", "2"]):
        browser.do(step)
    expect([json.loads(row[5]).get("remember_me") for row in site.lab.ask("SESSION.LIST", user)[1]], [True], "the flag")
    expect({command[0] for command in site.recorder.take() if b"META" in command},
           {b"SESSION.CREATE", b"SESSION.REGENERATE"}, "the commands that carry the flag")


def legacy_session(site, user):
    """Returns a browser whose session the framework's previous store wrote, pointed at the migrating app."""
    browser = site.browser(site.app(legacy=1))
    browser.do(*([["login", user]] if user else []), ["set", "cart", "7 ü"])
    expect(browser.user(), user, "the user in the previous store")
    return browser.copy(site.app(migrate=1))


@scenario(daemon=True, needs="legacy")
def migration_treats_an_invalid_user_as_logged_out(site):
    browser = legacy_session(site, "*")
    expect(browser.user(), None, "the user")
    browser.do(["login", user := site.new_user()])
    expect(browser.user(), user, "the user after a new login")


@scenario(daemon=True, needs="legacy")
def migration_adopts_a_session_with_its_user(site):
    expect(legacy_session(site, None).get("cart"), "7 ü", "an anonymous visitor's value")
    user = site.new_user()
    browser = legacy_session(site, user)
    old = browser.copy()
    results = concurrently(*[functools.partial(browser.copy().do, ["user"], ["get", "cart"]) for _ in range(6)])
    expect(results, [[user, "7 ü"]] * 6, "concurrent first requests")
    browser.do(["set", "a", "1"])
    expect((browser.get("a"), len(browser.devices())), ("1", 1), "a new value and the number of devices")
    site.browser().do(["logoutEverywhere", user])
    expect((browser.user(), old.user()), (None, None), "the users after a logout everywhere")


@scenario(daemon=True, needs="legacy")
def migration_does_not_undo_a_logout(site):
    user = site.new_user()
    browser = legacy_session(site, user)
    site.browser().do(["logoutEverywhere", user])
    expect(browser.user(), None, "the user of a session that was not yet adopted")

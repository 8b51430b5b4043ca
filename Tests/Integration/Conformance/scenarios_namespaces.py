# SPDX-License-Identifier: Apache-2.0
"""Apps with their own namespaces on one daemon, and an existing app that adopts a name.

All instances have the same secret and equal user IDs, so only the namespace keeps them apart.
"""
import functools
import itertools
import json
import os
import time

from browser import expect
from lab import concurrently, topology
from registry import scenario
from relay import Relay
from scenarios_concurrency import locking_app
from scenarios_connections import check_page_view_cost

# The sessions from before the blog's switch, by the case that uses them.
EARLIER_LOGINS = {"read": 2, "write": 1, "rotate": 1, "logout": 2, "others": 2, "unnamed": 1, "named": 1}


class NamedApps:
    """The two processes that these scenarios add: the shop has always had a name, and the blog has adopted one.

    The time of the switch is a setting, so every session that precedes it is created here, before the blog starts.
    """

    def __init__(self, site):
        self.site = site
        self.relays = {name: Relay(f"{site.gates}-{name}.sock", site.lab.socket) for name in ("shop", "blog")}
        self.guest = site.browser()
        self.guest.do(["set", "cart", "7 ü"])
        self.earlier = {}
        for case, count in EARLIER_LOGINS.items():
            user = site.new_user()
            self.earlier[case] = (user, *(site.logged_in(user) for _ in range(count)))
        user = self.earlier["named"][0]
        self.label = json.loads(site.lab.ask("SESSION.LIST", user)[1][0][5])["app"]
        self.foreign_id = site.lab.ask("SESSION.CREATE", "{}", "USER", user, "META", '{"app":"other:00000000"}')[0]
        self.since = int(time.time()) + 1

    def _app(self, name, **settings):
        # With shared user records, replacing a remember-me token would log the user out of every app.
        directory = os.path.join(self.site.gates, name)
        os.makedirs(directory, exist_ok=True)
        return self.site.app(url=self.relays[name].path, gates=directory, namespace=name, limit=2, limit_policy="evict",
                             **settings)

    @property
    def shop(self):
        return self._app("shop", lock=1)

    @property
    def blog(self):
        app = self._app("blog", namespace_since=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.since)))
        topology.wait_until("the time of the switch", lambda: time.time() > self.since + 0.1)
        return app


named_apps = functools.cache(NamedApps)


def three_apps(site):
    """Two named apps and an unnamed one. Each evicts a user's third session."""
    named = named_apps(site)
    return {"the shop": named.shop, "the blog": named.blog, "the unnamed app": locking_app(site)}


def check_only_one_ended(browsers, user, ended, cause):
    expect({name: browser.user() for name, browser in browsers.items()},
           {name: None if name == ended else user for name in browsers}, f"the users after {cause} in {ended}")


@scenario(daemon=True)
def apps_in_the_unnamed_namespace_share_sessions(site):
    user, other = site.new_user(), locking_app(site)
    first, second = site.logged_in(user), site.logged_in(user, other)
    expect((first.copy(other).user(), len(first.devices())), (user, 2), "the other app's user, and the devices")
    expect([site.browser(app).do(["loginFailed", user])[0] for app in (first.app, other)], [1, 2], "the failed logins")
    site.logged_in(user, other)
    expect((first.user(), second.user()), (None, user), "the users after the other app's limit")
    site.browser().do(["logoutEverywhere", user])
    expect(second.user(), None, "the user after the other app's logout everywhere")


@scenario(daemon=True)
def no_cookie_crosses_namespaces(site):
    user, apps = site.new_user(), three_apps(site)
    browsers = {name: site.logged_in(user, app) for name, app in apps.items()}
    for name, browser in browsers.items():
        browser.do(["set", "cart", name])
    for home, other in itertools.permutations(apps, 2):
        results = browsers[home].copy(apps[other]).do(["user"], ["get", "cart"], ["set", "cart", other])
        expect(results[:2], [None, None], f"the session of {home} in {other}")
        browsers[home].copy(apps[other]).do(["logout"])
    for name, browser in browsers.items():
        expect(browser.do(["user"], ["get", "cart"]), [user, name], f"the session of {name} afterward")


@scenario(daemon=True)
def no_device_or_logout_crosses_namespaces(site):
    user, apps = site.new_user(), three_apps(site)
    browsers = {name: site.logged_in(user, app, agent=name) for name, app in apps.items()}
    devices = {name: browser.devices() for name, browser in browsers.items()}
    for name, browser in browsers.items():
        expect([device["userAgent"] for device in devices[name]], [name], f"the devices in {name}")
        browser.do(*(["revoke", devices[other][0]["handle"]] for other in apps if other != name), ["logoutOthers"])
    for name, app in apps.items():
        site.browser(app).do(["logoutEverywhere", user])
        check_only_one_ended(browsers, user, name, "a logout everywhere")
        browsers[name] = site.logged_in(user, app)


@scenario(daemon=True)
def no_limit_or_count_crosses_namespaces(site):
    user, apps = site.new_user(), three_apps(site)
    oldest = {name: site.logged_in(user, app) for name, app in apps.items()}
    for name, app in apps.items():
        expect(site.browser(app).do(["loginFailed", user], ["loginFailed", user]), [1, 2], f"the failures in {name}")
        second, _ = site.logged_in(user, app), site.logged_in(user, app)
        check_only_one_ended(oldest, user, name, "a third login")
        oldest[name] = second


@scenario(daemon=True)
def adopting_a_namespace_keeps_the_sessions(site):
    named = named_apps(site)
    expect(named.guest.copy(named.blog).get("cart"), "7 ü", "an anonymous visitor's value")

    user, laptop, phone = named.earlier["read"]
    expect(laptop.copy(named.shop).user(), None, "the user in an app that adopts nothing")
    expect(concurrently(*[laptop.copy(named.blog).user for _ in range(6)]), [user] * 6, "concurrent first requests")
    expect(sorted(device["current"] for device in phone.copy(named.blog).devices()), [False, True], "the devices")
    expect(laptop.copy().user(), None, "the user in an unnamed app after the adoption")
    site.browser().do(["logoutEverywhere", user])
    expect(laptop.copy(named.blog).user(), user, "the adopted user after an unnamed app's logout everywhere")

    for case, steps in (("write", []), ("rotate", [["rotate"]])):
        user, earlier = named.earlier[case]
        browser = earlier.copy(named.blog)
        browser.do(*steps, ["set", "a", "1"])
        expect(browser.do(["user"], ["get", "a"]), [user, "1"], f"the session whose first use was to {case}")
        expect(earlier.copy(named.blog).user(), None if steps else user, "the user of the earlier cookie")


@scenario(daemon=True)
def adopting_a_namespace_undoes_no_logout(site):
    named = named_apps(site)
    sides = {"unnamed": site.app(), "named": named.blog}
    for (side, app), browser in zip(sides.items(), named.earlier["logout"][1:], strict=True):
        browser.copy(app).do(["logout"])
        expect([browser.copy(each).user() for each in sides.values()], [None, None],
               f"the users after a logout on the {side} side")
        user, absent = named.earlier[side]
        site.browser(app).do(["logoutEverywhere", user])
        expect([absent.copy(each).user() for each in sides.values()], [None, None],
               f"the users after a logout everywhere on the {side} side")
    expect(bool(site.lab.ask("SESSION.GET", named.foreign_id)), True, "whether another app's session is live")
    user, laptop, phone = named.earlier["others"]
    laptop, phone = laptop.copy(named.blog), phone.copy(named.blog)
    laptop.do(["logoutOthers"])
    expect(phone.copy(site.app()).user(), None, "the other device's user after a rollback")
    expect((laptop.user(), phone.user()), (user, None), "the users after a logout of the other devices")


@scenario(daemon=True)
def a_namespace_costs_no_extra_command(site):
    named = named_apps(site)
    check_page_view_cost(site, named.blog, named.relays["blog"])


@scenario(daemon=True)
def every_command_names_its_namespace(site):
    named = named_apps(site)
    for name, app, selector in (("shop", named.shop, "shop"),
                                ("blog", named.blog, f"blog@{named.since},{named.label}")):
        user = site.new_user()
        browser = site.logged_in(user, app)
        for step in (["set", "a", "1"], ["expire", 5000], ["rotate"], ["devices"], ["logoutOthers"], ["logout"]):
            browser.do(step)
        expect(named.relays[name].selectors, {selector}, f"the selectors of all commands of the {name}")

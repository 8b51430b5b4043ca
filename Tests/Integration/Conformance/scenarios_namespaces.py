# SPDX-License-Identifier: Apache-2.0
"""Apps with their own namespaces on one daemon.

All instances have the same secret and equal user IDs, so only the namespace keeps them apart.
"""
import functools
import itertools
import os

from browser import expect
from registry import scenario
from relay import Relay
from scenarios_concurrency import locking_app
from scenarios_connections import check_page_view_cost, session_id


class NamedApps:
    """The two processes that these scenarios add."""

    def __init__(self, site):
        self.site = site
        self.relays = {name: Relay(f"{site.gates}-{name}.sock", site.lab.socket) for name in ("shop", "blog")}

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
        return self._app("blog")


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
def a_session_with_an_earlier_drivers_label_works(site):
    user = site.new_user()
    browser = site.logged_in(user)
    site.lab.ask("SESSION.TOUCH", session_id(site, browser), "META", '{"userAgent":"laptop","app":"any:0a1b2c3d"}')
    expect((browser.user(), [device["userAgent"] for device in browser.devices()]), (user, ["laptop"]), "the session")
    site.browser().do(["logoutEverywhere", user])
    expect(browser.user(), None, "the user after a logout everywhere")


@scenario(daemon=True)
def a_namespace_costs_no_extra_command(site):
    named = named_apps(site)
    check_page_view_cost(site, named.blog, named.relays["blog"])


@scenario(daemon=True)
def every_command_names_its_namespace(site):
    named = named_apps(site)
    for name, app in (("shop", named.shop), ("blog", named.blog)):
        user = site.new_user()
        browser = site.logged_in(user, app)
        for step in (["set", "a", "1"], ["expire", 5000], ["rotate"], ["devices"], ["logoutOthers"], ["logout"]):
            browser.do(step)
        expect(named.relays[name].selectors, {name}, f"the selectors of all commands of the {name}")

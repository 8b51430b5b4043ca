# SPDX-License-Identifier: Apache-2.0
"""The sessions that a release's driver packages store, written and read through the conformance suite's apps.

A visit in the fixture has a framework, a browser's cookies and what that browser must see.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile

from stored_lab import topology

CONFORMANCE = "Tests/Integration/Conformance"
sys.path.append(os.path.join(topology.PROJECT, CONFORMANCE))

from browser import Browser, Failure
from lab import App, Framework

ECOSYSTEMS = ("node", "php", "python", "ruby", "swift")
# Cookies are signed or encrypted, so the ids come from the keys.
SETTINGS = ["sessions.idStorage=plain"]
AGENTS = ("anonymous", "laptop", "phone", "logged-out")
TEXT = 'Grüße "☃" |;\\'


def _apps(lab, socket, checkout):
    """Installs a source tree's drivers, and yields the name and the running app of each framework."""
    for ecosystem in ECOSYSTEMS:
        sources = os.path.join(os.path.abspath(checkout), CONFORMANCE, "apps", ecosystem)
        directory = os.path.join(lab.folder, ecosystem)
        os.makedirs(directory, exist_ok=True)
        # Apps keep their users' tokens here, which an earlier fixture's logout has replaced.
        gates = tempfile.mkdtemp(dir=directory)
        if subprocess.run([os.path.join(sources, "install"), directory], check=False).returncode:
            raise RuntimeError(f"cannot install the apps in {sources}")
        with open(os.path.join(sources, "frameworks.json"), encoding="utf-8") as file:
            frameworks = json.load(file)
        for name, about in frameworks.items():
            framework = Framework(name, sources, directory, about["cookie"], about["traits"])
            app = App(lab, framework, gates, {"url": socket})
            try:
                app.wait_until_ready()
                yield name, app
            finally:
                app.stop()


def write(lab, stock, checkout):
    """Stores an anonymous session, two logins and a logout with each framework. Returns the fixture's visits."""
    visits = []
    with contextlib.closing(_apps(lab, stock.ask.socket.getpeername(), checkout)) as apps:
        for name, app in apps:
            user = f"{name}-user"
            anonymous, laptop, phone, ended = (Browser(app, agent=agent) for agent in AGENTS)
            anonymous.do(["set", "cart", TEXT], ["expire", 5000])
            for browser in (laptop, phone, ended):
                browser.do(["set", "cart", browser.agent])
                browser.do(["login", user])
            ended.copy().do(["logout"])
            stock.watch_user(user)
            for browser, results in (
                (anonymous, [TEXT, None, []]),
                (laptop, ["laptop", user, ["laptop (current)", "phone"]]),
                (phone, ["phone", user, ["laptop", "phone (current)"]]),
                (ended, [None, None, []]),
            ):
                if (got := _look(browser.copy())) != results:
                    raise RuntimeError(f"the release's {name} driver returned {got} instead of {results}")
                visit = {"framework": name, "agent": browser.agent, "cookies": browser.cookies}
                visits.append(visit | {"results": results})
    with lab.redis() as redis:
        redis("SELECT", 1)
        for key in sorted(redis("KEYS", "session:{*}")):
            stock.watch(key.removeprefix("session:{").removesuffix("}"))
    return {"visits": visits}


def _look(browser):
    """The browser's cart, its user, and that user's devices."""
    cart, user = browser.do(["get", "cart"], ["user"])
    devices = browser.devices() if user else []
    return [cart, user, sorted(each["userAgent"] + " (current)" * each["current"] for each in devices)]


def verify(lab, daemon, visits, check):
    """Checks that the current drivers read, change and revoke the recorded sessions."""
    remaining = {visit["framework"] for visit in visits}
    with contextlib.closing(_apps(lab, daemon.path, topology.PROJECT)) as apps:
        for name, app in apps:
            remaining.discard(name)
            own = [visit for visit in visits if visit["framework"] == name]
            try:
                _verify_app(name, app, own, check)
            except Failure as error:
                check(name, f"{error}\n{app.log()[-300:]}", "no failed request")
    check("frameworks without an app", sorted(remaining), [])


def _verify_app(name, app, visits, check):
    browsers = [(Browser(app, visit["cookies"], agent=visit["agent"]), visit["results"]) for visit in visits]
    for browser, results in browsers:
        check(f"{name}: the session of {browser.agent}", _look(browser), results)
        browser.do(["set", "added", "1"])
        check(f"{name}: the changed session of {browser.agent}", [browser.get("added"), _look(browser)], ["1", results])
    logins = [(browser, user) for browser, (_, user, _) in browsers if user]
    for user in {user for _, user in logins}:
        Browser(app).do(["logoutEverywhere", user])
    check(f"{name}: users after a logout everywhere", [browser.user() for browser, _ in logins], [None] * len(logins))

# SPDX-License-Identifier: Apache-2.0
"""What a driver sends to the daemon, and how it behaves when the daemon or its data is unusable."""
import itertools
import secrets

from browser import expect
from lab import topology
from registry import scenario

SHORTCUTS = (b"OPEN", b"TURN", b"UNLOCK")


def recorded_app(site):
    return site.app(url=site.recorder.path)


def session_id(site, browser):
    """Some frameworks sign or encrypt the cookie, so this takes the id from the driver's first command."""
    site.recorder.take()
    browser.copy(recorded_app(site)).user()
    return site.recorder.take()[0][1]


def commands_of(browser, relay, *steps):
    """The names of the commands that one request causes, each with the option that saves a round trip."""
    relay.take()
    browser.do(*steps)
    return [" ".join(word.decode().removeprefix("SESSION.") for word in (name, *rest) if word in (name, *SHORTCUTS))
            for name, *rest in relay.take()]


def check_page_view_cost(site, app, relay, locks=False):
    browser, locks = site.browser(app), locks or "locks" in site.traits
    values = itertools.count(2)

    def check(expected, what, steps):
        expect(commands_of(browser, relay, *steps()), expected, f"the commands for {what}")

    if "eager" not in site.traits:
        expect(commands_of(browser, relay, ["get", "a"]), [], "the commands for a visitor with nothing to store")
    expect(commands_of(browser, relay, ["set", "a", "1"]), ["CREATE"], "the commands for a first write")
    browser.do(["login", site.new_user()])
    # A change makes the route take turns. The next page may update the framework's own bookkeeping.
    browser.do(["set", "b", "1"])
    browser.do(["user"], ["get", "a"], ["get", "b"])
    opening = "LOCK OPEN" if locks else "GET TURN"
    check([opening, "UNLOCK"], "reads", lambda: [["user"], ["get", "a"], ["get", "b"]])
    check([opening, "SET UNLOCK"], "writes", lambda: [["set", key, str(next(values))] for key in "ab"])


@scenario(daemon=True)
def a_page_view_costs_one_read_and_one_write(site):
    check_page_view_cost(site, recorded_app(site), site.recorder)
    expect(site.recorder.selectors, {None}, "the selectors of an app with the name -")


@scenario(daemon=True)
def the_lock_costs_a_save_no_extra_command(site):
    check_page_view_cost(site, site.app(url=site.recorder.path, lock=1, lock_wait=0), site.recorder, locks=True)


@scenario(daemon=True)
def an_older_daemon_fails_the_request(site):
    browser = site.browser(site.app(url=site.recorder.path, lock=1, lock_wait=0))
    browser.do(["set", "a", "1"], ["get", "a"])
    try:
        for error in "ERR too many arguments; usage: …", "ERR SESSION.X: argument 4 is not a valid option; allowed: …":
            site.recorder.refusal = lambda command, error=error: error if set(command) & set(SHORTCUTS) else None
            response = browser.request(["append", "a", "2"])
            expect(response.status >= 500, True, "whether the request fails")
    finally:
        site.recorder.refusal = lambda command: None
    expect(browser.get("a"), "1", "the value")


@scenario(daemon=True)
def urls_passwords_and_both_protocols_work(site):
    lab = site.lab
    for settings in ({"url": f"redis://:{lab.password}@127.0.0.1:{lab.tcp_port}", "protocol": 3},
                     {"url": f"redis://127.0.0.1:{lab.tcp_port}", "password": lab.password, "protocol": 2}):
        user = site.new_user()
        browser = site.logged_in(user, site.app(**settings))
        browser.do(["set", "a", "1"], ["rotate"])
        browser.do(["logoutOthers"])
        expect(browser.do(["user"], ["get", "a"], ["loginFailed", user], ["loginFailed", user]), [user, "1", 1, 2],
               "the session")
        expect([device["current"] for device in browser.devices()], [True], "the device list")


def check_unavailable(site, app, statuses, cause=None, secret=None):
    user = site.new_user()
    browser = site.logged_in(user)
    identifier = session_id(site, browser).decode()
    for client, step in ((browser, ["user"]), (browser, ["set", "a", "1"]), (site.browser(), ["set", "a", "1"])):
        response = client.copy(app).request(step)
        expect(response.status in statuses, True, f"status {response.status} in {statuses} for {step}")
        expect("Retry-After" in response.headers or response.status != 503, True, "a Retry-After header")
        if client is browser:
            after = site.browser(cookies={**browser.cookies, **response.cookies})
            expect(None not in after.cookies.values() and after.user(), user, f"the user after {step} failed")
    if cause:
        topology.wait_until(f"{cause!r} in the app's log", lambda: cause in app.log(), 10.0)
    expect([text for text in (identifier, secret) if text and text in app.log()], [], "secrets in the app's log")


@scenario(daemon=True)
def no_master_gives_503(site):
    check_unavailable(site, site.app(url="unix://" + site.lab.masterless), [503], "NOMASTER")


@scenario(daemon=True)
def a_timeout_gives_503(site):
    check_unavailable(site, site.app(url=site.lab.silent.path, timeout=1), [503])


@scenario(daemon=True)
def a_wrong_socket_path_is_logged(site):
    path = site.lab.path("missing.sock")
    check_unavailable(site, site.app(url=path), [503], path)


@scenario(daemon=True)
def a_wrong_password_is_logged_without_the_password(site):
    password = secrets.token_hex(12)
    app = site.app(url=f"redis://:{password}@127.0.0.1:{site.lab.tcp_port}")
    check_unavailable(site, app, [500, 503], "password", password)


@scenario(daemon=True)
def unreadable_data_starts_a_new_session(site):
    for data in (b"\x80\x04\xff not a session", b"[1, 2]"):
        browser = site.logged_in(site.new_user())
        identifier, logged = session_id(site, browser), len(browser.app.log())
        site.lab.ask("SESSION.SET", identifier, data)
        expect(browser.do(["user"], ["set", "a", "1"])[0], None, "the user")
        expect(browser.get("a"), "1", "a value in the new session")
        expect(site.lab.ask("SESSION.GET", identifier)[0], data, "the unreadable data")
        topology.wait_until("a log message about the session",
                            lambda app=browser.app, start=logged: "session" in app.log()[start:].lower(), 10.0)

# SPDX-License-Identifier: Apache-2.0
"""What a driver acknowledges and admits with only its required settings."""
import contextlib
from collections.abc import Iterator

from browser import Failure, Response, cookie_attributes, expect
from lab import Site, topology
from registry import scenario
from scenarios_connections import recorded_app
from scenarios_features import strict_app
from scenarios_lifecycle import DAY, lifetime_seconds
from scenarios_locks import impatient_visitor

# Browsers keep a cookie for at most 400 days.
LONG_DAYS = 399


@contextlib.contextmanager
def unreplicated(site: Site, name: bytes) -> Iterator[None]:
    """Answers one command as if a failover had discarded its write."""
    error = "UNREPLICATED no replica confirmed the write"
    site.recorder.refusal = lambda command: error if command[0] == name else None
    try:
        yield
    finally:
        site.recorder.refusal = lambda command: None


def expect_outage(response: Response, cause: str) -> None:
    expect((response.status, "Retry-After" in response.headers), (503, True), f"the status and Retry-After for {cause}")


def expect_private(response: Response, what: str) -> None:
    header = ",".join(response.headers.get_all("Cache-Control", []))
    names = {directive.partition("=")[0].strip().lower() for directive in header.split(",")}
    if not names & {"private", "no-store"} or names & {"public", "s-maxage"}:
        raise Failure(f"a shared cache may store {what}: Cache-Control is {header!r}")


@scenario()
def by_default_no_app_starts_without_a_namespace(site: Site) -> None:
    app = site.launch(namespace="")
    try:
        topology.wait_until("the app's exit or first response", app.has_exited_or_responds, 120.0)
        if app.process.poll() is None:
            expect(site.browser(app).request(["set", "a", "1"]).status != 200, True, "whether a request fails")
        topology.wait_until("the setting's name in the app's log", lambda: "namespace" in app.log().lower(), 10.0)
    finally:
        site.kill(app)


@scenario(daemon=True)
def by_default_an_unreplicated_write_gives_503(site: Site) -> None:
    for app in recorded_app(site), impatient_visitor(site).app:
        for name, step in ((b"SESSION.SET", ["set", "a", "2"]), (b"SESSION.TOUCH", ["expire", 20 * DAY]),
                           (b"SESSION.REGENERATE", ["rotate"])):
            user = site.new_user()
            browser = site.logged_in(user, app)
            browser.do(["set", "a", "1"])
            with unreplicated(site, name):
                expect_outage(browser.request(step), f"{step}")
            # The lock's release may follow the response.
            expect(browser.copy(route="/patient").do(["user"], ["get", "a"]), [user, "1"], f"the session after {step}")
        with unreplicated(site, b"SESSION.CREATE"):
            expect_outage(site.browser(app).request(["set", "a", "1"]), "a new session")


@scenario(daemon=True)
def by_default_an_equal_change_fails_after_a_lost_lock(site: Site) -> None:
    browser = impatient_visitor(site)
    site.recorder.take()
    with site.paused(browser.copy(), [["append", "cart", "x"]]) as stalled:
        site.lab.ask("SESSION.UNLOCK", site.recorder.take()[0][1], site.recorder.token)
        browser.do(["append", "cart", "x"])
    expect_outage(stalled.result(), "the second of two equal additions")
    expect(browser.get("cart"), "x", "the cart")


@scenario(daemon=True, unless="readOnlyUnlocked")
def by_default_an_equal_change_fails_on_a_route_without_the_lock(site: Site) -> None:
    browser = impatient_visitor(site)
    with site.paused(browser.copy(route="/unlocked"), [["count", "items"]]) as unlocked:
        browser.do(["count", "items"])
    expect_outage(unlocked.result(), "the second of two equal increments")
    expect(browser.do(["count", "items"]), [2], "the next count")


@scenario()
def by_default_the_cookie_is_protected(site: Site) -> None:
    # HTTP follows HTTPS too, because one request's scheme must not stick to the process.
    for is_https in False, True, False:
        browser = site.browser()
        browser.headers = {"X-Forwarded-Proto": "https"} if is_https else {}
        for step in ["set", "a", "1"], ["login", site.new_user()], ["rotate"]:
            headers = [header for header in browser.request(step).headers.get_all("Set-Cookie", [])
                       if header.startswith(site.cookie + "=")]
            expect(bool(headers), True, f"whether {step[0]} sets the cookie")
            found = cookie_attributes(headers[-1])
            expect(("httponly" in found, found.get("samesite", "").lower(), "secure" in found),
                   (True, "lax", is_https or "alwaysSecure" in site.traits),
                   f"HttpOnly, SameSite and Secure after {step[0]} over {'HTTPS' if is_https else 'HTTP'}")


@scenario()
def by_default_no_session_cookie_is_cacheable(site: Site) -> None:
    browser = site.browser()
    for steps in ([["set", "a", "1"]], [["login", site.new_user()]], [["rotate"]], [["expire", DAY]], [["get", "a"]],
                  [["rotate"], ["fail"]], [["logout"]]):
        response = browser.request(*steps)
        if site.cookie in response.cookies:
            expect_private(response, f"the cookie after {steps}")


@scenario(daemon=True)
def by_default_no_refusal_is_cacheable(site: Site) -> None:
    user = site.new_user()
    browsers = [site.logged_in(user, strict_app(site)) for _ in range(2)]
    outage = browsers[0].copy(site.app(url="unix://" + site.lab.masterless)).request(["user"])
    rejection = site.browser(strict_app(site)).request(["login", user])
    for response, status in (outage, 503), (rejection, 409):
        expect(response.status, status, "the status")
        expect_private(response, f"status {status}")


@scenario(daemon=True)
def by_default_a_long_lifetime_applies_until_a_logout(site: Site) -> None:
    expire = ["expire", LONG_DAYS * DAY]
    for app, with_login, later in ((site.app(), [expire], []), (site.app(), [], [expire]),
                                   (site.app(idle=LONG_DAYS * DAY), [], [])):
        user, browser = site.new_user(), site.browser(app)
        browser.do(["set", "a", "1"])
        for steps in [["login", user], *with_login], later or [["user"]], [["set", "a", "2"]], [["rotate"]]:
            browser.do(*steps)
            if not later or steps[0][0] != "login":
                expect(round(lifetime_seconds(site, user) / DAY), LONG_DAYS, f"the lifetime in days after {steps}")
        site.browser().do(["logoutEverywhere", user])
        expect(browser.user(), None, "the user after a logout everywhere")

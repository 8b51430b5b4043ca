# SPDX-License-Identifier: Apache-2.0
"""One app on Holdfast and on its stock store: logins, parallel requests, a master crash and a logout everywhere."""
import contextlib
import statistics
from pathlib import Path

import topology
from browser import expect
from lab import start_daemon
from real_app import USERS, RealApp
from visitor import PASSWORD_FIELD, Visitor

TIMED_LOADS = 9
# More than the five requests after which the daemon treats a route as read-only.
ROUNDS = 6


def start(app: RealApp) -> tuple[dict[str, int], str]:
    """Returns each server's port, and the daemon's socket."""
    deployment = app.deployment
    ports = {store: deployment.free_port() for store in ("stock", "holdfast")}
    app.configure(ports["stock"], ports["holdfast"], str(Path(deployment.folder, "daemon.sock")))
    # Creating the database takes all the CPU time, so the sentinels come afterward.
    app.prepare()
    deployment.start_replicated()
    # The wait outlasts a split vote among the sentinels, but not the drivers' timeout.
    socket = start_daemon(deployment, "daemon", deployment.backend_options(), "failover.waitMilliseconds=24000")
    topology.wait_until("a replicated write", lambda: topology.ask(socket, "SET", "ready", 1), 90.0)
    for store, port in ports.items():
        app.serve(store, port)
        app.wait_until_ready(store, port)
    return ports, socket


def user_of(app: RealApp, visitor: Visitor) -> str | None:
    text = visitor.fetch(app.profile)["text"]
    return next((user for user in USERS if user in text), None)


def finish_requests(visitor: Visitor) -> None:
    """Server errors are compared with the control's later. A redirect would lead to the login form."""
    refused = [response for response in visitor.finish_requests()
               if response["redirected"] or 300 <= response["status"] < 500]
    expect(refused[:3], [], "the parallel requests that were redirected or refused")


def use(app: RealApp, visitor: Visitor) -> None:
    for path, selector in app.pages.items():
        visitor.load(path, selector)
    for _ in range(ROUNDS):
        visitor.start_requests(app.parallel_requests)
        finish_requests(visitor)


def print_setup(app: RealApp) -> None:
    lines = [(path, line) for path, text in app.setup().items() for line in text.splitlines() if line]
    print(f"      {app.name}: {len(lines)} lines of configuration", flush=True)
    for path, line in lines:
        print(f"        {Path(path).name}: {line}", flush=True)


def print_times(app: RealApp, visitor: Visitor, control: Visitor) -> None:
    page = next(iter(app.pages.items()))
    times: dict[Visitor, list[float]] = {visitor: [], control: []}
    for number in range(TIMED_LOADS):
        for each in (visitor, control) if number % 2 else (control, visitor):
            times[each].append(each.load(*page))
            # A page that is still rendering would slow down the other browser.
            each.open("about:blank")
    holdfast, stock = (f"{statistics.median(seconds) * 1000:.0f} ms" for seconds in times.values())
    print(f"      {app.name}: {page[0]} loads in {holdfast}, and in {stock} with the stock store "
          f"(medians of {TIMED_LOADS})", flush=True)


def run(app: RealApp, stack: contextlib.ExitStack) -> None:
    print_setup(app)
    ports, socket = start(app)
    user, other_user, control_user = USERS

    def logged_in(store: str, name: str) -> Visitor:
        visitor = Visitor(app.deployment.folder, ports[store])
        stack.callback(visitor.stop)
        app.log_in(visitor, name)
        expect(user_of(app, visitor), name, f"the user after a login on the {store} server")
        return visitor

    control = logged_in("stock", control_user)
    use(app, control)
    visitors = laptop, phone, bystander = [logged_in("holdfast", name) for name in (user, user, other_user)]

    def check(when: str, users: list[str | None]) -> None:
        actual = [user_of(app, visitor) for visitor in visitors]
        errors = set().union(*(visitor.errors for visitor in visitors)) - control.errors
        expect(sorted(errors), [], f"the server errors beyond the stock store's {when}")
        expect(actual, users, f"the users {when}")
        print(f"pass  {app.name}: {when}", flush=True)

    use(app, laptop)
    check("after parallel requests", [user, user, other_user])

    laptop.start_requests(app.parallel_requests)
    app.deployment.kill_master()
    app.deployment.adopt_new_master()
    finish_requests(laptop)
    use(app, laptop)
    check("after a master crash", [user, user, other_user])

    app.log_out_everywhere(user, socket)
    check("after a logout everywhere", [None, None, other_user])

    phone.load(next(iter(app.pages)), PASSWORD_FIELD)
    app.log_in(phone, user)
    check("after a new login", [None, user, other_user])

    # The first load fills this browser's cache, as `use` has filled the control's.
    phone.load(*next(iter(app.pages.items())))
    print_times(app, phone, control)
    if control.errors:
        print(f"      {app.name}: server errors with the stock store: {sorted(control.errors)}", flush=True)

# SPDX-License-Identifier: Apache-2.0
"""Runs the recipes of the manual's framework pages, as printed, through a killed master and an outage.

All apps share one generated deployment. HOLDFAST_DAEMON names the daemon to test. Exit status: 0 if everything passed,
1 on a failure, 77 if nothing could run. With CI=true, an ecosystem that cannot be installed is a failure.
"""
import argparse
import contextlib
import functools
import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "Conformance"), str(HERE.parent / "Drivers")]
import generated
import topology
from browser import Browser, Failure, expect
from catalog import ECOSYSTEMS, PHPREDIS, RECIPES
from installer import INSTALL_HELP, install_dependencies
from lab import App, Framework, concurrently
from recipes import with_recipe

INSTALLERS = HERE.parent / "Conformance/apps"
# In an outage, a request to phpredis waits for a master ten times.
TIMEOUT_SECONDS = 200 if topology.IS_LONG_TIER else 60
OUTAGE_WAIT_MILLISECONDS = 300


class Lab:
    """A generated deployment with the settings that the page on phpredis prints."""

    def __init__(self):
        self.processes = generated.GeneratedSentinel()
        self.configuration = Path(self.processes.files.of_app("holdfastd.yaml"))
        self.configuration.write_text(with_recipe(self.configuration.read_text(), PHPREDIS.text(), "locks"))
        Path(self.path("phpredis.ini")).write_text(PHPREDIS.code_blocks(self.processes.socket)[0])

    def path(self, name):
        return os.path.join(self.processes.folder, name)

    def reload(self, configuration):
        self.configuration.write_text(configuration)
        program = Path(topology.holdfastd_program()).with_name("holdfast")
        subprocess.run([program, "reload", "--socket", self.processes.socket], stdout=subprocess.DEVNULL,
                       env=topology.without_server_variable(os.environ), timeout=60, check=True)

    def is_failing_over(self):
        replies = (topology.ask((topology.HOST, port), "SENTINEL", "MASTER", topology.MASTER_NAME)
                   for port in self.processes.sentinels)
        return any(b"failover_in_progress" in reply[reply.index(b"flags") + 1] for reply in replies)

    @contextlib.contextmanager
    def outage(self):
        """Shuts down the nodes that survived the crash, and starts them again after the block.

        Only the long tier lets each command wait for a master as long as it does by default.
        """
        # A sentinel that loses all nodes before it has finished a failover is stuck until its `failover-timeout`.
        topology.wait_until("the end of the failover", lambda: not self.is_failing_over(), 90.0)
        servers, original = self.processes, self.configuration.read_text()
        if not topology.IS_LONG_TIER:
            setting = "failover.waitMilliseconds"
            self.reload(with_recipe(original, f"`{setting}: {OUTAGE_WAIT_MILLISECONDS}`", setting))
        ports = [port for port in (*servers.replica_ports(), servers.master_port) if servers.ports[port].poll() is None]
        for port in ports:
            servers.ports[port].terminate()
            servers.ports[port].wait(30)
        yield
        self.reload(original)
        for port in reversed(ports):
            servers.ports[port] = servers.run(f"node-{port}", topology.server_program(), servers.ports[port].args)
        with timed("restarting the servers"):
            topology.wait_until("a write", lambda: topology.ask(servers.socket, "SET", "ready", 1), 90.0)


class Visitor:
    """The only user of one recipe's app. A request adds its steps to the cart in the session, and returns the cart."""

    def __init__(self, lab, recipe, installed):
        self.recipe, self.cart, self.failure = recipe, [], None
        directory = Path(installed, recipe.name)
        directory.mkdir()
        for number, block in enumerate(recipe.section.code_blocks(lab.processes.socket), 1):
            (directory / f"block{number}").write_text(block)
        framework = Framework(recipe.framework, str(HERE / "apps"), installed, "", [])
        self.app = App(lab, framework, "", {"recipe": directory, "variant": recipe.variant,
                                            "socket": lab.processes.socket, "phpredis_ini": lab.path("phpredis.ini")})
        self.browser = Browser(self.app, route="/cart")

    def attempt(self, check, *arguments):
        """Skips the check after an earlier one has failed."""
        try:
            if not self.failure:
                check(self, *arguments)
        except (Failure, RuntimeError) as failure:
            self.failure = f"{check.__name__}: {failure}\n{self.app.log()[-1500:]}"

    def starts(self):
        self.app.wait_until_ready()

    def adds_item(self):
        self.cart.append(f"item{len(self.cart)}")
        expect(self.browser.do(self.cart[-1], timeout=TIMEOUT_SECONDS), self.cart, "the cart")

    def shops_until(self, event):
        while not event.wait(0.1):
            self.adds_item()

    def keeps_cart(self):
        expect(self.browser.do(timeout=TIMEOUT_SECONDS), self.cart, "the cart")

    def keeps_parallel_additions(self):
        if self.recipe.locks:
            items = [f"parallel{number}" for number in range(4)]
            concurrently(*(functools.partial(self.waits_for_lock, item) for item in items))
            cart = self.browser.do(timeout=TIMEOUT_SECONDS)
            expect(sorted(cart), sorted(self.cart + items), "the cart")
            self.cart = cart

    def waits_for_lock(self, *items):
        """Repeats a request while the session is busy.

        On a loaded machine, the requests ahead can take longer than the recipe's `lock_wait`, and an outage can begin
        between a response and the release of its lock.
        """
        def final_response():
            response = self.browser.copy().request(*items, timeout=TIMEOUT_SECONDS)
            return None if "Retry-After" in response.headers else response
        response = topology.wait_until("the session's lock", final_response, TIMEOUT_SECONDS)
        expect(response.status, 200, "the status")

    def keeps_cookie_in_outage(self):
        expect(self.recipe.states_outage_status(), True, f"whether the page states status {self.recipe.outage_status}")
        for steps in (["rejected"], []):
            browser = self.browser.copy()
            expect(browser.request(*steps, timeout=TIMEOUT_SECONDS).status, self.recipe.outage_status, "the status")
            if self.recipe.is_control:
                expect(browser.cookies != self.browser.cookies, True, "whether the control lost its cookie")
            else:
                expect(browser.cookies, self.browser.cookies, "the cookies")


@contextlib.contextmanager
def timed(name):
    began = time.monotonic()
    yield
    print(f"   {name}: {time.monotonic() - began:.1f} s", flush=True)


def install(lab, ecosystem):
    """Returns the directory with the ecosystem's driver package, or None if it cannot be installed here."""
    directory = lab.path(ecosystem)
    os.mkdir(directory)
    status = subprocess.run([INSTALLERS / ecosystem / "install", directory], check=False).returncode
    if status == 77 and os.environ.get("CI") != "true":
        print(f"SKIPPED  {ecosystem}: it cannot be installed here", flush=True)
        return None
    if status:
        sys.exit(f"FAIL  the installation for {ecosystem} exited with status {status}")
    return directory


def crash_under_load(lab, visitors):
    is_over, sizes = threading.Event(), {visitor: len(visitor.cart) for visitor in visitors}
    with ThreadPoolExecutor(len(visitors)) as pool:
        futures = [pool.submit(visitor.attempt, Visitor.shops_until, is_over) for visitor in visitors]
        try:
            topology.wait_until("a request of every visitor", lambda: all(
                visitor.failure or len(visitor.cart) > size for visitor, size in sizes.items()))
            lab.processes.kill_master()
            lab.processes.adopt_new_master()
        finally:
            is_over.set()
    for future in futures:
        future.result()


def run(lab, visitors):
    def phase(name, *checks):
        with timed(name), ThreadPoolExecutor(len(visitors)) as pool:
            list(pool.map(lambda visitor: [visitor.attempt(check) for check in checks], visitors))

    # Starting the apps takes all the CPU time, so the sentinels come afterward.
    phase("starting the apps", Visitor.starts)
    with timed("starting the servers"):
        lab.processes.start()
    phase("no fault", Visitor.adds_item, Visitor.keeps_cart, Visitor.keeps_parallel_additions)
    with timed("a crash"):
        crash_under_load(lab, visitors)
    phase("after the crash", Visitor.keeps_cart, Visitor.adds_item)
    with lab.outage():
        phase("an outage", Visitor.keeps_cookie_in_outage)
    phase("after the outage", Visitor.waits_for_lock, Visitor.keeps_cart, Visitor.adds_item, Visitor.keeps_cart)


def main():
    parser = argparse.ArgumentParser(prog="Tests/Integration/Recipes/run", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run the recipes whose name contains NAME")
    parser.add_argument("--install", action="store_true", help=INSTALL_HELP)
    options = parser.parse_args()
    recipes = [recipe for recipe in RECIPES if any(name in recipe.name for name in options.names or [""])]
    if not recipes:
        parser.error(f"no such recipe; choose from {', '.join(recipe.name for recipe in RECIPES)}")
    ecosystems = sorted({ECOSYSTEMS[recipe.framework] for recipe in recipes})
    if options.install:
        return install_dependencies(str(INSTALLERS / ecosystem) for ecosystem in ecosystems)

    # No recipe needs the TLS listener.
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"
    lab, visitors = Lab(), []
    with timed("building the driver packages"):
        directories = concurrently(*(functools.partial(install, lab, ecosystem) for ecosystem in ecosystems))
    installed = dict(zip(ecosystems, directories, strict=True))
    try:
        for recipe in recipes:
            if directory := installed[ECOSYSTEMS[recipe.framework]]:
                visitors.append(Visitor(lab, recipe, directory))
        if not visitors:
            return 77
        run(lab, visitors)
    except RuntimeError:
        if lab.processes.front:
            print(lab.processes.history(), flush=True)
        raise
    finally:
        for visitor in visitors:
            visitor.app.stop()
    for visitor in visitors:
        print(f"FAIL  {visitor.recipe.name}: {visitor.failure}" if visitor.failure else f"PASS  {visitor.recipe.name}")
    if any(visitor.failure for visitor in visitors):
        print(lab.processes.history())
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

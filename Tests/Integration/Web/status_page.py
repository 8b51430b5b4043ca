# SPDX-License-Identifier: Apache-2.0
"""Checks the status page in Chromium on a desktop, a phone and a wall display, in light and dark: while serving, after a
failover and in an outage, with Sentinel and on a cluster. The headline must give the state on at most two lines, and
nothing may overflow the window, a table cell or a diagram's box. The long tier adds the redundancy states `lossy` and
`unknown` to `protected` and `at-risk`.

    python3 status_page.py [FOLDER]      keeps the pictures there

Exit status 0 if it is right, 77 if it could not be looked at; with CI=true that is a failure.
"""
import base64
import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../Drivers"))
import cluster_topology  # noqa: E402
import topology  # noqa: E402
from chromium import Chromium  # noqa: E402
from process_lab import poll  # noqa: E402

# Between two loads of a page that is not in the expected state yet.
RELOAD_SECONDS = 1.0
# Name, width, height, and what the user prefers.
WINDOWS = (("wide", 1100, 800, "light"), ("wide-dark", 1100, 800, "dark"), ("phone", 375, 812, "dark"),
           ("phone-light", 375, 812, "light"), ("narrow", 520, 800, "light"), ("wall", 1920, 1080, "dark"))
# What the page says of itself: its headline, whether it fits, its drawings, and where it is too dark to be read.
LOOK = """(() => {
  const headline = document.querySelector('h1');
  const dots = [...document.querySelectorAll('svg circle')].map(dot => dot.getBoundingClientRect());
  return {
    headline: headline ? headline.textContent : document.body.textContent,
    headlineLines: headline ? Math.round(headline.offsetHeight / parseFloat(getComputedStyle(headline).lineHeight)) : 0,
    sections: [...document.querySelectorAll('h2')].map(title => title.firstChild.textContent.trim()),
    crampedCells: [...document.querySelectorAll('td')].filter(cell => cell.scrollWidth > cell.clientWidth).length,
    // A phone widens its layout viewport to fit the content, so compare with the screen.
    fits: document.documentElement.scrollWidth <= Math.min(window.innerWidth, screen.width),
    nodes: [...document.querySelectorAll('.node .role')].map(role => role.textContent),
    overflowing: [...document.querySelectorAll('.node text')].filter(text =>
      text.getBoundingClientRect().right > text.parentNode.querySelector('rect').getBoundingClientRect().right
    ).map(text => text.textContent),
    lines: [...document.querySelectorAll('.chart .line')].filter(line => line.getAttribute('d')).length,
    dots: dots.length, dotsInside: dots.every(dot => dot.left >= 0 && dot.right <= window.innerWidth),
    text: document.body.innerText,
  };
})()"""


class PageViewer(Chromium):
    def look(self, url, width, height, scheme):
        """What the page says of itself."""
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                 screenWidth=width, screenHeight=height, mobile=width < 500)
        self.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.open(url)
        return self.evaluate(LOOK)

    def picture(self):
        return base64.b64decode(self.ask("Page.captureScreenshot")["data"])


def check_windows(browser, url, situation, mentions, roles=(), least_dots=0):
    """Yields what is wrong in each window."""
    deadline = time.monotonic() + 60
    for name, width, height, scheme in WINDOWS:
        # On a busy machine, the daemon's probes can time out, and the page then shows another state for a moment.
        while True:
            about = browser.look(url, width, height, scheme)
            wrong = [text for text in mentions if text not in about["text"]]
            wrong += [role for role in roles if about["nodes"].count(role) < roles.count(role)]
            if not wrong or time.monotonic() > deadline:
                break
            time.sleep(RELOAD_SECONDS)
        if (not about["fits"] or not about["dotsInside"] or about["overflowing"] or about["crampedCells"] or wrong
                or about["dots"] < least_dots or about["headlineLines"] > 2
                or about["sections"][-1:] != ["Recent failovers and outages"]):
            yield f"{situation}, {name}: {about}, missing: {wrong}"
        if len(sys.argv) > 1:
            with open(os.path.join(sys.argv[1], f"{situation.replace(' ', '-')}-{name}.png"), "wb") as file:
                file.write(browser.picture())


def check_cluster(browser):
    """Yields what is wrong with the page of a cluster that has lost one shard."""
    lab = cluster_topology.ClusterTopology()
    port = lab.free_port()
    lab.settings = [f"metrics.listen={topology.HOST}:{port}"]
    url = f"http://{topology.HOST}:{port}/?paused"
    try:
        lab.start()
        lost = lab.shards[0]
        for node in (*lost.replicas, lost.master):
            lab.ports[node].kill()

        def shows_outage():
            about = browser.look(url, 1100, 800, "light")
            return about["sections"][:1] == ["Shards with problems"] and "2 of 3 shards serving" in about["text"]

        poll("the page of a lost shard", shows_outage, RELOAD_SECONDS)
        masters = [f"{topology.HOST}:{shard.master}" for shard in lab.shards]
        yield from check_windows(browser, url, "a lost shard", [*masters, "0-5460", "10922-16383", "lag "])
    finally:
        lab.stop()


def check_unprotected(browser, lab):
    """Yields what is wrong with the pages of two more daemons, whose redundancy is `lossy` and `unknown`."""
    program = topology.holdfastd_program()
    for state, options, mentions in (
        ("lossy", lab.backend_options(), ["but the last writes may not", "use in-sync durability"]),
        ("unknown", ["--set", f"redis.address={topology.HOST}:{lab.master_port}"], ["cannot see the servers behind"]),
    ):
        address, path = f"{topology.HOST}:{lab.free_port()}", os.path.join(lab.folder, f"{state}.sock")
        daemon = lab.run(state, program, [program, "--listen", path, "--set", f"metrics.listen={address}", *options])
        topology.wait_until(f"the {state} daemon", lambda path=path: topology.ask(path, "PING"))
        yield from check_windows(browser, f"http://{address}/?paused", state, ["Serving", *mentions], ["Master"])
        daemon.kill()


def main():
    lab = topology.Topology()
    port = lab.free_port()
    lab.settings = [f"metrics.listen={topology.HOST}:{port}", "failover.waitMilliseconds=2000"]
    browser = None
    failures = []
    try:
        browser = PageViewer(lab.folder)
        lab.start()

        # The automatic refresh could replace the document while it is being inspected.
        url = f"http://{topology.HOST}:{port}/?paused"

        def charts_are_drawn():
            topology.ask(lab.socket, "GET", "key")
            # Completed and failed requests, and two latency percentiles.
            return browser.look(url, 1100, 800, "light")["lines"] == 4

        def check(situation, headlines, mentions, roles, least_dots):
            def has_settled():
                about = browser.look(url, 1100, 800, "light")
                return about["headline"] in headlines and set(roles) <= set(about["nodes"])

            poll(f"the page of {situation}", has_settled, RELOAD_SECONDS)
            failures.extend(check_windows(browser, url, situation, mentions, roles, least_dots))

        old = lab.master_port
        everywhere = ["This host", "Sentinel", "Sentinel", "Sentinel"]
        check("all well", ["Serving"],
              [f"Master: {topology.HOST}:{old}", "one server process on this host can be lost without losing a write",
               "None recorded.", f"Host {os.uname().nodename}", f"Master name {topology.MASTER_NAME}"],
              [*everywhere, "Master", "Replica", "Replica"], 0)
        poll("the rate and latency charts", charts_are_drawn, RELOAD_SECONDS)
        if topology.IS_LONG_TIER:
            failures.extend(check_unprotected(browser, lab))
        lab.kill_master()
        lab.adopt_new_master()
        check("a failover", ["Serving, at risk"],
              [f"Master: {topology.HOST}:{lab.master_port}", "Losing ", "Unplanned failover", "Traffic switched",
               f"{topology.HOST}:{old} → {topology.HOST}:{lab.master_port}"], [*everywhere, "Master"], 2)
        for process in lab.ports.values():
            process.kill()
        check("an outage", ["Waiting for a master", "No master"], [f"Last master: {topology.HOST}:{lab.master_port}"],
              [*everywhere, "Last master"], 2)
        for process in lab.processes:
            process.kill()
        failures.extend(check_cluster(browser))
    except topology.Missing as missing:
        print(f"SKIPPED status page: {missing}")
        return 1 if os.environ.get("CI") == "true" else 77
    finally:
        if browser:
            browser.stop()
        lab.stop()
    for failure in failures:
        print(f"FAIL    status page: {failure}")
    if not failures:
        situations = 6 if topology.IS_LONG_TIER else 4
        print(f"PASS    status page in Chromium: {len(WINDOWS)} windows in {situations} situations")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

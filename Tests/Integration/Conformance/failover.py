# SPDX-License-Identifier: Apache-2.0
"""Kills the master and restarts the daemon while logged-in users of every app keep writing.

On a cluster, it also migrates slots before and after the crash.
"""
import collections
import contextlib
import functools
import itertools
import os
import threading

from browser import Failure, expect
from lab import Site, concurrently, generated, start_daemon, topology

NAME = "a killed master and a daemon restart cost nothing"


class Visitor(threading.Thread):
    def __init__(self, site, app):
        super().__init__(daemon=True)
        self.user = site.new_user()
        self.browser = site.logged_in(self.user, app)
        self.written, self.failure, self.stopping = 0, None, threading.Event()

    def run(self):
        try:
            # The pause leaves the sentinels enough CPU time.
            while not self.stopping.wait(0.4):
                results = self.browser.do(["user"], ["get", "count"], ["set", "count", str(self.written + 1)],
                                          timeout=60)
                expect(results[:2], [self.user, str(self.written) if self.written else None], "the user and the count")
                self.written += 1
        except Failure as failure:
            self.failure = f"{failure}\n{self.browser.app.log()[-2000:]}"


class Shopper(Visitor):
    """Adds to one cart in parallel requests, on two hosts. Only without the lock may an addition get status 503."""

    def __init__(self, site, apps, additions, route):
        super().__init__(site, apps[0])
        self.additions, self.refused = additions, 0
        self.statuses = {200} if route == "/patient" else {200, 503}
        self.tabs = [self.browser.copy(apps[number % 2], route=route)
                     for number in range(max(2, min(10, additions // 10)))]

    def run(self):
        statuses = []
        try:
            while not self.stopping.wait(0.5) or len(statuses) < self.additions:
                statuses += [response.status for response in concurrently(*(
                    functools.partial(tab.request, ["append", "cart", f"{number} "], timeout=60)
                    for number, tab in enumerate(self.tabs, len(statuses))))]
                self.written += 200 in statuses[-len(self.tabs):]
            expect(set(statuses) - self.statuses, set(), "the unexpected statuses")
            cart = collections.Counter(map(int, self.browser.get("cart").split()))
            expect([number for number, status in enumerate(statuses) if cart[number] not in (1, status == 200)], [],
                   "the lost or repeated items")
            self.refused = statuses.count(503)
        except Failure as failure:
            self.failure = f"{str(failure)[:2000]}\n{self.browser.app.log()[-2000:]}"


def wait_for_progress(visitors):
    targets = [visitor.written + 3 for visitor in visitors]
    topology.wait_until("three more requests of every visitor", lambda: all(
        visitor.failure or visitor.written >= target for visitor, target in zip(visitors, targets, strict=True)), 120.0)


def faults(deployment, progress):
    """The steps between the visitors' first requests and the restart of the daemon."""
    crash = [deployment.kill_master, deployment.wait_for_new_master, progress]
    if not isinstance(deployment, generated.GeneratedCluster):
        return crash
    return [deployment.gather_sessions, progress, *crash, deployment.restart_killed_master, progress,
            deployment.reshard, progress]


def run(lab, frameworks, additions):
    """Returns each framework's failure, or None."""
    deployment = generated.deployment(lab.is_cluster)
    deployment.keeps_connections = False
    with contextlib.ExitStack() as stack:
        stack.callback(deployment.stop)
        sites = [stack.enter_context(Site(lab, framework, deployment.socket, 0)) for framework in frameworks]
        # Starting the apps takes all the CPU time, so the sentinels come afterward.
        sockets = deployment.socket, os.path.join(deployment.folder, "second.sock")
        apps = [[site.app(lock=1, lock_wait=0), *(site.app(url=path) for path in sockets)] for site in sites]
        deployment.start()
        start_daemon(deployment, "second", deployment.backend_options())
        # A failover must only pause a request, even if it may not wait for a lock.
        groups = [[Visitor(site, defaults[0]), Visitor(site, locking),
                   *(Shopper(site, defaults, additions, route) for route in ("/patient", "/do"))]
                  for site, (locking, *defaults) in zip(sites, apps, strict=True)]
        visitors = list(itertools.chain(*groups))
        for visitor in visitors:
            visitor.start()
        progress = functools.partial(wait_for_progress, visitors)
        for action in (progress, *faults(deployment, progress), deployment.restart_holdfastd, progress):
            action()
        for visitor in visitors:
            visitor.stopping.set()
        for visitor in visitors:
            visitor.join()
    print("Additions without the lock that got status 503:",
          {framework.name: group[-1].refused for framework, group in zip(frameworks, groups, strict=True)}, flush=True)
    return {framework.name: next((visitor.failure for visitor in group if visitor.failure), None)
            for framework, group in zip(frameworks, groups, strict=True)}

# SPDX-License-Identifier: Apache-2.0
"""Kills the master and restarts the daemon while one logged-in user of every app keeps writing.

On a cluster, it also migrates slots before and after the crash.
"""
import contextlib
import functools
import threading

from browser import Failure, expect
from lab import Site, generated, topology

NAME = "a killed master and a daemon restart cost nothing"


class Visitor(threading.Thread):
    def __init__(self, site):
        super().__init__(daemon=True)
        self.user = site.new_user()
        self.browser = site.logged_in(self.user)
        self.written, self.failure, self.stopping = 0, None, threading.Event()

    def run(self):
        try:
            # The pause leaves the sentinels enough CPU time.
            while not self.stopping.wait(0.2):
                results = self.browser.do(["user"], ["get", "count"], ["set", "count", str(self.written + 1)],
                                          timeout=60)
                expect(results[:2], [self.user, str(self.written) if self.written else None], "the user and the count")
                self.written += 1
        except Failure as failure:
            self.failure = f"{failure}\n{self.browser.app.log()[-2000:]}"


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


def run(lab, frameworks):
    """Returns each framework's failure, or None."""
    deployment = generated.deployment(lab.is_cluster)
    deployment.keeps_connections = False
    with contextlib.ExitStack() as stack:
        stack.callback(deployment.stop)
        sites = [stack.enter_context(Site(lab, framework, deployment.socket, 0)) for framework in frameworks]
        # Starting the apps takes all the CPU time, so the sentinels come afterward.
        for site in sites:
            site.app()
        deployment.start()
        visitors = [Visitor(site) for site in sites]
        for visitor in visitors:
            visitor.start()
        progress = functools.partial(wait_for_progress, visitors)
        for action in (progress, *faults(deployment, progress), deployment.restart_holdfastd, progress):
            action()
        for visitor in visitors:
            visitor.stopping.set()
        for visitor in visitors:
            visitor.join()
    return {framework.name: visitor.failure for framework, visitor in zip(frameworks, visitors, strict=True)}

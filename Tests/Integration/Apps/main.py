# SPDX-License-Identifier: Apache-2.0
"""Runs a realistic app of each ecosystem on two hosts, through a switchover and a master crash.

HOLDFAST_DAEMON names the daemon to test. Exit status: 0 if everything passed, 1 on a failure, 77 if nothing could run.
With CI=true, an app that cannot be installed is a failure.
"""
import argparse
import contextlib
import glob
import importlib.util
import os
import subprocess
import sys

from app import topology
from client import Failure
from generated import GeneratedCluster, GeneratedSentinel
from installer import INSTALL_HELP, install_dependencies
from scenario import Journey

HERE = os.path.dirname(os.path.abspath(__file__))


class AppDeployment:
    """The deployment as one app sees it. Apps have equal user ids, so each has its own key prefix and two daemons."""

    def __init__(self, shared, name):
        self._shared, self._name = shared, name
        self.sockets = [os.path.join(shared.folder, f"{name}{host}.sock") for host in range(2)]
        self.socket = self.sockets[0]

    def __getattr__(self, name):
        return getattr(self._shared, name)

    def start_daemons(self):
        settings = [word for each in (*self.settings, f"sessions.prefix={self._name}:") for word in ("--set", each)]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
        for host, path in enumerate(self.sockets):
            self.run(f"{self._name}{host}", topology.holdfastd_program(),
                     ["holdfastd", "--listen", path, *self.backend_options(), *settings], env=environment)

    def wait_until_writable(self):
        for path in self.sockets:
            topology.wait_until("a replicated write", lambda path=path: topology.ask(path, "SET", "ready", 1), 90.0)


class Run:
    def __init__(self, deployment):
        self.deployment, self.apps, self.has_failed = deployment, [], False
        self.is_cluster = isinstance(deployment, GeneratedCluster)

    def each(self, what, action):
        """Returns each app's result, and leaves out the apps that have failed."""
        results = {}
        for app in list(self.apps):
            try:
                results[app] = action(app)
            except (Failure, RuntimeError, subprocess.CalledProcessError) as error:
                print(f"FAIL  {app.name}: {what}: {error}\n{app.log()}", flush=True)
                self.apps.remove(app)
                self.has_failed = True
        return results

    def install(self, name, stack):
        directory = os.path.join(self.deployment.folder, name)
        os.mkdir(directory)
        status = subprocess.run([os.path.join(HERE, name, "install"), directory], check=False).returncode
        if status == 77 and os.environ.get("CI") != "true":
            print(f"SKIPPED  {name}: it cannot be installed here", flush=True)
        elif status:
            print(f"FAIL  {name}: the installation exited with status {status}", flush=True)
            self.has_failed = True
        else:
            spec = importlib.util.spec_from_file_location(f"{name}_adapter", os.path.join(HERE, name, "adapter.py"))
            module = importlib.util.module_from_spec(spec)
            spec.loader.exec_module(module)
            self.apps.append(module.Adapter(name, directory, AppDeployment(self.deployment, name)))
            stack.callback(self.apps[-1].stop)

    def start(self):
        # Starting the apps takes all the CPU time, so the sentinels come afterward.
        self.each("start", lambda app: (app.prepare(), *map(app.start, app.deployment.sockets)))
        self.deployment.start_replicated()
        # The wait outlasts a split vote among the sentinels, but not the drivers' timeout.
        self.deployment.settings = ["failover.waitMilliseconds=24000"]

    def check(self, app):
        # Even idle daemons use CPU time, so they start as late as possible.
        app.deployment.start_daemons()
        app.deployment.wait_until_writable()
        for check in app.checks():
            try:
                check()
            except Failure as failure:
                raise Failure(f"{check.__name__}: {failure}") from failure
            print(f"pass  {app.name}: {check.__name__.replace('_', ' ')}", flush=True)

    def switch_over(self):
        deployment = self.deployment
        program = os.path.join(os.path.dirname(topology.holdfastd_program()), "holdfast")
        command = [program, "switchover", "--yes", "--now", "--socket", self.apps[0].deployment.socket]
        if self.is_cluster:
            deployment.gather_sessions("*:")
            command += ["--master", f"{topology.HOST}:{deployment.shards[0].master}"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False,
                                env=topology.without_server_variable(os.environ))
        if result.returncode:
            raise RuntimeError(f"the switchover failed:\n{result.stdout}{result.stderr}")
        deployment.adopt_new_master()
        deployment.wait_until_redundant()

    def crash(self):
        deployment = self.deployment
        if self.is_cluster:
            deployment.gather_sessions("*:")
        deployment.kill_master()
        deployment.adopt_new_master()
        self.each("master crash", lambda app: app.deployment.wait_until_writable())

    def survive(self, name, fault):
        journeys = self.each(f"before the {name}", Journey)
        if not journeys:
            return
        for journey in journeys.values():
            journey.keep_visiting()
        fault()
        for app, seconds in self.each(name, lambda app: journeys[app].finish()).items():
            closed = "" if seconds is None else f"; the socket closed {seconds * 1000:.0f} ms after the logout request"
            print(f"pass  {app.name}: {name}{closed}", flush=True)


def main():
    names = sorted(os.path.basename(os.path.dirname(path)) for path in glob.glob(os.path.join(HERE, "*/adapter.py")))
    parser = argparse.ArgumentParser(prog="Tests/Integration/Apps/run", description=__doc__)
    parser.add_argument("apps", nargs="*", metavar="APP", help=", ".join(names))
    parser.add_argument("--cluster", action="store_true", help="run against a three-shard Redis Cluster")
    parser.add_argument("--no-faults", action="store_true", help="skip the switchover and the crash")
    parser.add_argument("--install", action="store_true", help=INSTALL_HELP)
    options = parser.parse_args()
    if unknown := set(options.apps) - set(names):
        parser.error(f"unknown app {min(unknown)!r}; choose from {', '.join(names)}")
    if options.install:
        return install_dependencies(os.path.join(HERE, name) for name in options.apps or names)

    run = Run(GeneratedCluster() if options.cluster else GeneratedSentinel())
    with contextlib.ExitStack() as stack:
        for name in options.apps or names:
            run.install(name, stack)
        if not run.apps:
            return 1 if run.has_failed else 77
        run.start()
        run.each("check", run.check)
        faults = {"switchover": run.switch_over, "master crash": run.crash}
        for name, fault in ({"journey without faults": lambda: None} if options.no_faults else faults).items():
            run.survive(name, fault)
    return 1 if run.has_failed else 0


if __name__ == "__main__":
    sys.exit(main())

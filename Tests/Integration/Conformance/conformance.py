# SPDX-License-Identifier: Apache-2.0
"""Runs the driver contract's scenarios against every framework and prints the conformance table.

HOLDFAST_DAEMON names the daemon to test. Exit status: 0 if everything passed, 1 on a failure, 77 if nothing could run.
With CI=true, an ecosystem that cannot be installed is a failure.
"""
import argparse
import glob
import importlib
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import failover
from browser import Failure
from installer import INSTALL_HELP, install_dependencies
from lab import Framework, Lab, Site, topology
from registry import SCENARIOS

HERE = os.path.dirname(os.path.abspath(__file__))
PACKAGE_TESTS = "package tests"
for subject in ("lifecycle", "concurrency", "features", "connections", "namespaces", "locks", "parallel", "defaults",
                "visits"):
    importlib.import_module(f"scenarios_{subject}")


class Results:
    def __init__(self):
        self.rows = {}
        self.failures = 0

    def record(self, row, column, failure):
        cells = self.rows.setdefault(row, {})
        name = column.split()[0]
        cells[name] = "FAIL" if failure or cells.get(name) == "FAIL" else "pass"
        if failure:
            self.failures += 1
            print(f"FAIL  {column}: {row}: {failure}", flush=True)

    def table(self, columns):
        width = max(map(len, self.rows))
        lines = [["".ljust(width), *columns]]
        lines += [[row.ljust(width), *(cells.get(name, "-").ljust(len(name)) for name in columns)]
                  for row, cells in self.rows.items() if cells.keys() & set(columns)]
        return "\n".join("  ".join(line).rstrip() for line in lines)


def all_frameworks():
    for path in sorted(glob.glob(os.path.join(HERE, "apps/*/frameworks.json"))):
        with open(path, encoding="utf-8") as file:
            for name, about in json.load(file).items():
                yield Framework(name, os.path.dirname(path), "", about["cookie"], about["traits"])


def install(lab, frameworks, options, results):
    """Installs each ecosystem once and runs its own tests. Returns the frameworks that are ready."""
    ready = []
    for sources in dict.fromkeys(framework.sources for framework in frameworks):
        ecosystem, began = os.path.basename(sources), time.monotonic()
        directory = os.path.join(os.path.abspath(options.directory or lab.folder), ecosystem)
        os.makedirs(directory, exist_ok=True)
        status = subprocess.run([os.path.join(sources, "install"), directory], check=False).returncode
        if status == 77 and os.environ.get("CI") != "true":
            print(f"SKIPPED  {ecosystem}: it cannot be installed here", flush=True)
            continue
        if status:
            results.record("installation", ecosystem, f"exit status {status}")
            continue
        members = [framework for framework in frameworks if framework.sources == sources]
        for framework in members:
            framework.installed = directory
        ready += members
        test = os.path.join(sources, "test")
        if options.scenario in PACKAGE_TESTS and os.path.exists(test):
            status = subprocess.run([test, directory], check=False, env={
                **os.environ, "APP_URL": lab.socket,
                "APP_PASSWORD_URL": f"redis://:{lab.password}@127.0.0.1:{lab.tcp_port}"}).returncode
            for framework in members:
                results.record(PACKAGE_TESTS, framework.name, status and f"exit status {status}")
        print(f"{ecosystem}: installed and tested in {time.monotonic() - began:.0f} s", flush=True)
    return ready


def run_scenarios(lab, framework, options, results):
    began = time.monotonic()
    scenarios = [each for each in SCENARIOS if options.scenario in each.name and each.applies_to(framework.traits)]
    for url, backend in ((lab.socket, "daemon"), ("memory://", "memory")):
        with Site(lab, framework, url, options.tries if backend == "daemon" else 5) as site:
            for scenario in scenarios:
                if scenario.daemon and backend == "memory":
                    continue
                site.used, failure = [], None
                try:
                    scenario.run(site)
                except (Failure, RuntimeError, topology.resp.ErrorReply) as error:
                    failure = "\n".join([str(error), *(app.log()[-1500:] for app in site.used)])
                results.record(scenario.name, f"{framework.name} ({backend})", failure)
    print(f"{framework.name}: {len(scenarios)} scenarios in {time.monotonic() - began:.0f} s", flush=True)


def main():
    known = list(all_frameworks())
    names = [framework.name for framework in known]
    parser = argparse.ArgumentParser(prog="Tests/Integration/Conformance/run", description=__doc__)
    parser.add_argument("frameworks", nargs="*", metavar="FRAMEWORK", help=", ".join(names))
    parser.add_argument("--scenario", default="", metavar="TEXT", help="run the scenarios whose name contains TEXT")
    parser.add_argument("--tries", type=int, default=5, help="attempts in the race between rotation and logout")
    parser.add_argument("--additions", type=int, default=10, help="parallel additions to a cart during the failover")
    parser.add_argument("--directory", help="install the apps here and keep them")
    parser.add_argument("--cluster", action="store_true",
                        help="run against a three-shard Redis Cluster, and add a resharding to the failover scenario")
    parser.add_argument("--without-swift", action="store_true", help="leave out the app that must be compiled")
    parser.add_argument("--install", action="store_true", help=INSTALL_HELP)
    options = parser.parse_args()
    if unknown := set(options.frameworks) - set(names):
        parser.error(f"unknown framework {min(unknown)!r}; choose from {', '.join(names)}")
    if not any(options.scenario in name for name in (PACKAGE_TESTS, failover.NAME, *(s.name for s in SCENARIOS))):
        parser.error(f"no scenario's name contains {options.scenario!r}")

    selected = [each for each in known if each.name in (options.frameworks or names)
                and not (options.without_swift and os.path.basename(each.sources) == "swift")]
    if options.install:
        return install_dependencies(dict.fromkeys(each.sources for each in selected))

    # The failover scenario needs no TLS listener.
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"
    lab, results = Lab(options.cluster), Results()
    frameworks = install(lab, selected, options, results)
    # The scenarios spend much of their time waiting for expiries and timeouts.
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda framework: run_scenarios(lab, framework, options, results), frameworks))
    if frameworks and options.scenario in failover.NAME:
        for name, failure in failover.run(lab, frameworks, options.additions).items():
            results.record(failover.NAME, name, failure)
    if not results.rows:
        return 77
    print(results.table([framework.name for framework in frameworks]))
    return 1 if results.failures else 0


if __name__ == "__main__":
    sys.exit(main())

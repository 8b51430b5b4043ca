# SPDX-License-Identifier: Apache-2.0
"""Runs third-party apps with the manual's setups, in Chromium and through a master crash.

HOLDFAST_DAEMON names the daemon to test. Exit status: 0 if everything passed, 1 on a failure, 77 if nothing could run.
With CI=true, an app that cannot be installed is a failure.
"""
import argparse
import contextlib
import importlib
import os
import subprocess
import sys
import time

import scenario
import topology
from browser import Failure
from generated import GeneratedSentinel
from installer import INSTALL_HELP
from real_app import HERE

SKIPPED = 77


def install(name: str, *directory: str) -> int:
    status = subprocess.run([HERE / "install", name, *directory], check=False).returncode
    if status == SKIPPED and os.environ.get("CI") != "true":
        print(f"SKIPPED  {name}: it cannot be installed here", flush=True)
        return SKIPPED
    if status:
        print(f"FAIL  {name}: the installation exited with status {status}", flush=True)
    return int(bool(status))


def test(name: str) -> int:
    with contextlib.ExitStack() as stack:
        # The scenario kills a master, so each app has its own deployment.
        deployment = GeneratedSentinel()
        stack.callback(deployment.stop)
        app = importlib.import_module(f"adapters.{name}").Adapter(name, deployment)
        stack.callback(app.stop)
        if status := install(name, str(app.directory)):
            return status
        began = time.monotonic()
        try:
            scenario.run(app, stack)
        except (Failure, RuntimeError, subprocess.SubprocessError) as error:
            print(f"FAIL  {name}: {error}\n{app.logs()}", flush=True)
            return 1
        print(f"pass  {name}, in {time.monotonic() - began:.0f} s", flush=True)
        return 0


def main() -> int:
    names = sorted(path.stem for path in HERE.glob("adapters/*.py"))
    parser = argparse.ArgumentParser(prog="Tests/Integration/RealApps/run", description=__doc__)
    parser.add_argument("apps", nargs="*", metavar="APP", help=", ".join(names))
    parser.add_argument("--install", action="store_true", help=INSTALL_HELP)
    options = parser.parse_args()
    if unknown := set(options.apps) - set(names):
        parser.error(f"unknown app {min(unknown)!r}; choose from {', '.join(names)}")
    if not options.install:
        try:
            topology.holdfastd_program()
        except topology.Missing as missing:
            parser.error(str(missing))
    statuses = set(map(install if options.install else test, options.apps or names))
    return 1 if 1 in statuses else min(statuses)


if __name__ == "__main__":
    sys.exit(main())

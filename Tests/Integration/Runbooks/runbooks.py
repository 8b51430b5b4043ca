# SPDX-License-Identifier: Apache-2.0
"""Follows guides/backup.md and guides/nodes.md as printed, on hosts in private network namespaces.

The servers use the example files with their ACL users, and the daemons use the file that `holdfast init` writes.
Tests/Integration/Systemd/walkthrough follows the same steps under a real systemd, which takes much longer.

HOLDFAST_DAEMON names the daemon to test, with holdfast beside it. HOLDFAST_REDIS_SERVER names the server, which must be
Redis 7 or later. HOLDFAST_NEXT_REDIS_SERVER names the server to upgrade to. It defaults to the Redis 8 that
Tests/Integration/Servers/run has downloaded, or else to the same server.

Exit status: 0 if everything passed, 1 on a failure, 2 on a usage error, 77 if the lab cannot run on this machine.
With CI=true, the last is a failure.
"""
import argparse
import functools
import json
import os
import re
import subprocess
import sys
import time
import traceback
from pathlib import Path

# This import comes first, because it makes the shared helpers importable.
from hostlab import network

import children
import operated_lab
import replacement
import resp
import restore
import topology
import upgrade
from starvation import raise_priority

QUICK = ("sentinel: upgrade", "sentinel: restore", "cluster: restore without an AOF", "sentinel: replace a host",
         "cluster: replace a host", "cluster: upgrade")
JOBS = 3
LOGS = Path(topology.PROJECT, ".build/fault-logs")


def cases(next_server):
    checks = {"replace a host": replacement.check, "upgrade": functools.partial(upgrade.check, program=next_server),
              "restore": restore.check, "restore without an AOF": functools.partial(restore.check, uses_aof=False),
              "control for the lockout": restore.check_without_lockout}
    return {f"{mode}: {name}": check for name, check in checks.items() for mode in ("sentinel", "cluster")}


def find_next_server():
    downloaded = sorted(Path(topology.PROJECT, ".build-servers").glob("redis-8.*/bin/redis-server"))
    return os.path.abspath(os.environ.pop("HOLDFAST_NEXT_REDIS_SERVER", None)
                           or (downloaded[-1] if downloaded else topology.server_program()))


def run_single(name, check):
    result, began = {}, time.monotonic()
    with operated_lab.create(is_cluster=name.startswith("cluster")) as lab:
        try:
            lab.start_replicated()
            check(lab)
        except (RuntimeError, OSError, resp.ErrorReply, subprocess.SubprocessError) as error:
            result.update(problem=traceback.format_exc(), summary=f": {error!r:.200}")
        if result or os.environ.get("HOLDFAST_LAB_KEEP") == "1":
            result["logs"] = str(LOGS / re.sub(r"\W+", "-", f"runbook {name}"))
            lab.save_logs(Path(result["logs"]))
    return {**result, "seconds": time.monotonic() - began}


def main():
    children.exit_on_signals()
    parser = argparse.ArgumentParser(prog="Tests/Integration/Runbooks/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only the cases whose name contains this text")
    parser.add_argument("--quick", action="store_true", help="run only the selection of the full tier")
    parser.add_argument("--single", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    next_server = find_next_server()
    checks = cases(next_server)
    if arguments.single:
        raise_priority()
        print(json.dumps(run_single(arguments.single, checks[arguments.single])))
        return 0
    names = [name for name in (QUICK if arguments.quick else checks)
             if any(text in name for text in arguments.names or [""])]
    if not names:
        parser.error("\n  ".join(["no case matches; the names are:", *checks]))
    # Each lab runs its programs in a temporary directory.
    os.environ.update(HOLDFAST_DAEMON=os.path.abspath(topology.holdfastd_program()),
                      HOLDFAST_REDIS_SERVER=os.path.abspath(topology.server_program()),
                      HOLDFAST_NEXT_REDIS_SERVER=next_server)
    print("Upgrades go from", upgrade.version(topology.server_program()), "to", upgrade.version(next_server))
    launcher, began, failed = network.launcher(), time.monotonic(), 0
    commands = [[*launcher, sys.executable, __file__, "--single", name] for name in names]
    for index, output in children.run_concurrently(commands, JOBS):
        result = json.loads(output) if output else {"problem": "the lab crashed; see above", "seconds": 0}
        failed += "problem" in result
        print(f"{'FAILED' if 'problem' in result else 'passed'}  {result['seconds']:5.1f} s  {names[index]}"
              + result.get("summary", ""),
              *(f"        {key}: {result[key]}" for key in ("problem", "logs") if key in result), sep="\n", flush=True)
    print(f"FAILED: {failed} of {len(names)} cases" if failed
          else f"{len(names)} case(s) passed ({time.monotonic() - began:.0f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except topology.Missing as missing:
        print(f"SKIPPED: {missing}")
        sys.exit(1 if os.environ.get("CI") == "true" else 77)

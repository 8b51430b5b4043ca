# SPDX-License-Identifier: Apache-2.0
"""Tests lost hosts, partitions, restarts and other routine events, on hosts in private network namespaces.

HOLDFAST_DAEMON names the daemon to test; the default is the newest build. HOLDFAST_REDIS_SERVER names the server,
which must be Redis 7 or later, or Valkey, and built with TLS.

Exit status: 0 if everything passed, 1 on a failure, 2 on a usage error, 77 if the lab cannot run on this machine.
With CI=true, the last is a failure.
"""
import argparse
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# This import comes first, because it makes the shared helpers importable.
from hostlab import labs, network
from hostlab.lab import HostLab

import children
import resp
import soak
import topology
import verdict
from cases import CASES, QUICK
from starvation import Starved, raise_priority, was_starved

Result = dict[str, Any]
RERUNS = 2


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text} is not a positive number")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="Tests/Integration/HostLoss/run", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="run only the cases whose name contains this text")
    add("--quick", action="store_true", help="run only the selection of the full tier")
    add("--soak", type=positive, metavar="N", help="instead of the cases, run N false alarms under adverse conditions")
    add("--seed", type=positive, metavar="N", help="the soak's first seed (default: 1)")
    add("--jobs", type=positive, default=min(8, 1 + len(os.sched_getaffinity(0))), metavar="N",
        help="labs at a time (default: one more than the cores, at most 8)")
    add("--logs", type=Path, default=Path(topology.PROJECT, ".build/fault-logs"), metavar="DIR",
        help="where the logs of failed runs are kept (default: .build/fault-logs)")
    # A case's name or a seed, for the process that runs one lab.
    add("--single", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.soak and (arguments.names or arguments.quick):
        parser.error("--soak cannot be combined with --quick or a case's name")
    if arguments.seed and not arguments.soak:
        parser.error("--seed needs --soak")
    cases = QUICK if arguments.quick else CASES
    for text in arguments.names:
        if not any(text in name for name in cases):
            scope = " of --quick" if arguments.quick else ""
            parser.error("\n  ".join([f"no case{scope} matches {text!r}; the names are:", *cases]))
    arguments.cases = [name for name in cases if any(text in name for text in arguments.names or [""])]
    return arguments


def run_case(lab: HostLab, name: str) -> Result:
    case, began = CASES[name], time.monotonic()
    symptoms = case.check(lab, [] if case.init_options is None else lab.recommended_settings(case.init_options))
    problems, depends_on_timing = (
        verdict.judge_control(symptoms, case.control_symptom) if case.control_symptom
        else verdict.judge(symptoms))
    result: Result = {}
    if problems:
        result.update(problem="; ".join(problems),
                      is_starved=depends_on_timing and was_starved(lab, time.monotonic() - began))
    return result


def run_single(name: str, logs: Path) -> Result:
    case = CASES.get(name)
    plan = None if case else soak.Plan.draw(int(name))
    result: Result = {}
    began = time.monotonic()
    with labs.create((case or plan).setup) as lab:
        try:
            lab.start_replicated()
            if case:
                result = run_case(lab, name)
            else:
                soak.run(lab, plan, result)
        except (RuntimeError, OSError, resp.ErrorReply, subprocess.SubprocessError) as error:
            result.update(problem=str(error), is_starved=isinstance(error, Starved))
        if "problem" in result or result.get("detected") is False or os.environ.get("HOLDFAST_LAB_KEEP") == "1":
            result["logs"] = str(logs / re.sub(r"\W+", "-", f"host-loss {name}"))
            lab.save_logs(Path(result["logs"]))
    return {**result, "seconds": time.monotonic() - began}


def run_all(titles: dict[str, str], arguments: argparse.Namespace, jobs: int,
            reruns: int = RERUNS) -> Iterator[tuple[str, Result]]:
    """Runs each case or seed in its own process, and prints its result when it ends."""
    launcher, names = network.launcher(needs_tun=bool(arguments.soak)), list(titles)
    commands = [[*launcher, sys.executable, __file__, "--logs", str(arguments.logs), "--single", name]
                for name in names]
    starved = {}
    for index, output in children.run_concurrently(commands, jobs):
        result = json.loads(output) if output else {"problem": "the lab crashed; see above", "seconds": 0}
        name, outcome = names[index], "FAILED" if "problem" in result else "passed"
        if reruns and result.get("is_starved"):
            starved[name], outcome = titles[name], "rerun"
        print(f"{outcome:6}  {result['seconds']:5.1f} s  {titles[name]}")
        if result.get("detected") is False:
            print("        the real loss afterwards was left to the servers")
        for key in ("problem", "logs"):
            if key in result:
                print(f"        {key}: {result[key]}")
        sys.stdout.flush()
        if name not in starved:
            yield name, result
    if starved:
        yield from run_all(starved, arguments, 1, reruns - 1)


def main() -> int:
    children.exit_on_signals()
    arguments = parse_arguments()
    if arguments.single:
        raise_priority()
        print(json.dumps(run_single(arguments.single, arguments.logs)))
        return 0
    # Each lab runs its programs in a temporary directory.
    os.environ.update(HOLDFAST_DAEMON=os.path.abspath(topology.holdfastd_program()),
                      HOLDFAST_REDIS_SERVER=os.path.abspath(topology.server_program()))
    began = time.monotonic()
    if arguments.soak:
        first = arguments.seed or 1
        titles = {str(seed): f"seed {seed}: {'; '.join(soak.Plan.draw(seed).labels)}"
                  for seed in range(first, first + arguments.soak)}
    else:
        titles = {name: name for name in arguments.cases}
    # A lab with 20 daemons stands for 23 machines, and needs two cores to itself.
    fleets = {name: titles.pop(name) for name in list(titles)
              if arguments.soak and soak.FLEET in soak.Plan.draw(int(name)).conditions}
    results = dict(run_all(titles, arguments, arguments.jobs)) | dict(run_all(fleets, arguments, 1))
    failed = sum("problem" in result for result in results.values())
    if arguments.soak:
        print(f"\n{soak.summary({int(seed): result for seed, result in results.items()})}\n")
        if not failed and not any(result["detected"] for result in results.values()):
            print("FAILED: no run detected the real loss, so the absence of false failovers proves nothing")
            return 1
    print(f"FAILED: {failed} of {len(results)} runs" if failed
          else f"{len(results)} run(s) passed ({time.monotonic() - began:.0f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except topology.Missing as missing:
        print(f"SKIPPED: {missing}")
        sys.exit(1 if os.environ.get("CI") == "true" else 77)

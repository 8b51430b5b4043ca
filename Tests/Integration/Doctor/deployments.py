# SPDX-License-Identifier: Apache-2.0
"""Builds deployments with one fault each and has `holdfast doctor` look at them.

Several run concurrently, each in a process and a network namespace of its own.

The fault must be told first, with what to do; nothing that is no fault may be told beside it; and the exit status
must not be 0. Of the good one, which config/*.conf.example make, it must say nothing graver than advice.
"""
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed

import deployment
import topology
from faults import FAULTS, Fault
from process_lab import poll

# With time to notice, on a busy machine too.
PATIENCE_SECONDS = 30
# Each attempt starts `holdfast` and has the daemon survey every server.
RETRY_SECONDS = 0.7
FINDING = re.compile(r"^(CRITICAL|WARNING) +(.+) \[([a-z-]+)\]$", re.M)
# A deployment mostly waits for its sentinels.
JOBS = min(3 * len(os.sched_getaffinity(0)), 12)
CASE_SECONDS = 300
CASES = {fault.name: fault for fault in FAULTS}
# For --quick: one fault each in security, Sentinel's settings, Redis' settings, replication and liveness.
QUICK = ("a good deployment", "no password, open to the network", "quorum 1", "Redis that evicts sessions",
         "a wrong masterauth on a replica", "a dead sentinel")


def main(arguments):
    if arguments[:1] == ["--case"]:
        deployment.enter_network()
        return 0 if examine(CASES[arguments[1]]) else 1
    deployment.unshare_command()  # Skips the suite once, and not every case.
    topology.holdfastd_program()
    topology.server_program()
    names = [argument for argument in arguments if argument not in ("--quick", "--rest")]
    cases = [case for case in (QUICK if "--quick" in arguments else CASES)
             if not ("--rest" in arguments and case in QUICK) and (not names or any(name in case for name in names))]
    if not cases:
        sys.exit("\n  ".join([f"no deployment matches {' '.join(names)}; the names are:", *CASES]))
    began = time.monotonic()
    failed = run_all(cases)
    print(f"FAILED: {len(failed)} of {len(cases)} deployments: {', '.join(failed)}" if failed
          else f"{len(cases)} deployment(s) diagnosed correctly ({time.monotonic() - began:.1f} s)")
    return 1 if failed else 0


def run_all(cases):
    """Prints each case's output as one block when it ends. Returns the names of the cases that failed."""
    failed = []
    pool = ThreadPoolExecutor(JOBS)
    try:
        running = {pool.submit(run_case, case): case for case in cases}
        for future in as_completed(running):
            passed, output = future.result()
            print(output, end="", flush=True)
            if not passed:
                failed.append(running[future])
    finally:
        pool.shutdown(cancel_futures=True)
    return failed


def run_case(case):
    """Returns whether the case passed in a process of its own, and its output."""
    try:
        done = subprocess.run([sys.executable, __file__, "--case", case], stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=CASE_SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return False, f"FAILED  {case}: timed out after {CASE_SECONDS} s\n"
    return done.returncode == 0, done.stdout


def examine(fault):
    """Whether doctor says what is true, within some time; prints what it says."""
    began = time.monotonic()
    bad = deployment.Deployment()
    try:
        fault.before(bad)
        bad.start()
        if fault.after is not Fault.after:
            poll("a good deployment", lambda: not doctor(bad)[0], RETRY_SECONDS, PATIENCE_SECONDS)
        fault.after(bad)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            status, text = doctor(bad)
            wrong = what_is_wrong(fault, status, text)
            if not wrong or time.monotonic() > deadline:
                break
            time.sleep(RETRY_SECONDS)
        wrong = fault.harm(bad, doctor) or wrong
    except (RuntimeError, OSError) as error:
        wrong, text = str(error), ""
    finally:
        bad.stop()
    told = [f"{severity} {title}" for severity, title, _ in FINDING.findall(text)] or text.splitlines()[:1] or ["-"]
    seconds = time.monotonic() - began
    print(f"{'FAILED' if wrong else 'found ':6}  {fault.name:44}  {seconds:4.1f} s  {told[0][:120]}", flush=True)
    if wrong:
        print(f"        {wrong}\n        {text.strip().replace(chr(10), chr(10) + ' ' * 8)}", flush=True)
    return not wrong


def doctor(bad):
    # It stands beside the daemon.
    command = [topology.holdfastd_program().removesuffix("d"), "doctor", "--socket", bad.socket]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    # Findings are wrapped; this puts each on one line.
    return done.returncode, done.stdout.replace("\n" + " " * 10, " ") + done.stderr


def what_is_wrong(fault, status, text):
    codes = [code for _, _, code in FINDING.findall(text)]
    if set(codes) != set(fault.findings) or codes[:1] != list(fault.findings[:1]):
        return f"expected {', '.join(fault.findings) or 'nothing'}, and was told {', '.join(codes) or 'nothing'}"
    if (status != 0) != bool(fault.findings):
        return f"exit status {status}"
    return "" if fault.advice in text else f"it does not say '{fault.advice}'"


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except topology.Missing as missing:
        print(f"SKIPPED: {missing}")
        sys.exit(77)

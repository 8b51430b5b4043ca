# SPDX-License-Identifier: Apache-2.0
"""Builds deployments with one fault each, one after the other, and has `holdfast doctor` look at them.

The fault must be told first, with what to do; nothing that is no fault may be told beside it; and the exit status
must not be 0. Of the good one, which config/*.conf.example make, it must say nothing graver than advice.
"""
import re
import subprocess
import sys
import time

import deployment
import topology
from faults import FAULTS, Fault

# With time to notice, on a busy machine too.
PATIENCE_SECONDS = 30
FINDING = re.compile(r"^(CRITICAL|WARNING) +(.+)\n +.+\[([a-z-]+)\]$", re.M)


def main(names):
    deployment.enter_network()
    faults = [Fault("a good deployment", (), "nothing to change"), *FAULTS]
    faults = [fault for fault in faults if not names or any(name in fault.name for name in names)]
    if not faults:
        sys.exit(f"no deployment has one of these in its name: {' '.join(names)}")
    failed = [fault.name for fault in faults if not examine(fault)]
    print(f"FAILED: {len(failed)} of {len(faults)} deployments: {', '.join(failed)}" if failed
          else f"{len(faults)} deployments were judged as they are")
    return 1 if failed else 0


def examine(fault):
    """Whether doctor says what is true, within some time; prints what it says."""
    bad = deployment.Deployment()
    try:
        fault.before(bad)
        bad.start()
        if fault.after is not Fault.after:
            topology.wait_until("a good deployment", lambda: not doctor(bad)[0], PATIENCE_SECONDS)
        fault.after(bad)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            status, text = doctor(bad)
            wrong = what_is_wrong(fault, status, text)
            if not wrong or time.monotonic() > deadline:
                break
            time.sleep(0.1)
        wrong = fault.harm(bad, doctor) or wrong
    except (RuntimeError, OSError) as error:
        wrong, text = str(error), ""
    finally:
        bad.stop()
    told = [f"{severity} {title}" for severity, title, _ in FINDING.findall(text)] or text.splitlines()[:1] or ["-"]
    print(f"{'FAILED' if wrong else 'found ':6}  {fault.name:44}  {told[0][:120]}", flush=True)
    if wrong:
        print(f"        {wrong}\n        {text.strip().replace(chr(10), chr(10) + ' ' * 8)}", flush=True)
    return not wrong


def doctor(bad):
    # It stands beside the daemon.
    command = [topology.holdfastd_program().removesuffix("d"), "doctor", "--socket", bad.socket]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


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

# SPDX-License-Identifier: Apache-2.0
"""Prints a Markdown table of what the drivers did on plain Redis and through holdfastd."""
import os
import platform
import re
import subprocess

import topology

INTRO = """\
# Client test results

Each client, configured as its page recommends, is tested against plain Redis and through Holdfast.
It then runs in a loop while the master is killed and Holdfast is restarted.

The run used {holdfast} with the files of `holdfast generate`, {redis} and three sentinels, on
{system} with {cores} cores. Clients come from the system's packages and PyPI.

- **Errors** are failures that a user would see, and **Lost** counts acknowledged writes missing from the new master.
- **Uncertain** counts `UNCERTAIN`, `EXECABORT` and interrupted subscriptions, which the loop handles as an app should.
- **Longest** is the slowest round of commands, including the failover.
- **Restart errors** occur if a connection is closed by the restart.

"""
HEAD = ("Client", "Version", "Plain Redis", "Through Holdfast",
        "Rounds", "Errors", "Lost", "Uncertain", "Longest", "Restart errors")


def write(plain, through):
    redis = _output(topology.server_program(), "redis-server", "--version")
    text = INTRO.format(
        holdfast=_output(topology.holdfastd_program(), "holdfastd", "--version"),
        redis=re.sub(r"^(\w+) server v=(\S+).*", r"\1 \2", redis), system=platform.freedesktop_os_release()["PRETTY_NAME"], cores=len(os.sched_getaffinity(0)))
    on_plain = {driver.name: driver for driver in plain}
    rows = [HEAD, ("---", "---", "---", "---", "--:", "--:", "--:", "--:", "--:", "--:")]
    rows += [_row(driver, on_plain.get(driver.name)) for driver in through if driver.name != "bad input"]
    text += "".join(f"| {' | '.join(row)} |\n" for row in rows)
    print(text)


def _row(driver, on_plain):
    load = driver.load
    counts = [str(load[key]) for key in ("rounds", "errors", "lost", "unsure")] if load else ["—"] * 4
    longest = f"{load['longest']} ms" if load.get("longest") else "—"
    after = str(load["after"]) if load else "—"
    return (driver.name, driver.version or "—", _word(on_plain), _word(driver), *counts, longest, after)


def _word(driver):
    if driver is None:
        return "—"
    return "**fails**" if driver.failures else "skipped" if driver.skipped else "works"


def _output(program, *command):
    # Redis' program may have another file name: see topology.server_program().
    return subprocess.run(command, executable=program, capture_output=True, text=True, check=True).stdout.strip()

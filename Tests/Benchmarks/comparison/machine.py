# SPDX-License-Identifier: Apache-2.0
"""Describes the machine that takes the measurements."""
import os
import platform
import re
import subprocess
from pathlib import Path

import topology


def cores() -> int:
    return len(os.sched_getaffinity(0))


def describe() -> str:
    models = re.findall(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    banner = subprocess.run(["redis-server", "--version"], executable=topology.server_program(), capture_output=True,
                            text=True, check=True).stdout
    server = f"{banner.split()[0]} {re.findall(r'v=([0-9.]+)', banner)[0]}"
    return (f"Measured on {cores()} cores ({models[0] if models else platform.machine()}), with "
            f"{server} on {platform.freedesktop_os_release()['PRETTY_NAME']} and "
            f"Linux {platform.release().split('-')[0]}.")

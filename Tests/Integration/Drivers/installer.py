# SPDX-License-Identifier: Apache-2.0
"""The --install option of the suites whose apps each have an `install` script."""
import os
import subprocess
import tempfile
from collections.abc import Iterable

INSTALL_HELP = "install the dependencies, and run no test"


def install_dependencies(app_directories: Iterable[str]) -> int:
    """Returns the suite's exit status. The driver packages are left to each run, so that none tests a stale one."""
    tolerated = (0,) if os.environ.get("CI") == "true" else (0, 77)
    has_failed = False
    for directory in app_directories:
        script = os.path.join(directory, "install")
        with tempfile.TemporaryDirectory(prefix="holdfast-install-") as scratch:
            status = subprocess.run([script, scratch, "--dependencies"], check=False).returncode
        if status not in tolerated:
            print(f"FAIL  {script} exited with status {status}", flush=True)
            has_failed = True
    return int(has_failed)

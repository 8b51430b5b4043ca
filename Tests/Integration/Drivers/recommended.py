# SPDX-License-Identifier: Apache-2.0
"""Gets the recommended setup from `holdfast init`, so that the tests cannot drift from what users run."""
import os
import re
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path

# The other sections of the file describe the connections, which each lab configures itself.
CONNECTION_SECTIONS = ("sentinel", "cluster", "redis", "listen")


def settings(holdfastd: str, addresses: Iterable[tuple[str, int]], options: Iterable[str] = ()) -> list[str]:
    """Runs the `holdfast` beside this daemon, and returns the settings that it wrote, as `key=value`.

    Raises RuntimeError if init leaves a feature off that `options` does not decline.
    """
    # The labs decide when a node restarts, and their own connections to the master write no data.
    options = ["--safe-restarts", *options]
    if not {"--no-host-loss", "--no-fast-failover"} & set(options):
        options.append("--host-loss")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
    with tempfile.TemporaryDirectory(prefix="holdfast-init-") as directory:
        path = Path(directory, "holdfastd.yaml")
        command = [Path(holdfastd).with_name("holdfast"), "init", *(f"{host}:{port}" for host, port in addresses),
                   *options, "--output", path]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment,
                                timeout=60, check=False)
        if result.returncode != 0 or re.search(r"(?m)^ *off  [^:]+: (?!--no-)", result.stdout):
            raise RuntimeError(f"holdfast init did not write the recommended setup:\n{result.stdout}{result.stderr}")
        sections = re.findall(r"(?m)^(\w+):\n((?: .*\n)+)", path.read_text())
    return [f"{section}.{line.strip().replace(': ', '=', 1)}" for section, body in sections
            if section not in CONNECTION_SECTIONS for line in body.splitlines()]

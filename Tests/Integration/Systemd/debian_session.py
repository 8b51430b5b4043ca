# SPDX-License-Identifier: Apache-2.0
"""Types the session commands of quick-start.md into redis-cli on an app host, before and after a failover."""
import contextlib
import re
import subprocess
from pathlib import Path

import topology
from debian_lab import check
from pages import EXISTING_SERVERS

PAGE = Path(topology.PROJECT, "Sources/Documentation/quick-start.md").read_text(encoding="utf-8")
CLIENT, = re.findall(r"sudo redis-cli -s \S+", EXISTING_SERVERS.traffic)
# The commands that are left out repeat LOCK_AGAIN with WAIT.
CREATE, LOCK, LOCK_AGAIN, GET, SET, _, _ = (
    command.replace("$id", "<id>").replace("$(head -n 1 lock.txt)", "<token>")
    for command in re.findall(r"(?m)redis-cli .* (SESSION\..*?)(?: [|>] |$)", PAGE))
END = "end-of-reply"


@contextlib.contextmanager
def locked_session(host):
    """Creates and locks a session. After the block, both must still exist."""
    values = {}
    with subprocess.Popen(host.command(f"exec timeout 600 {CLIENT}"), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as client:
        def first_value(command):
            print(*(values.get(word, word) for word in command.split()), f"\nECHO {END}", file=client.stdin, flush=True)
            lines = []
            while (line := client.stdout.readline()) not in ("", f"{END}\n"):
                lines.append(line.strip())
            return lines[0] if lines else "no reply"

        values["<id>"] = first_value(CREATE)
        values["<token>"] = first_value(LOCK)
        yield
        replies = [first_value(command).partition(" ")[0] for command in (GET, LOCK_AGAIN, SET)]
    check("a session and its lock survive a killed master", replies == ["cart=7", "LOCKBUSY", "2"], replies)

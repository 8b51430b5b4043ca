# SPDX-License-Identifier: Apache-2.0
"""One fault on a new topology, as one kind of client sees it. Takes a Trial as JSON, and prints the result as JSON."""
import collections
import json
import random
import signal
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import topology
from process_lab import Process, poll

from . import peers, server_files
from .cluster_lab import ClusterLab
from .lab import Lab, keys_on
from .load import Library, Load

CLIENTS = 8
# A cluster needs up to nine seconds to replace a frozen master.
FREEZE_SECONDS = {"freeze": 8, "long freeze": 15}

Fault = Literal["switchover", "kill", "freeze", "long freeze"]


@dataclass(frozen=True)
class Client:
    library: Library = "redis-py"
    proxy: Literal["holdfastd", "haproxy"] | None = None
    # For a variation of the recommended setup.
    init_options: tuple[str, ...] = ()


@dataclass(frozen=True)
class Trial:
    client: Client
    fault: Fault
    uses_examples: bool
    round: int
    is_cluster: bool


def inject(lab: Lab, trial: Trial) -> Process | None:
    """Causes the fault. Returns the process of `holdfast switchover`, if it started one."""
    if trial.fault == "kill":
        lab.kill_master()
    elif trial.fault in FREEZE_SECONDS:
        lab.master_process.send_signal(signal.SIGSTOP)
        time.sleep(FREEZE_SECONDS[trial.fault])
        lab.master_process.send_signal(signal.SIGCONT)
    elif trial.client.proxy == "holdfastd" and not trial.is_cluster:
        tool = str(Path(topology.holdfastd_program()).with_name("holdfast"))
        return lab.run("switchover", tool, [tool, "switchover", "--yes", "--socket", lab.socket_of("holdfastd")])
    else:
        lab.command_failover()
    return None


def measure(lab: Lab, trial: Trial) -> dict[str, Any]:
    lab.start_replicated()
    sockets = []
    if trial.client.proxy == "holdfastd":
        sockets.append(lab.start_recommended(init_options=trial.client.init_options).socket)
    elif trial.client.proxy == "haproxy":
        sockets.append(peers.start_haproxy(lab).socket)
    load = Load(lab, trial.client.library, CLIENTS, sockets)
    poll("a topology that is ready for a failover", lab.is_ready_for_failover)
    load.wait_until_steady(1.5)
    # Sentinel pings once a second. Without this, every round would hit about the same point of that period.
    time.sleep(random.Random(trial.round).random())
    if lab.promotions():
        raise RuntimeError("the master was replaced before the fault; use fewer --jobs or an idle machine")

    began = time.monotonic()
    switchover = inject(lab, trial)
    # Clients can lose writes to the old master until it is demoted, so the trial lasts at least until then.
    poll("a new master that all other nodes follow", lambda: lab.promotions() and lab.settled_master())
    load.wait_until_steady(1.0)
    load.stop()
    if switchover and switchover.wait(30) != 0:
        raise RuntimeError(f"holdfast switchover failed:\n{lab.log_of('switchover')}")

    stored = keys_on(poll("a master that all other nodes follow", lab.settled_master))
    errors = load.errors_since(began)
    return {"pause": load.pause_since(began), "errors": len(errors),
            "lost": sum(write.detail not in stored for write in load.writes), "writes": len(load.writes),
            "promotions": len(lab.promotions()), "messages": collections.Counter(errors)}


def main() -> None:
    fields = json.loads(sys.argv[1])
    trial = Trial(**{**fields, "client": Client(**fields["client"])})
    files = server_files.examples() if trial.uses_examples else server_files.minimal(1000)
    with ClusterLab(files) if trial.is_cluster else Lab(files) as lab:
        try:
            print(json.dumps(measure(lab, trial)))
        except RuntimeError as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: Apache-2.0
"""One fault on a new lab of several hosts. Takes a HostTrial as JSON, and prints the result as JSON."""
import collections
import json
import random
import sys
import time
from dataclasses import dataclass
from typing import Any, Literal

import topology
from hostlab import labs
from hostlab.lab import MASTER_HOST, HostLab, Setup
from process_lab import poll

from . import peers
from .load import TIMEOUT_SECONDS, Load
from .trial import CLIENTS, Client

PARTITION_SECONDS = 15

HostFault = Literal["host loss", "partition"]


@dataclass(frozen=True)
class HostClient(Client):
    """A client, and the servers that it is measured on."""
    is_cluster: bool = False
    # down-after-milliseconds or cluster-node-timeout.
    timeout_milliseconds: int = topology.SERVER_TIMEOUT_MILLISECONDS

    def setup(self, round_number: int) -> Setup:
        return Setup.for_round(round_number, is_cluster=self.is_cluster, timeout_milliseconds=self.timeout_milliseconds,
                               uses_acls=self.proxy == "holdfastd")


@dataclass(frozen=True)
class HostTrial:
    client: HostClient
    fault: HostFault
    round: int


def start_app_host(lab: HostLab, client: HostClient) -> Load:
    host = lab.add_app_host()
    name, sockets = f"app{len(lab.app_hosts)}", []
    with lab.network.inside(host):
        if client.proxy == "holdfastd":
            sockets.append(lab.start_holdfastd(name, lab.recommended_settings(client.init_options)).socket)
        elif client.proxy == "haproxy":
            sockets.append(peers.start_haproxy(lab, name).socket)
        # A client that waits longer than the servers do would waste their short timeout.
        return Load(lab, client.library, CLIENTS, sockets, min(TIMEOUT_SECONDS, client.timeout_milliseconds / 1000))


def inject(lab: HostLab, trial: HostTrial) -> None:
    if trial.fault == "host loss":
        lab.isolate(MASTER_HOST)
    else:
        lab.isolate(MASTER_HOST, lab.app_hosts[-1])
        time.sleep(PARTITION_SECONDS)
        lab.heal()


def measure(lab: HostLab, trial: HostTrial) -> dict[str, Any]:
    lab.start_replicated()
    loads = [start_app_host(lab, trial.client) for _ in range(2 if trial.fault == "partition" else 1)]
    for load in loads:
        load.wait_until_steady(1.5)
    # Without this, every round would hit about the same point of the servers' ping period.
    time.sleep(random.Random(trial.round).random())
    if lab.failover_attempts():
        raise RuntimeError("a failover started before the fault; use fewer --jobs or an idle machine")

    began = time.monotonic()
    inject(lab, trial)
    poll("a new master that all other nodes follow", lambda: lab.promotions() and lab.settled_master())
    for load in loads:
        load.wait_until_steady(1.0)
        load.stop()

    stored, writes = lab.stored_keys(), [write for load in loads for write in load.writes]
    lost = [write.time for write in writes if write.detail not in stored]
    # No client can serve the app host that is cut off, so only its lost writes count.
    errors = loads[0].errors_since(began)
    return {"pause": loads[0].pause_since(began), "errors": len(errors), "lost": len(lost),
            "lost_seconds": max(lost) - min(lost) if lost else 0, "writes": len(writes),
            "promotions": len(lab.promotions()), "messages": collections.Counter(errors),
            # It has the failover's timeline, or the reason why there was no fast failover.
            "daemon_log": lab.log_of("app1", 30).splitlines() if trial.client.proxy == "holdfastd" else []}


def main() -> None:
    fields = json.loads(sys.argv[1])
    trial = HostTrial(**{**fields, "client": HostClient(**fields["client"])})
    with labs.create(trial.client.setup(trial.round)) as lab:
        try:
            print(json.dumps(measure(lab, trial)))
        except RuntimeError as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()

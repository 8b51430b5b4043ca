# SPDX-License-Identifier: Apache-2.0
"""One routine event under the mixed workload. Prints the result as JSON.

Usage: python3 -m comparison.event_trial TOPOLOGY EVENT ROUND [--guard]
"""
import collections
import json
import random
import sys
import time
from typing import Any

from apps import stop_and_check
from hostlab import labs, oracle
from hostlab.lab import HostLab, Setup
from routine_events import Event
from stage import Stage
from topology import SERVER_TIMEOUT_MILLISECONDS

from .guarded import EVENTS_WITH_GUARD, EVENTS_WITHOUT_GUARD, create_guarded

TOPOLOGIES = ("Sentinel", "Cluster")
INTERVAL_SECONDS = 0.1


def measure(lab: HostLab, event: Event, is_recommended: bool) -> dict[str, Any]:
    lab.start_replicated()
    stage = Stage(lab, lab.recommended_settings() if is_recommended else [], INTERVAL_SECONDS, event.needs_ballast)
    # Without this, every round would hit about the same point of the servers' ping period.
    time.sleep(random.Random(lab.setup.seed).random())
    began, clients = time.monotonic(), stage.app.clients
    event.run(stage)
    stage.recover()
    found = stop_and_check(lab, [stage.app])
    return {"pause": oracle.longest_pause(clients, began),
            "errors": collections.Counter(request.code for request in oracle.failures(clients, began)),
            "anomalies": collections.Counter(anomaly.name for anomaly in found),
            "details": [f"{name}: {request.action} by {key}, sent at {request.sent - began:.2f} s, answered at "
                        f"{request.answered - began:.2f} s" for name, key, request in found],
            "requests": sum(len(client.history) for client in clients), "promotions": len(lab.promotions()),
            "daemon_log": lab.log_of(stage.app.name, 30).splitlines()}


def main() -> None:
    is_guarded = "--guard" in sys.argv
    events, create = (EVENTS_WITH_GUARD, create_guarded) if is_guarded else (EVENTS_WITHOUT_GUARD, labs.create)
    event, number = events[sys.argv[2]], int(sys.argv[3])
    setup = Setup.for_round(number, is_cluster=sys.argv[1] == "Cluster",
                            timeout_milliseconds=SERVER_TIMEOUT_MILLISECONDS, has_small_disk=event.needs_small_disk)
    with create(setup) as lab:
        try:
            print(json.dumps(measure(lab, event, is_recommended=is_guarded)))
        except RuntimeError as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()

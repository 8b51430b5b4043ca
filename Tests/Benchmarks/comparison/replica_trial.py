# SPDX-License-Identifier: Apache-2.0
"""One event of a replica's life, with clients of Holdfast and of plain Redis side by side. Prints the result as JSON.

Usage: python3 -m comparison.replica_trial TOPOLOGY REPLICAS EVENT ROUND
"""
import json
import random
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from hostlab import labs
from hostlab.lab import MASTER_HOST, HostLab, Setup
from process_lab import poll
from routine_events import frozen
from stage import SLOW_LOAD, add_ballast
from topology import SERVER_TIMEOUT_MILLISECONDS

from .load import Load

CLIENTS = 2
# Longer than the servers' timeout.
OUTAGE_SECONDS = 12
LOAD_SECONDS = 20
# Shorter than the time that Sentinel takes to make a former master a replica.
SECOND_CRASH_SECONDS = 5


@dataclass(frozen=True)
class Event:
    # Returns the time from which the pause counts, if that is not the start.
    run: Callable[[HostLab], float | None]
    title: str
    # False if the daemon's own actions would help the other clients too.
    has_control: bool = True
    replica_counts: tuple[int, ...] = (2, 1)


def lose(lab: HostLab) -> None:
    lab.isolate(lab.shards[0][1].host)
    time.sleep(OUTAGE_SECONDS)
    lab.heal()


def freeze(lab: HostLab) -> None:
    with frozen(lab.shards[0][1].process):
        time.sleep(OUTAGE_SECONDS)


def cut(lab: HostLab) -> None:
    lab.network.cut([lab.shards[0][1].host], [MASTER_HOST])
    time.sleep(OUTAGE_SECONDS)
    lab.heal()


def restart(lab: HostLab) -> None:
    replica = lab.shards[0][1]
    replica.configure(SLOW_LOAD)
    lab.shut_down(replica)
    lab.launch(replica)
    time.sleep(LOAD_SECONDS)
    replica.configure({"key-load-delay": 0})


def add(lab: HostLab) -> None:
    node = lab.add_replica({**SLOW_LOAD, "repl-diskless-load": "disabled"})
    node.wait_for_info("loading:1")
    time.sleep(LOAD_SECONDS)
    node.configure({"key-load-delay": 0})


def replace(lab: HostLab) -> None:
    dead = lab.shards[0][1]
    dead.kill()
    # The lab asks only its listed nodes to meet the new one.
    lab.shards[0].remove(dead)
    time.sleep(OUTAGE_SECONDS)
    add(lab)


def crash_twice(lab: HostLab) -> float:
    """The pause counts from the second crash, which comes soon after the first master has been started again."""
    first = lab.first_master
    first.kill()
    second = poll("a new master that all other nodes follow", lab.settled_master)
    lab.launch(first)
    time.sleep(SECOND_CRASH_SECONDS)
    second.kill()
    return time.monotonic()


def restart_after_two_crashes(lab: HostLab) -> float:
    """The pause counts from the first master's restart, which gives the third master a replica."""
    for _ in range(2):
        poll("a master that all other nodes follow", lab.settled_master).kill()
        poll("a new master that all other nodes follow", lab.settled_master)
        time.sleep(SECOND_CRASH_SECONDS)
    lab.launch(lab.first_master)
    return time.monotonic()


EVENTS = {
    "lost": Event(lose, f"Replica's host lost for {OUTAGE_SECONDS} s"),
    "frozen": Event(freeze, f"Replica frozen for {OUTAGE_SECONDS} s"),
    "cut": Event(cut, f"Replica cut off from the master for {OUTAGE_SECONDS} s"),
    "restarted": Event(restart, f"Replica restarts, loading for {LOAD_SECONDS} s"),
    "added": Event(add, f"Replica added, loading for {LOAD_SECONDS} s"),
    "replaced": Event(replace, f"Dead replica replaced, loading for {LOAD_SECONDS} s"),
    "second crash": Event(
        crash_twice, f"Second crash, {SECOND_CRASH_SECONDS} s after the first master's restart", has_control=False),
    "late restart": Event(restart_after_two_crashes, "Two crashes, from the first master's restart",
                          has_control=False, replica_counts=(2,)),
}


def measure(lab: HostLab, event: Event) -> dict[str, Any]:
    lab.start_replicated()
    add_ballast(lab)
    with lab.network.inside(lab.add_app_host()):
        loads = {"holdfast": Load(lab, "redis-py", CLIENTS, [lab.start_holdfastd("app1").socket])}
        if event.has_control:
            loads["plain"] = Load(lab, "redis-py", CLIENTS)
    for load in loads.values():
        load.wait_until_steady(1.0)
    # Without this, every round would hit about the same point of the servers' ping period.
    time.sleep(random.Random(lab.setup.seed).random())
    began = time.monotonic()
    since = event.run(lab) or began
    lab.settled_masters()
    for load in loads.values():
        load.wait_until_steady(2.0)
    for load in loads.values():
        load.stop()
    stored = lab.stored_keys()
    return {"clients": {name: {"pause": load.pause_since(since), "errors": len(load.errors_since(began)),
                               "lost": sum(write.detail not in stored for write in load.writes)}
                        for name, load in loads.items()},
            "daemon_log": lab.log_of("app1", 30).splitlines()}


def main() -> None:
    servers, replicas, event, number = sys.argv[1:]
    setup = Setup.for_round(int(number), is_cluster=servers == "Cluster", replicas=int(replicas),
                            timeout_milliseconds=SERVER_TIMEOUT_MILLISECONDS)
    with labs.create(setup) as lab:
        try:
            print(json.dumps(measure(lab, EVENTS[event])))
        except RuntimeError as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: Apache-2.0
"""App hosts: each has a daemon, and the clients of the mixed workload."""
import threading
import time
from collections.abc import Iterable
from functools import cached_property
from typing import Any

from hostlab import final_state, oracle, workload
from hostlab.cluster_lab import HASH_TAGS
from hostlab.guarantees import Guarantees
from hostlab.lab import HostLab
from hostlab.workload import REPLY_SECONDS, Client, Publisher, Request

import resp
from process_lab import poll

# The average time between a client's requests in the tests, which share their cores with other suites.
INTERVAL_SECONDS = 0.3
# How long writes flow before a fault, and after it before the result counts.
CALM_SECONDS = 1.0


class App:
    def __init__(self, lab: HostLab, settings: Iterable[str]) -> None:
        self.host = lab.add_app_host()
        self.name = f"app{len(lab.app_hosts)}"
        with lab.network.inside(self.host):
            self.daemon = lab.start_holdfastd(self.name, settings)
        self.paced_clients = workload.clients(self.daemon.socket, self.name, HASH_TAGS)
        self.clients = list(self.paced_clients)
        self._stopping = threading.Event()
        self._threads: list[threading.Thread] = []

    @cached_property
    def guarantees(self) -> Guarantees:
        with self.connect() as connection:
            return Guarantees.of(connection)

    def connect(self) -> resp.Connection:
        return resp.Connection(self.daemon.socket, REPLY_SECONDS)

    def call(self, *command: object) -> Any:
        """Sends a command that the oracle does not see."""
        with self.connect() as connection:
            return connection.call(*command)

    def publish_to(self, other: "App") -> None:
        """Gives each publisher a subscriber on another host. Call it before `start_writing`."""
        for client in self.paced_clients:
            if isinstance(client, Publisher):
                client.add_subscriber(other.daemon.socket)

    def start_writing(self, interval: float = INTERVAL_SECONDS) -> None:
        for client in self.paced_clients:
            self._threads.append(threading.Thread(target=client.run, args=(interval, self._stopping), daemon=True))
            self._threads[-1].start()

    def stop_writing(self) -> None:
        self._stopping.set()
        for thread in self._threads:
            thread.join(2 * REPLY_SECONDS)

    def write_once(self) -> Request:
        """Writes to the first shard on a new connection."""
        return self._add_client("set").step()

    def write_in_background(self, kind: str = "set") -> threading.Thread:
        self._threads.append(threading.Thread(target=self._add_client(kind).step, daemon=True))
        self._threads[-1].start()
        return self._threads[-1]

    def has_written_since(self, moment: float) -> bool:
        return all(client.has_written_since(moment) for client in self.paced_clients)

    def _add_client(self, kind: str) -> Client:
        self.clients.append(Client(self.daemon.socket, kind, f"{HASH_TAGS[0]}{self.name}:once{len(self.clients)}"))
        return self.clients[-1]


def clients_of(apps: list[App]) -> list[Client]:
    return [client for app in apps for client in app.clients]


def start_apps(lab: HostLab, *settings: Iterable[str], interval: float = INTERVAL_SECONDS) -> list[App]:
    apps = [App(lab, each) for each in settings]
    for app, neighbor in zip(apps, apps[1:] + apps[:1], strict=True):
        if neighbor is not app:
            app.publish_to(neighbor)
        app.start_writing(interval)
    wait_for_writes(apps, CALM_SECONDS)
    if lab.failover_attempts():
        raise RuntimeError("a failover started before any fault")
    return apps


def wait_for_writes(apps: list[App], after_seconds: float = 0.0, seconds: float = 45.0) -> None:
    """Waits until every client has succeeded with a write that it sent at least `after_seconds` from now."""
    moment = time.monotonic() + after_seconds
    poll("successful writes by every client", lambda: all(app.has_written_since(moment) for app in apps), 0.05,
         after_seconds + seconds)


def stop_and_check(lab: HostLab, apps: list[App]) -> list[oracle.Anomaly]:
    """Stops the clients, and compares their histories with the data once the masters have settled."""
    for app in apps:
        app.stop_writing()
    masters = lab.settled_masters()
    # On the router, no cut affects this daemon.
    witness = lab.start_holdfastd("witness")
    with resp.Connection(witness.socket, REPLY_SECONDS) as connection:
        return [anomaly for app in apps for client in app.clients
                for anomaly in oracle.anomalies(client, final_state.read(client, masters, connection), app.guarantees)]

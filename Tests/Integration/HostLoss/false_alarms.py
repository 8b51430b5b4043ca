# SPDX-License-Identifier: Apache-2.0
"""Faults that resemble a lost host, but must not cause a failover. Each function returns when its fault has ended."""
import socket
import time
from collections.abc import Callable

from hostlab.lab import MASTER_HOST, SERVER_HOSTS, HostLab

import resp

# Five times the detector's limit, and half of it.
FAULT_SECONDS, BLIP_SECONDS = 3.0, 0.3
# Several times tcp-backlog.
MAX_QUEUED_CONNECTIONS = 5000


def _cut(lab: HostLab, hosts: list[str], others: list[str] | None, seconds: float) -> None:
    lab.network.cut(hosts, others, seconds)
    time.sleep(seconds)
    lab.network.heal()


def _sleep(lab: HostLab, meanwhile: Callable[[HostLab], None] = lambda _: None) -> None:
    with lab.first_master.connect() as master:
        master.send(resp.encode("DEBUG", "SLEEP", FAULT_SECONDS))
        meanwhile(lab)
        if (reply := master.reply()) != b"OK":
            raise RuntimeError(f"DEBUG SLEEP failed: {reply}")


def _fill_accept_queue(lab: HostLab) -> None:
    """A closed connection stays in the queue until the server accepts it."""
    for _ in range(MAX_QUEUED_CONNECTIONS):
        try:
            socket.create_connection((MASTER_HOST, lab.first_master.port), timeout=0.5).close()
        except TimeoutError:
            return
    raise RuntimeError("the sleeping master's accept queue did not fill up")


FALSE_ALARMS: dict[str, Callable[[HostLab], None]] = {
    "apps cut from the master": lambda lab: _cut(lab, lab.app_hosts, [MASTER_HOST], FAULT_SECONDS),
    "apps isolated": lambda lab: _cut(lab, lab.app_hosts, list(SERVER_HOSTS), FAULT_SECONDS),
    "busy master": _sleep,
    "busy master, full accept queue": lambda lab: _sleep(lab, _fill_accept_queue),
    "blip": lambda lab: _cut(lab, [MASTER_HOST], None, BLIP_SECONDS),
}

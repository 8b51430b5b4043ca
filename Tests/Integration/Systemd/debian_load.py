# SPDX-License-Identifier: Apache-2.0
"""The host lab's mixed workload and its oracle, on the walkthrough's deployment."""
import contextlib
import threading
import time

from hostlab import final_state, oracle, workload
from hostlab.cluster_lab import HASH_TAGS
from hostlab.guarantees import Guarantees

import resp
import topology
from debian_lab import check
from process_lab import poll

INTERVAL_SECONDS = 0.5


def wait_for_writes(clients):
    moment = time.monotonic()
    poll("a write by every client", lambda: all(client.has_written_since(moment) for client in clients), seconds=90)


def anomalies(lab, clients):
    masters = [lab.master(shard) for shard in range(len(lab.shards))]
    socket = lab.socket_of("witness")
    witness = lab.terminal.start("witness", f"exec sudo holdfastd --config {lab.config} --listen {socket}",
                                 lab.app_host)
    try:
        poll("the witness", lambda: topology.ask(socket, "SET", "witness", 1))
        with resp.Connection(socket, workload.REPLY_SECONDS) as connection:
            guarantees = Guarantees.of(connection)
            return [anomaly for client in clients
                    for anomaly in oracle.anomalies(client, final_state.read(client, masters, connection), guarantees)]
    finally:
        witness.terminate()
        witness.wait(60)


@contextlib.contextmanager
def undisturbed(lab, event, crashes=0):
    """No request may fail during the block, except as the manual allows for a crash, and no write may be lost."""
    clients, stopping = workload.clients(lab.socket, f"load{time.monotonic_ns()}", HASH_TAGS), threading.Event()
    threads = [threading.Thread(target=client.run, args=(INTERVAL_SECONDS, stopping), daemon=True)
               for client in clients]
    for thread in threads:
        thread.start()
    try:
        wait_for_writes(clients)
        yield
        wait_for_writes(clients)
    finally:
        stopping.set()
    for thread in threads:
        thread.join(2 * workload.REPLY_SECONDS)
    symptoms = oracle.symptoms(anomalies(lab, clients), clients, crashes)
    count, failures = sum(len(client.history) for client in clients), len(oracle.failures(clients))
    check(f"{count} requests during {event}: {failures} failed, no write lost or repeated", not symptoms, symptoms)
    # This closes their connections, which doctor would report as coming from another PID namespace.
    clients.clear()
    lab.check_doctor(event)

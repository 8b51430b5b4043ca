# SPDX-License-Identifier: Apache-2.0
"""Checks of a replica that the network separates from its master."""
import time

from apps import CALM_SECONDS, clients_of, start_apps, stop_and_check, wait_for_writes
from host_checks import expect
from hostlab import oracle
from hostlab.lab import MASTER_HOST, HostLab
from hostlab.oracle import Symptoms

import topology


def cut_link(lab: HostLab, settings: list[str]) -> Symptoms:
    """Only the path between the master and a replica fails. Writes continue before any server has noticed."""
    apps, replica = start_apps(lab, settings), lab.shards[0][1]
    began = time.monotonic()
    lab.network.cut([replica.host], [MASTER_HOST])
    expect(apps[0].write_once().is_acknowledged, "writes wait for a replica that has stopped acknowledging")
    lab.network.heal()
    wait_for_writes(apps, CALM_SECONDS)
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began)


def low_quorum(lab: HostLab, settings: list[str]) -> Symptoms:
    """The sentinel that is cut off with a replica is a quorum, and can promote that replica when it returns."""
    for sentinel in lab.seeds:
        sentinel.ask("SENTINEL", "SET", topology.MASTER_NAME, "quorum", 1)
    apps = start_apps(lab, settings)
    began = time.monotonic()
    lab.isolate(lab.shards[0][1].host)
    expect(not apps[0].write_once().is_acknowledged, "a write skipped a replica that its own sentinel can promote")
    lab.heal()
    wait_for_writes(apps, CALM_SECONDS)
    # Writes time out during the partition, so only the data is judged.
    return oracle.symptoms(stop_and_check(lab, apps), [], crashes=len(lab.promotions()), since=began)

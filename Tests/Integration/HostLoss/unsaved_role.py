# SPDX-License-Identifier: Apache-2.0
"""Checks of a replica whose file lacks `replicaof`, so that it restarts as a master."""
import re
import time
from pathlib import Path

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from host_checks import expect
from hostlab import oracle
from hostlab.lab import HostLab
from hostlab.oracle import Symptoms
from hostlab.server import Server
from slow_replicas import INFO_MILLISECONDS

from process_lab import poll

# The sentinels reconnect within a second. Until the daemon learns of that, writes skip the node as a crashed one.
RECONNECT_SECONDS = 3 * CALM_SECONDS


def _restart_as_master(lab: HostLab, replica: Server) -> None:
    # The sentinels would otherwise notice the role within ten seconds, and correct it ten seconds later.
    lab.set_sentinel_polling(INFO_MILLISECONDS)
    lab.shut_down(replica)
    conf = Path(lab.conf_of(replica))
    conf.write_text(re.sub(r"(?m)^replicaof .*\n", "", conf.read_text()))
    lab.launch(replica)


def from_append_only_file(lab: HostLab, settings: list[str]) -> Symptoms:
    """Writes continue while Sentinel lists the node as replicating. The master then dies, and no write is lost."""
    apps, (master, restarted, other) = start_apps(lab, settings), lab.shards[0]
    began = time.monotonic()
    _restart_as_master(lab, restarted)
    wait_for_writes(apps, RECONNECT_SECONDS)
    expect(restarted.ask("ROLE")[0] == b"master", "the node became a replica before the writes")
    master.kill()
    wait_for_writes(apps, CALM_SECONDS)
    expect(lab.promotions() == [other], "the node without the writes was promoted")
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=1, since=began)


def from_snapshot(lab: HostLab, settings: list[str]) -> Symptoms:
    """The node keeps its offset, which the sentinels' messages advance, so writes wait until it is a replica."""
    # The short wait ends the writes that must fail.
    app, (master, restarted, _) = App(lab, [*settings, "failover.waitMilliseconds=2000"]), lab.shards[0]
    restarted.configure({"appendonly": "no"})
    _restart_as_master(lab, restarted)
    poll("a write that waits for the node", lambda: not app.write_once().is_acknowledged)
    expect(not app.write_once().is_acknowledged, "a write skipped a node that a failover may prefer")
    restarted.ask("REPLICAOF", master.host, master.port)
    poll("a successful write", lambda: app.write_once().is_acknowledged)
    return {}


def repointed(lab: HostLab, settings: list[str]) -> Symptoms:
    """The same node becomes a replica before any sentinel has read its role."""
    apps, (master, restarted, _) = start_apps(lab, settings), lab.shards[0]
    restarted.configure({"appendonly": "no"})
    began = time.monotonic()
    _restart_as_master(lab, restarted)
    poll("a node that follows the master", lambda: restarted.follows(master))
    expect("+convert-to-slave" not in lab.sentinel_logs(), "a sentinel had to correct the role")
    wait_for_writes(apps, CALM_SECONDS)
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began)


def after_switchover(lab: HostLab, settings: list[str]) -> Symptoms:
    """A script may restart the old master as soon as `holdfast switchover` exits."""
    start_apps(lab, settings)
    expect(lab.start_switchover().wait(60) == 0, "the switchover failed")
    expect("\nreplicaof " in Path(lab.conf_of(lab.first_master)).read_text(), "the old master's role is not saved")
    return {}

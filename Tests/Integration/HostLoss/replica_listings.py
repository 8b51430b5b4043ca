# SPDX-License-Identifier: Apache-2.0
"""Checks of a master that lists two connections with one address: a replica's old and new one, or two replicas."""
import re
import time

from apps import CALM_SECONDS, clients_of, start_apps, stop_and_check, wait_for_writes
from host_checks import expect
from hostlab import oracle
from hostlab.lab import HostLab
from hostlab.oracle import Symptoms
from hostlab.server import Server
from routine_events import frozen
from topology import MASTER_NAME

from process_lab import poll

UNPROMOTABLE = "write acknowledged by a replica that Sentinel does not know"
# Long enough for the daemon to have probed the master since the replica fell silent.
SILENT_SECONDS = 5


def _lags(master: Server) -> list[int]:
    return [int(lag) for lag in re.findall(r"state=online.*lag=(\d+)", master.ask("INFO", "replication").decode())]


def returned_replica(lab: HostLab, settings: list[str]) -> Symptoms:
    """After a power cut, the master still lists a replica's old connection. The new one alone must confirm writes."""
    apps, (master, returning, other) = start_apps(lab, settings), lab.shards[0]
    began = time.monotonic()
    master.configure({"repl-timeout": 600})
    connections = master.ask("CLIENT", "LIST", "TYPE", "replica").decode()
    port, = re.findall(rf" addr={re.escape(returning.host)}:(\d+)", connections)
    # The old connection ends only when one of the master's retransmissions reaches the restarted host.
    for direction in f"ip saddr {returning.host} tcp sport", f"ip daddr {returning.host} tcp dport":
        lab.network.drop_packets(100, f"{direction} {port}")
    returning.kill()
    poll("the time of a reboot", lambda: max(_lags(master)) >= SILENT_SECONDS)
    lab.launch(returning)
    poll("both connections", lambda: len(master.ask("ROLE")[2]) == len(lab.shards[0]))
    wait_for_writes(apps, CALM_SECONDS)
    other.kill()
    wait_for_writes(apps, CALM_SECONDS)
    expect(len(_lags(master)) == 2, "the old connection ended before the writes")
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began)


def _announce(master: Server, replica: Server, host: str) -> None:
    replica.configure({"replica-announce-ip": host})
    replica.ask("CLIENT", "KILL", "TYPE", "master")
    poll("the announced address", lambda: [each[0].decode() for each in master.ask("ROLE")[2]] == [host] * 2)


def shared_address(lab: HostLab, settings: list[str], joins_late: bool = False) -> Symptoms:
    """A replica that announces a frozen replica's address does not confirm writes in its place.

    If it joins after the freeze, the master's listing is the same as after a power cut.
    """
    master, known, other = lab.shards[0]
    _announce(master, other, known.host)
    for sentinel in lab.seeds:
        sentinel.ask("SENTINEL", "RESET", MASTER_NAME)
    poll("sentinels that know each other and one replica", lambda: all(
        [len(sentinel.ask("SENTINEL", kind, MASTER_NAME)) for kind in ("SENTINELS", "REPLICAS")] == [2, 1]
        for sentinel in lab.seeds))
    if joins_late:
        other.ask("REPLICAOF", "127.0.0.1", 1)
        poll("one connection", lambda: len(_lags(master)) == 1)
    # The short wait ends the write that must fail.
    app, = start_apps(lab, [*settings, "failover.waitMilliseconds=2000"])
    app.stop_writing()
    with frozen(known.process):
        if joins_late:
            other.ask("REPLICAOF", master.host, master.port)
            poll("two connections", lambda: len(_lags(master)) == 2)
        poll("a silent replica", lambda: _lags(master)[0] >= SILENT_SECONDS)
        if app.write_once().is_acknowledged:
            return {UNPROMOTABLE: "while the known replica is frozen"}
    poll("a successful write", lambda: app.write_once().is_acknowledged)
    return {}

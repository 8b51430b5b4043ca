# SPDX-License-Identifier: Apache-2.0
"""Restarts the unguarded nodes of a generated deployment, and checks what the daemon does and reports.

Usage: restarts.py [--quick | TEXT]. TEXT selects the cases whose name contains it.
"""
import functools
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

import generated
import resp
import topology
from cluster_topology import ask
from topology import HOST, MASTER_NAME, wait_until

# One for each shard of a cluster.
KEYS = ("{a}list", "{b}list", "{c}list")


def app(lab, *command):
    with topology.connect(lab.socket, timeout=30.0) as connection:
        return connection.call(*command)


def holdfast(lab, *words):
    """The output, without line breaks."""
    program = Path(topology.holdfastd_program()).with_name("holdfast")
    done = subprocess.run([program, *words, "--socket", lab.socket], capture_output=True, text=True, timeout=60,
                          env=topology.without_server_variable(os.environ), check=False)
    return " ".join((done.stdout + done.stderr).split())


def stop_nodes(lab, ports):
    """Replicas stop first, so that none is promoted."""
    masters = [port for port in ports if ask(port, "ROLE")[0] == b"master"]
    for group in ([port for port in ports if port not in masters], masters):
        for port in group:
            lab.ports[port].terminate()
        for port in group:
            lab.ports[port].wait(30)


def start_node(lab, port, *options):
    lab.ports[port] = lab.run(f"redis{port}", topology.server_program(), [*lab.ports[port].args, *options])


def wait_for_files(lab):
    """After a full synchronization, a replica has no complete append-only file until it has rewritten it."""
    wait_until("complete files", lambda: not any(
        re.search(rb"aof_rewrite_(in_progress|scheduled):1", ask(port, "INFO", "persistence")) for port in lab.ports))


def outdated_replicaof(lab, is_alive):
    returning, other = lab.replica_ports()
    for port in lab.sentinels:
        ask(port, "SENTINEL", "SET", MASTER_NAME, "failover-timeout", 600_000)
    ask(other, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
    stop_nodes(lab, [returning])
    source = other if is_alive else lab.free_port()
    start_node(lab, returning, "--replicaof", HOST, str(source))

    def is_recorded(sentinel):
        records = (dict(zip(flat[::2], flat[1::2], strict=True))
                   for flat in ask(sentinel, "SENTINEL", "REPLICAS", MASTER_NAME))
        return any(int(record[b"master-port"]) == source and (record[b"master-link-status"] == b"ok") == is_alive
                   for record in records)

    with topology.short_sentinel_timers(lab.sentinels):
        wait_until("the sentinels' records", lambda: all(map(is_recorded, lab.sentinels)))
    # A new daemon has no older record, by which the replica would be left out anyway.
    lab.restart_holdfastd()
    for count in range(1, 51):
        assert app(lab, "INCR", "counter") == count
    assert ask(returning, "ROLE")[2] == source, "the replica was repointed, so the writes prove nothing"
    if is_alive:
        with topology.connect(lab.socket, timeout=30.0) as connection:
            (refusal,) = connection.pipeline([("HOLDFAST.DRILL", "PLANNED")])
        assert "through another replica" in str(refusal), refusal
    lab.kill_master()
    lab.adopt_new_master()
    assert ask(lab.master_port, "GET", "counter") == b"50"


def missed_cluster_failover(lab):
    returning = lab.replica_ports()[1]
    stop_nodes(lab, [returning])
    lab.command_failover()
    wait_until("the former master's link", lambda: ask(lab.shards[0].master, "ROLE")[3:4] == [b"connected"])
    start_node(lab, returning)

    def has_rejoined():
        for key in KEYS:
            with topology.connect(lab.socket, timeout=8.0) as connection:
                try:
                    connection.call("RPUSH", key, "value")
                except (OSError, resp.ErrorReply) as error:
                    raise AssertionError("a write failed") from error
        return ask(returning, "ROLE")[2:4] == [lab.replica_ports()[0], b"connected"]

    wait_until("the replica's return", has_rejoined, 60)


def first_files(lab):
    """The named master restarts as a replica of another node."""
    first, other = lab.replica_ports()
    stop_nodes(lab, list(lab.ports))
    for port in lab.sentinels:
        ask(port, "SENTINEL", "SET", MASTER_NAME, "down-after-milliseconds", 600_000,
            "master-reboot-down-after-period", 0)
    path = Path(lab.ports[first].args[1])
    path.write_text(re.sub(r"(?m)^replicaof .*\n", "", path.read_text()))
    start_node(lab, first)
    for port in (lab.master_port, other):
        start_node(lab, port, "--replicaof", HOST, str(first))
    wait_until("replication", lambda: ask(other, "ROLE")[3] == b"connected")
    command = wait_until("the fix", lambda: re.search(r"send `(.*?)` to one sentinel", holdfast(lab, "status")))[1]
    assert command in holdfast(lab, "doctor")
    assert ask(lab.sentinels[0], *command.split()) == b"OK"
    wait_until("a write", lambda: app(lab, "SET", "key", 1), 60)


def cut_off_tails(lab):
    for path in Path(lab.folder).rglob("*.incr.aof"):
        data = path.read_bytes()
        if (position := data.find(b"unsynced")) >= 0:
            os.truncate(path, data.upper().rindex(b"*1\r\n$5\r\nMULTI", 0, position))


def has_stamp(lab, key):
    app(lab, "RPUSH", key, "synced")
    pattern = re.compile(rb"MULTI\r\n(?:(?!EXEC).)*" + re.escape(key.encode()), re.DOTALL | re.IGNORECASE)
    return any(pattern.search(path.read_bytes()) for path in Path(lab.folder).rglob("*.incr.aof"))


def cold_start(lab, daemon_signal, loses_tail):
    session = app(lab, "SESSION.CREATE", "data")[0]
    for key in KEYS:
        wait_until("a stamped write", functools.partial(has_stamp, lab, key))
    if daemon_signal == signal.SIGKILL:
        history = Path(os.environ["STATE_DIRECTORY"], "master-history")
        wait_until("saved stamps", lambda: history.read_text().count("\nstamp ") >= (1 if lab.sentinels else 3))
    for key in KEYS:
        app(lab, "RPUSH", key, "unsynced")
    assert app(lab, "SESSION.DESTROY", session) == [1, b"confirmed"]
    for key in KEYS:
        app(lab, "RPUSH", key, "last")
    stop_nodes(lab, list(lab.ports))
    if daemon_signal:
        lab.front.send_signal(daemon_signal)
        lab.front.wait(30)
        lab._serve()
    if loses_tail:
        cut_off_tails(lab)
    for port in lab.ports:
        # A promoted replica has an unrelated history, just like an empty node.
        if daemon_signal or not lab.sentinels or port != lab.master_port:
            start_node(lab, port)
    for key in KEYS:
        last = wait_until("a read", functools.partial(app, lab, "LINDEX", key, -1), 60)
        assert last == (b"synced" if loses_tail else b"last"), last
    assert app(lab, "SESSION.GET", session) is None, "a logout was undone"

    expected = "last acknowledged writes are lost" if loses_tail else "has every write"
    if daemon_signal == signal.SIGKILL:
        expected += "|the last ones may be lost"

    def is_reported():
        reports = json.loads(holdfast(lab, "status", "--json"))["failovers"]
        return sum(bool(re.search(expected, each["loss"])) for each in reports) == (1 if lab.sentinels else 3)

    wait_until(f"reports with '{expected}'", is_reported)
    assert "up to all" not in holdfast(lab, "status")


def silent_nodes(lab):
    way_out = "holdfast-force-start"
    assert way_out not in holdfast(lab, "status")
    stop_nodes(lab, list(lab.ports))
    for is_new_daemon in (False, True):
        if is_new_daemon:
            for process in lab.processes:
                process.kill()
                process.wait()
            lab._serve()
        wait_until("the way out in the status", lambda: way_out in holdfast(lab, "status"))
        assert way_out in holdfast(lab, "doctor")


def cases():
    yield "sentinel: chained replica", functools.partial(outdated_replicaof, is_alive=True)
    yield "sentinel: replica of a dead address", functools.partial(outdated_replicaof, is_alive=False)
    yield "cluster: replica that missed a failover", missed_cluster_failover
    yield "sentinel: first files", first_files
    for mode in ("sentinel", "cluster"):
        yield f"{mode}: silent nodes", silent_nodes
        for daemon, number in (("running", None), ("stopped", signal.SIGTERM), ("killed", signal.SIGKILL)):
            check = functools.partial(cold_start, daemon_signal=number)
            yield f"{mode}: power cut, daemon {daemon}", functools.partial(check, loses_tail=True)
            if number != signal.SIGKILL:
                yield f"{mode}: reboot, daemon {daemon}", functools.partial(check, loses_tail=False)


QUICK = ("sentinel: chained replica", "sentinel: silent nodes", "sentinel: power cut, daemon killed",
         "sentinel: reboot, daemon stopped")


def passes(name, check):
    began, lab = time.monotonic(), generated.deployment(is_cluster=name.startswith("cluster"))
    with tempfile.TemporaryDirectory() as state:
        os.environ["STATE_DIRECTORY"] = state
        try:
            lab.start()
            wait_for_files(lab)
            check(lab)
        except Exception:
            print(f"FAILED {name}\n{traceback.format_exc()}{lab.log_of('holdfastd') if lab.front else ''}", flush=True)
            return False
        finally:
            lab.stop()
    print(f"ok {name} ({time.monotonic() - began:.0f} s)", flush=True)
    return True


if __name__ == "__main__":
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"
    text = " ".join(sys.argv[1:])
    results = [passes(name, check) for name, check in cases() if (name in QUICK if text == "--quick" else text in name)]
    sys.exit(0 if results and all(results) else 1)

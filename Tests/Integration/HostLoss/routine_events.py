# SPDX-License-Identifier: Apache-2.0
"""The events of ordinary operation, for the tests and the benchmark. They affect the first shard or its master's host.

The durations apply to the benchmark. In a test, `Stage.hold` lasts until writes resume.
"""
import contextlib
import errno
import os
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from apps import wait_for_writes
from hostlab.lab import MASTER_HOST, SERVER_HOSTS, SMALL_DISK_BYTES
from stage import SLOW_LOAD, SLOW_SAVE, Stage

from process_lab import Process, poll

# systemd's default RestartSec, and one that outlasts the servers' own failover.
RESTART_SECONDS, DELAYED_RESTART_SECONDS = 0.1, 15
LOAD_SECONDS, SAVE_SECONDS, STALL_SECONDS, REBOOT_SECONDS, FULL_DISK_SECONDS = 8, 3, 3, 15, 20
# While an fsync is running, `appendfsync everysec` postpones its writes for up to two seconds.
UNWRITTEN_SECONDS = 1.0
# How long a host that shuts down still refuses connections.
SHUTDOWN_SECONDS = 0.3
# A sentinel tries to reconnect once a second.
RECONNECT_SECONDS = 1.3


@dataclass(frozen=True)
class Event:
    run: Callable[[Stage], None]
    title: str
    # Whether a master disappears without warning, which the manual allows to affect the requests in flight.
    is_crash: bool = False
    # Whether a master stops or is replaced without a handover.
    is_abrupt: bool = False
    needs_ballast: bool = False
    needs_small_disk: bool = False


@contextlib.contextmanager
def frozen(*processes: Process) -> Iterator[None]:
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for process in processes:
            process.send_signal(signal.SIGCONT)


def kill(stage: Stage) -> None:
    stage.master.kill()
    stage.hold()


def kill_without_stale_reads(stage: Stage) -> None:
    for replica in stage.replicas:
        replica.configure({"replica-serve-stale-data": "no"})
    kill(stage)


def lose_host(stage: Stage) -> None:
    stage.lab.isolate(MASTER_HOST)
    stage.hold()


def switch_over(stage: Stage) -> None:
    if stage.lab.start_switchover().wait(60) != 0:
        raise RuntimeError(f"holdfast switchover failed:\n{stage.lab.log_of('switchover')}")
    stage.hold()


def let_disk_fall_behind(stage: Stage) -> Callable[[], None]:
    """Returns a crash that leaves the latest writes out of the append-only file, as a slow fsync would."""
    sizes = {path: path.stat().st_size for path in stage.lab.directory_of(stage.master).glob("*/*.incr.aof")}
    wait_for_writes([stage.app], UNWRITTEN_SECONDS)

    def crash() -> None:
        stage.master.kill()
        for path, size in sizes.items():
            os.truncate(path, size)

    return crash


def crash_and_restart(stage: Stage, is_disk_busy: bool = False) -> None:
    crash = let_disk_fall_behind(stage) if is_disk_busy else stage.master.kill
    with stage.immediately():
        crash()
        time.sleep(RESTART_SECONDS)
        stage.lab.launch(stage.master)
    stage.hold()


def crash_and_restart_later(stage: Stage) -> None:
    let_disk_fall_behind(stage)()
    stage.hold(DELAYED_RESTART_SECONDS)
    stage.lab.launch(stage.master)


def stop(stage: Stage) -> None:
    stage.lab.shut_down(stage.master)
    stage.hold()


def stop_with_slow_save(stage: Stage) -> None:
    stage.master.configure(SLOW_SAVE)
    stage.master.process.terminate()
    try:
        stage.hold(SAVE_SECONDS)
    finally:
        # A node that is saving accepts no command that could shorten the save.
        stage.master.kill()


def restart(stage: Stage) -> None:
    with stage.slow_loads():
        with stage.immediately():
            stage.lab.shut_down(stage.master)
            stage.lab.launch(stage.master)
        stage.hold(LOAD_SECONDS)


def reboot(stage: Stage, host: str = MASTER_HOST) -> None:
    servers = [server for server in (*stage.lab.nodes, *stage.lab.sentinels) if server.host == host]
    stage.lab.shut_down(*servers)
    time.sleep(SHUTDOWN_SECONDS)
    stage.lab.isolate(host)
    try:
        stage.hold(REBOOT_SECONDS)
    finally:
        stage.lab.heal()
        for server in servers:
            stage.lab.launch(server)


def reboot_each_host(stage: Stage) -> None:
    for host in SERVER_HOSTS:
        stage.recover()
        stage.lab.wait_until_ready()
        if stage.lab.setup.is_cluster:
            # The command fails until the daemon has seen that the last host's nodes are in sync.
            poll("spread masters", lambda: stage.lab.start_switchover("--spread").wait(60) == 0, 0.5)
            stage.recover()
            stage.lab.wait_until_ready()
        reboot(stage, host)


def fail_over_and_stop(stage: Stage) -> None:
    """What the preStop hooks of Helm charts do. A replica that needs a full resync afterward loads slowly."""
    with stage.slow_loads():
        stage.lab.fail_over()
        stage.lab.shut_down(stage.master)
        stage.hold(LOAD_SECONDS)


def restart_replica(stage: Stage) -> None:
    with stage.slow_loads(), stage.before_sentinels_poll():
        with stage.immediately():
            stage.lab.shut_down(stage.replicas[0])
            stage.lab.launch(stage.replicas[0])
            time.sleep(RECONNECT_SECONDS)
        stage.hold(LOAD_SECONDS - RECONNECT_SECONDS)


def add_replica(stage: Stage) -> None:
    with stage.slow_loads(), stage.before_sentinels_poll():
        # With Redis' default, the master lists the replica as online while it is still loading.
        node = stage.lab.add_replica({**SLOW_LOAD, "repl-diskless-load": "disabled"})
        node.wait_for_info("loading:1")
        stage.hold(LOAD_SECONDS)


def stall_replica(stage: Stage) -> None:
    with frozen(stage.replicas[0].process):
        stage.hold(STALL_SECONDS)


def stall_both_replicas(stage: Stage) -> None:
    # No write can be acknowledged meanwhile, so a test cannot wait for one.
    with frozen(*(replica.process for replica in stage.replicas)):
        time.sleep(STALL_SECONDS)
    stage.hold()


def fill_disk(stage: Stage) -> None:
    master = stage.master
    filler = stage.lab.directory_of(master) / "filler"
    try:
        filler.write_bytes(bytes(SMALL_DISK_BYTES))
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
    try:
        # Once it has been replaced, the node aborts on the first replicated write.
        poll("a failed write", lambda: not master.is_running or b"aof_last_write_status:err" in master.ask("INFO"))
        stage.hold(FULL_DISK_SECONDS)
    finally:
        filler.unlink()
    # Until this node returns, some of a cluster's nodes can still name it as the master.
    if stage.lab.setup.is_cluster and not master.is_running:
        stage.lab.launch(master)


EVENTS = {
    "kill": Event(kill, "Master killed", is_crash=True),
    "lost host": Event(lose_host, "Master's host lost", is_crash=True),
    "switchover": Event(switch_over, "Switchover"),
    "crash and restart": Event(crash_and_restart, f"Crash, restart after {RESTART_SECONDS} s", is_crash=True),
    "crash and restart, busy disk": Event(lambda stage: crash_and_restart(stage, is_disk_busy=True),
                                          f"Crash with a busy disk, restart after {RESTART_SECONDS} s", is_crash=True),
    "crash and delayed restart": Event(
        crash_and_restart_later, f"Crash with a busy disk, restart after {DELAYED_RESTART_SECONDS} s", is_crash=True),
    "clean stop": Event(stop, "Clean stop", is_abrupt=True),
    "stop with a slow save": Event(
        stop_with_slow_save, f"Clean stop, saving for {SAVE_SECONDS} s", is_abrupt=True, needs_ballast=True),
    "clean restart": Event(restart, f"Clean restart, loading for {LOAD_SECONDS} s", is_abrupt=True, needs_ballast=True),
    "failover and stop": Event(fail_over_and_stop, "Manual failover, then a stop", is_abrupt=True, needs_ballast=True),
    "replica restarts": Event(restart_replica, f"Replica restarts, loading for {LOAD_SECONDS} s", needs_ballast=True),
    "replica joins": Event(add_replica, f"Replica joins, loading for {LOAD_SECONDS} s", needs_ballast=True),
    "replica stalls": Event(stall_replica, f"Replica frozen for {STALL_SECONDS} s"),
    "both replicas stall": Event(stall_both_replicas, f"Both replicas frozen for {STALL_SECONDS} s"),
    "full disk": Event(
        fill_disk, f"Master's disk full for {FULL_DISK_SECONDS} s", is_abrupt=True, needs_small_disk=True),
    "reboot": Event(reboot, f"Reboot of the master's host, {REBOOT_SECONDS} s", is_abrupt=True),
    "rolling reboot": Event(reboot_each_host, "Reboot of each host in turn", is_abrupt=True),
}

# SPDX-License-Identifier: Apache-2.0
"""Events on hosts that run `holdfast guard` as its systemd drop-in does. routine_events.py has their controls."""
from guards import Guards
from hostlab.lab import SERVER_HOSTS
from routine_events import Event, let_disk_fall_behind, stop_with_slow_save
from stage import Stage

# Short enough that the guard soon stops waiting for an election.
ELECTION_TIMEOUT_MILLISECONDS = 2000


def crash_and_restart(stage: Stage) -> None:
    guards = Guards(stage.lab)
    crash = let_disk_fall_behind(stage)
    with stage.immediately():
        crash()
        waiting = guards.expect_wait(stage.master, "may have newer data")
    stage.hold()
    guards.finish(waiting)
    stage.lab.launch(stage.master)


def restart(stage: Stage) -> None:
    guards = Guards(stage.lab)
    with stage.slow_loads():
        guards.stop(stage.master)
        guards.start(stage.master)
        stage.hold()


def stop_and_save(stage: Stage) -> None:
    guards = Guards(stage.lab)
    guards.finish(guards.begin("stop", stage.master))
    stop_with_slow_save(stage)


def reboot_each_host(stage: Stage) -> None:
    lab, guards = stage.lab, Guards(stage.lab)
    for host in SERVER_HOSTS:
        stage.recover()
        lab.wait_until_ready()
        servers = [server for server in (*lab.sentinels, *lab.nodes) if server.host == host]
        guards.stop(*servers)
        lab.isolate(host)
        try:
            stage.hold()
        finally:
            lab.heal()
            guards.start(*servers)


def lose_majority_of_masters(stage: Stage) -> None:
    """No election is possible, so a guard that only waited would wait forever."""
    lab, guards = stage.lab, Guards(stage.lab)
    other = lab.shards[1][0]
    lab.set_timeouts(ELECTION_TIMEOUT_MILLISECONDS)
    crash = let_disk_fall_behind(stage)
    with stage.immediately():
        crash()
        other.kill()
    guards.start(stage.master, other)


GUARDED_EVENTS = {
    "crash and restart, busy disk": Event(crash_and_restart, "Crash with a busy disk", is_crash=True),
    "clean restart": Event(restart, "Clean restart", needs_ballast=True),
    "stop with a slow save": Event(stop_and_save, "Clean stop with a slow save", needs_ballast=True),
    "rolling reboot": Event(reboot_each_host, "Reboot of each host in turn"),
}
LOST_MAJORITY = Event(lose_majority_of_masters, "Crash of two masters", is_crash=True)

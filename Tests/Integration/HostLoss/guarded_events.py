# SPDX-License-Identifier: Apache-2.0
"""Events on hosts that run `holdfast guard` as its systemd drop-in does. routine_events.py has their controls."""
import itertools
import shutil
from pathlib import Path

from hostlab.lab import SERVER_HOSTS, HostLab
from hostlab.oracle import LOST, Symptoms
from hostlab.server import Server
from routine_events import Event, let_disk_fall_behind, stop_with_slow_save
from stage import Stage

import topology
from process_lab import Process, poll

GUARD_SECONDS = 60
# Short enough that the guard soon stops waiting for an election.
ELECTION_TIMEOUT_MILLISECONDS = 2000


class Guards:
    def __init__(self, lab: HostLab) -> None:
        self.lab, self._numbers, self._names = lab, itertools.count(1), {}
        self._config = f"{lab.folder}/guard.yaml"
        self.finish(self._run(SERVER_HOSTS[0], "init", *(seed.address for seed in lab.seeds), *lab.login_options(),
                              "--output", self._config))

    def _run(self, host: str, *arguments: str) -> Process:
        tool, name = str(Path(topology.holdfastd_program()).with_name("holdfast")), f"guard{next(self._numbers)}"
        with self.lab.network.inside(host):
            process = self.lab.run(name, tool, [tool, *arguments])
        self._names[process] = name
        return process

    def begin(self, action: str, node: Server) -> Process:
        return self._run(node.host, "guard", action, self.lab.conf_of(node), "--config", self._config)

    def finish(self, *processes: Process) -> None:
        for process in processes:
            if process.wait(GUARD_SECONDS):
                raise RuntimeError(f"the guard failed:\n{self.lab.log_of(self._names[process])}")

    def expect_wait(self, node: Server, reason: str) -> Process:
        process = self.begin("start", node)
        poll(f"the guard's reason '{reason}'", lambda: reason in self.lab.log_of(self._names[process]), 0.05)
        if process.poll() is not None:
            raise RuntimeError(f"the guard let {node.name} start:\n{self.lab.log_of(self._names[process])}")
        return process

    def start(self, *servers: Server) -> None:
        for server in servers:
            if server in self.lab.nodes:
                self.finish(self.begin("start", server))
            self.lab.launch(server)

    def stop(self, *servers: Server) -> None:
        self.finish(*[self.begin("stop", server) for server in servers if server in self.lab.nodes])
        self.lab.shut_down(*servers)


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


def cold_start(lab: HostLab, _settings: list[str]) -> Symptoms:
    """The master waits for silent replicas, unless the operator overrides that once."""
    guards, master, key = Guards(lab), lab.first_master, f"{lab.key_prefix}kept"
    lab.wait_for_replicas(lab.shards[0], key)
    lab.shut_down(*lab.nodes, *lab.sentinels)
    guards.start(*lab.sentinels)
    waiting = guards.expect_wait(master, "does not answer")
    (lab.directory_of(master) / "holdfast-force-start").touch()
    guards.finish(waiting)
    waiting = guards.expect_wait(master, "does not answer")
    guards.start(*(replica for shard in lab.shards for replica in shard[1:]))
    guards.finish(waiting)
    guards.start(*(shard[0] for shard in lab.shards))
    return {} if key in lab.stored_keys() else {LOST: f"{key} is missing"}


def cold_start_with_empty_master(lab: HostLab, _settings: list[str]) -> Symptoms:
    guards, master, key = Guards(lab), lab.first_master, f"{lab.key_prefix}kept"
    lab.wait_for_replicas(lab.shards[0], key)
    lab.set_timeouts(ELECTION_TIMEOUT_MILLISECONDS)
    lab.shut_down(*lab.shards[0])
    shutil.rmtree(lab.directory_of(master) / "appendonlydir")
    guards.start(*lab.shards[0][1:])
    guards.start(master)
    return {} if key in lab.stored_keys() else {LOST: f"{key} is missing"}


GUARDED_EVENTS = {
    "crash and restart, busy disk": Event(crash_and_restart, "Crash with a busy disk", is_crash=True),
    "clean restart": Event(restart, "Clean restart", needs_ballast=True),
    "stop with a slow save": Event(stop_and_save, "Clean stop with a slow save", needs_ballast=True),
    "rolling reboot": Event(reboot_each_host, "Reboot of each host in turn"),
}
LOST_MAJORITY = Event(lose_majority_of_masters, "Crash of two masters", is_crash=True)

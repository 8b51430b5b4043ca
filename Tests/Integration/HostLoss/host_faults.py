# SPDX-License-Identifier: Apache-2.0
"""Faults that affect one guarded server host. Each function returns when the host is healthy again."""
import contextlib
import os
import time
from collections.abc import Callable

from guards import GUARD_SECONDS, Guards
from hostlab.lab import HostLab
from hostlab.server import Server
from routine_events import UNWRITTEN_SECONDS

from process_lab import poll

Fault = Callable[[Guards, str, float], None]


def masters_on(lab: HostLab, host: str) -> list[Server]:
    return [node for node in lab.nodes if node.host == host and node.ask("ROLE")[0] == b"master"]


def _start(guards: Guards, servers: list[Server]) -> None:
    guards.start_in_background(*servers)
    guards.until_all_run()


def outage(guards: Guards, host: str, seconds: float) -> None:
    """The host keeps running while it is off the network."""
    guards.lab.isolate(host)
    time.sleep(seconds)
    guards.lab.heal()


def brief_outage(guards: Guards, host: str, _seconds: float) -> None:
    """Ends as soon as one of the host's masters has been replaced."""
    before = len(guards.lab.promotions())
    guards.lab.isolate(host)
    poll("a promotion", lambda: len(guards.lab.promotions()) > before)
    time.sleep(0.5)
    guards.lab.heal()


def crash(guards: Guards, host: str, _seconds: float) -> None:
    """One process is killed and restarted immediately. It is a master, if the host has one."""
    node = (masters_on(guards.lab, host) or guards.lab.servers_on(host))[-1]
    node.kill()
    _start(guards, [node])


def power_cut(guards: Guards, host: str, seconds: float) -> None:
    """The disks lose their last second."""
    lab, servers = guards.lab, guards.lab.servers_on(host)
    sizes = {path: path.stat().st_size for server in servers for path in lab.directory_of(server).glob("*/*.incr.aof")}
    time.sleep(UNWRITTEN_SECONDS)
    lab.isolate(host)
    for server in servers:
        server.kill()
    for path, size in sizes.items():
        with contextlib.suppress(FileNotFoundError):
            os.truncate(path, size)
    time.sleep(seconds)
    lab.heal()
    _start(guards, servers)


def slowness(guards: Guards, host: str, seconds: float) -> None:
    with contextlib.ExitStack() as throttles:
        for server in guards.lab.servers_on(host):
            throttles.enter_context(server.throttled())
        time.sleep(seconds)


def restart(guards: Guards, host: str, _seconds: float) -> None:
    """As under systemd, the servers stop even if a handover fails, and get SIGTERM until they exit."""
    servers = guards.lab.servers_on(host)
    for process in [guards.begin("stop", server) for server in servers if server in guards.lab.nodes]:
        process.wait(GUARD_SECONDS)

    def have_exited() -> bool:
        for server in servers:
            server.process.terminate()
        return not any(server.is_running for server in servers)

    poll("the servers' exit", have_exited, 0.5)
    _start(guards, servers)


def switchover(guards: Guards, host: str, _seconds: float) -> None:
    """Moves one of the host's masters, or else another one. A refusal is a valid outcome."""
    lab = guards.lab
    master = (masters_on(lab, host) or lab.settled_masters())[0]
    lab.start_switchover(*(("--master", master.address) if lab.setup.is_cluster else ())).wait(90)

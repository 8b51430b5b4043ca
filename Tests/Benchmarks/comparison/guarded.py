# SPDX-License-Identifier: Apache-2.0
"""The benchmarks' events, and the labs of `guarded-events`, in which every node starts and stops through the guard."""
from collections.abc import Iterable
from dataclasses import replace

from guards import GUARD_SECONDS, Guards
from hostlab.cluster_lab import ClusterLab
from hostlab.lab import SERVER_HOSTS, HostLab, Setup
from hostlab.sentinel_lab import SentinelLab
from hostlab.server import Server
from routine_events import EVENTS, Event, frozen, reboot, stop_with_slow_save
from stage import Stage

from process_lab import poll

FREEZE_SECONDS = 15
SPREAD_SECONDS = 300


class GuardedLab(HostLab):
    guards: Guards | None = None

    def start_replicated(self) -> None:
        super().start_replicated()
        self.guards = Guards(self)

    def recommended_settings(self, options: Iterable[str] = ()) -> list[str]:
        """Adds the one setting that only `holdfast generate` writes."""
        extra = ["failover.spreadMasters=true"] if self.setup.is_cluster else []
        return [*super().recommended_settings(options), *extra]

    def launch(self, server: Server, program: str | None = None) -> None:
        if self.guards and server in self.nodes:
            self.guards.finish(self.guards.begin("start", server))
        super().launch(server, program)

    def hand_over(self, *servers: Server) -> None:
        """Like the drop-in, this ignores the guard's exit status."""
        for process in [self.guards.begin("stop", server) for server in servers if server in self.nodes]:
            process.wait(GUARD_SECONDS)

    def shut_down(self, *servers: Server) -> None:
        self.hand_over(*servers)
        super().shut_down(*servers)


class GuardedSentinelLab(GuardedLab, SentinelLab):
    pass


class GuardedClusterLab(GuardedLab, ClusterLab):
    pass


def create_guarded(setup: Setup) -> HostLab:
    return (GuardedClusterLab if setup.is_cluster else GuardedSentinelLab)(replace(setup, uses_acls=True))


def stop_and_save(stage: Stage) -> None:
    stage.lab.hand_over(stage.master)
    stop_with_slow_save(stage)


def reboot_each_host(stage: Stage) -> None:
    """The daemon spreads a cluster's masters between the reboots."""
    lab = stage.lab
    for host in SERVER_HOSTS:
        poll("spread masters", lambda: len({master.host for master in lab.settled_masters()}) == len(lab.shards),
             0.5, SPREAD_SECONDS)
        stage.recover()
        lab.wait_until_ready()
        reboot(stage, host)


def freeze(stage: Stage) -> None:
    with frozen(stage.master.process):
        stage.hold(FREEZE_SECONDS)


EVENTS_WITHOUT_GUARD = EVENTS | {"freeze": Event(freeze, f"Master frozen for {FREEZE_SECONDS} s", is_crash=True)}
EVENTS_WITH_GUARD = EVENTS_WITHOUT_GUARD | {
    "stop with a slow save": replace(EVENTS["stop with a slow save"], run=stop_and_save),
    "rolling reboot": replace(EVENTS["rolling reboot"], run=reboot_each_host),
}

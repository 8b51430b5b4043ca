# SPDX-License-Identifier: Apache-2.0
"""Runs `holdfast guard` around a lab's nodes, as its systemd drop-in does."""
import itertools
from collections.abc import Callable
from pathlib import Path

from hostlab.lab import SERVER_HOSTS, HostLab
from hostlab.server import Server

import topology
from process_lab import Process, poll

GUARD_SECONDS = 60


class Guards:
    def __init__(self, lab: HostLab) -> None:
        self.lab, self._numbers, self._names = lab, itertools.count(1), {}
        self._waiting: dict[Server, Process] = {}
        # The guard or the server of each node that restarts after a failure.
        self._restarting: dict[Server, Process] = {}
        self._logs: dict[Server, list[str]] = {}
        self.config = f"{lab.folder}/guard.yaml"
        self.finish(self._run(SERVER_HOSTS[0], "init", *(seed.address for seed in lab.seeds), *lab.login_options(),
                              "--safe-restarts", "--output", self.config))

    def _run(self, host: str, *arguments: str) -> Process:
        tool, name = str(Path(topology.holdfastd_program()).with_name("holdfast")), f"guard{next(self._numbers)}"
        with self.lab.network.inside(host):
            process = self.lab.run(name, tool, [tool, *arguments])
        self._names[process] = name
        return process

    def begin(self, action: str, node: Server, *options: str) -> Process:
        process = self._run(node.host, "guard", action, self.lab.conf_of(node), "--config", self.config, *options)
        self._logs.setdefault(node, []).append(self._names[process])
        return process

    def log_of(self, node: Server) -> str:
        """What all of the node's guards have logged."""
        return "".join(self.lab.log_of(name, 100) for name in self._logs[node])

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

    def stop_without_handover(self, *servers: Server) -> None:
        for process in [self.begin("stop", each, "--timeout", "1s") for each in servers if each in self.lab.nodes]:
            process.wait(GUARD_SECONDS)
        self.lab.shut_down(*servers)

    def start_in_background(self, *servers: Server) -> None:
        """`until` launches each node once its guard allows that."""
        for server in servers:
            if server in self.lab.nodes:
                self._waiting[server] = self.begin("start", server)
            else:
                self.lab.launch(server)

    def start_repeatedly(self, node: Server) -> None:
        """`until` starts the guard again whenever it or the server fails, as Restart=always does."""
        self._restarting[node] = self.begin("start", node)

    def stop_restarting(self, node: Server) -> None:
        process = self._restarting.pop(node)
        process.kill()
        process.wait(GUARD_SECONDS)

    def _restart(self, node: Server) -> None:
        process = self._restarting[node]
        if process.poll() == 0 and process is not node.process:
            with self.lab.network.inside(node.host):
                self._restarting[node] = node.process = self.lab.run(
                    node.name, topology.server_program(), ["redis-server", self.lab.conf_of(node)])
        elif process.poll() is not None:
            self.start_repeatedly(node)

    def until(self, what: str, condition: Callable[[], object]) -> None:
        def advance() -> object:
            for node in [node for node, process in self._waiting.items() if process.poll() is not None]:
                self.finish(self._waiting.pop(node))
                self.lab.launch(node)
            for node in list(self._restarting):
                self._restart(node)
            return condition()

        poll(what, advance, 0.1, 2 * GUARD_SECONDS)

    def until_all_run(self) -> None:
        self.until("the start of every node", lambda: not self._waiting)

# SPDX-License-Identifier: Apache-2.0
"""The host loss labs as an operator has them: services that can be restarted, and a file from `holdfast init`."""
import os
import socket
from pathlib import Path
from unittest import mock

from hostlab import oracle
from hostlab.cluster_lab import ClusterLab
from hostlab.lab import SPARE_HOST, HostLab, Setup
from hostlab.sentinel_lab import SENTINEL_PORT, SentinelLab

import apps
import deployment
import topology
from operator_steps import OperatorSteps, expect
from pages import NODES
from process_lab import Proxy, poll
from terminal import StandInTerminal


class OperatedLab(OperatorSteps, HostLab):
    def __init__(self, setup):
        super().__init__(setup)
        self.is_cluster = setup.is_cluster
        self.terminal = StandInTerminal(self)
        self.config = f"{self.folder}/holdfastd.yaml"
        self.password_file = self.write("password", deployment.PASSWORD)
        # The executable that a server runs after its next start, if that has changed.
        self.programs = {}

    @property
    def app_host(self):
        """The first app host. Its daemon runs as under systemd, and the operator's `holdfast` talks to it."""
        return self.app_hosts[0]

    def state_of(self, name):
        """Gives the daemons that the block starts this state directory."""
        directory = Path(self.folder, f"{name}.state")
        directory.mkdir(0o700, exist_ok=True)
        return mock.patch.dict(os.environ, STATE_DIRECTORY=str(directory))

    def daemon_command(self, name, settings=()):
        return [topology.holdfastd_program(), "--config", self.config, "--listen", self.socket_of(name),
                *(word for setting in settings for word in ("--set", setting))]

    def start_holdfastd(self, name="holdfastd", settings=()):
        with self.state_of(name):
            if self.front:
                return self.start_proxy(name, self.daemon_command(name, settings))
            self.command = [topology.holdfastd_program(), "--config", self.config]
            self.listener = socket.socket(socket.AF_UNIX)
            self.listener.bind(self.socket)
            self.listener.listen()
            self._serve()
        poll("a write through holdfastd", lambda: topology.ask(self.socket, "SETEX", "ready", 60, 1), 0.05)
        return Proxy(self.socket, self.front)

    def start_app(self):
        """Sets up the first app host with `holdfast init`."""
        # This fails if init would leave a feature off.
        self.recommended_settings()
        self.terminal.run(" ".join(["holdfast init", *(seed.address for seed in self.seeds), *self.login_options(),
                                    "--safe-restarts", "--host-loss", "--output", self.config,
                                    "--listen", self.socket]), self.seeds[0].host)
        return apps.App(self, ())

    def install(self, server):
        """Debian starts a new host's services with its own settings, so the runbook has to stop them."""
        super().install(server)
        if server.host != SPARE_HOST:
            return
        is_sentinel = server.port == SENTINEL_PORT
        stock = self.write(f"{server.name}.stock.conf", f"bind 127.0.0.1\nport {server.port}\n"
                           f"unixsocket {server.socket}\ndir {self.directory_of(server)}\n")
        with self.network.inside(server.host):
            server.process = self.run(server.name, topology.server_program(),
                                      ["redis-server", stock, *(["--sentinel"] if is_sentinel else [])])
        poll(f"a reply from {server.name}", lambda: topology.ask(server.socket, "PING"), 0.02)
        self.terminal.run(NODES.stop_new_host, server.host, {"redis-*": server})

    def systemctl(self, action, service):
        """`service` is a server, or the first app host's App."""
        if isinstance(service, apps.App):
            expect("the action for holdfastd", action, "restart")
            with self.network.inside(service.host), self.state_of(service.name):
                self.restart_holdfastd()
            return
        if action in ("stop", "restart"):
            self.shut_down(service)
        if action in ("start", "restart") and not service.is_running:
            self.launch(service, self.programs.get(service))
            poll(f"the end of {service.name}'s load", lambda: service.ask("PING"), 0.02)

    def read(self, _host, path):
        return Path(path).read_text()

    def unit_of(self, _node):
        return "redis-server"

    def spread_masters(self):
        """Returns each of a cluster's shards to its first master."""
        for index, (first, *_) in enumerate(self.shards):
            if self.is_cluster and self.master(index) is not first:
                self.promote(first)

    def expect_undisturbed(self, app, crashes=0):
        """Stops the app's clients, which must have seen nothing but what the manual allows for these crashes."""
        apps.wait_for_writes([app])
        expect("symptoms", oracle.symptoms(apps.stop_and_check(self, [app]), app.clients, crashes), {})


class OperatedSentinelLab(OperatedLab, SentinelLab):
    pass


class OperatedClusterLab(OperatedLab, ClusterLab):
    def register(self, node, shard):
        """Records a node that the operator has added."""
        shard.append(node)
        self._addresses_by_id[node.ask("CLUSTER", "MYID")] = node.host, node.port


def create(is_cluster):
    setup = Setup(is_cluster, topology.SERVER_TIMEOUT_MILLISECONDS, uses_acls=True)
    return OperatedClusterLab(setup) if is_cluster else OperatedSentinelLab(setup)

# SPDX-License-Identifier: Apache-2.0
"""The processes that the probes talk to. Each deployment starts at its first use, on loopback or a Unix socket."""
import functools
import http.client
import json
import os
import socket
import subprocess
import time
from pathlib import Path

import resp
import topology
from topology import MASTER_NAME

from .client import Client

PROJECT = Path(topology.PROJECT)
HOST = topology.HOST
# Long enough for a sentinel to leave TILT mode (30 s).
TIMEOUT_SECONDS = 90

# Keeps a slow machine from turning a reply into a timeout error.
LONG_TIMEOUTS = [
    "redis.commandTimeoutMilliseconds=60000", "redis.connectTimeoutMilliseconds=10000",
    "sentinel.connectTimeoutMilliseconds=10000", "sentinel.queryTimeoutMilliseconds=10000",
    "failover.waitMilliseconds=60000",
]


def poll(probe, is_settled):
    """Repeats a probe until its result has settled or time is up, and returns the last result in either case."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_settled(result := probe()) and time.monotonic() < deadline:
        time.sleep(0.1)
    return result


def wait_until(what, condition):
    return topology.wait_until(what, condition, TIMEOUT_SECONDS)


def started_once(start):
    """Like functools.cached_property, but also remembers a failure, so that later subjects do not wait again."""
    @functools.cache
    def outcome(lab):
        try:
            return start(lab)
        except Exception as error:
            return error

    def get(lab):
        if isinstance(result := outcome(lab), Exception):
            raise result
        return result
    return property(get, doc=start.__doc__)


class Daemon:
    """A running holdfastd with its own settings file, state directory and metrics socket."""

    def __init__(self, lab, name, arguments):
        self.lab = lab
        self.socket = str(lab.directory / f"{name}.sock")
        self.web_socket = str(lab.directory / f"{name}.http")
        self.log = lab.directory / f"{name}.log"
        self.settings = lab.write(f"{name}.yaml", "")
        state = lab.directory / f"{name}.state"
        state.mkdir(exist_ok=True)
        argv = [lab.holdfastd, "--config", self.settings, "--listen", self.socket,
                "--set", f"metrics.listen={self.web_socket}", *arguments]
        self.process = lab.processes.run(name, lab.holdfastd, argv, env={**lab.environment, "STATE_DIRECTORY": state})

        def has_started():
            if self.process.poll() is not None:
                raise RuntimeError(f"holdfastd exited: {lab.processes.log_of(name)}")
            return self.call("HOLDFAST.STATUS").kind == "map"
        wait_until(f"the daemon '{name}'", has_started)
        wait_until(f"the HTTP socket of '{name}'", lambda: self.get("/status.json"))

    def connect(self, protocol=3):
        return Client(self.socket, protocol, TIMEOUT_SECONDS)

    def call(self, *arguments):
        with self.connect() as client:
            return client.call(*arguments)

    def wait_until_ready(self):
        wait_until("a verified master", lambda: self.call("HOLDFAST.PING").content == "READY")

    def holdfast(self, *arguments, stdin=""):
        return self.lab.run("holdfast", *arguments, stdin=stdin, environment={"HOLDFAST_SOCKET": self.socket})

    def get(self, path):
        """Returns the status, media type and body of an HTTP page."""
        connection = http.client.HTTPConnection("localhost")
        with socket.socket(socket.AF_UNIX) as connection.sock:
            connection.sock.settimeout(TIMEOUT_SECONDS)
            connection.sock.connect(self.web_socket)
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.getheader("Content-Type", "").split(";")[0], response.read().decode()


class Lab:
    def __init__(self):
        self.processes = topology.Topology()
        self.directory = Path(self.processes.folder)
        self.holdfastd = os.path.abspath(os.environ.get("HOLDFAST_DAEMON") or PROJECT / ".build/debug/holdfastd")
        # No variable of the caller may act as a setting, and no probe may reach an installed daemon.
        self.environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
        self.absent_path = str(self.directory / "absent")
        # Bound but not listening: connections are refused, and no other process can take the port.
        self.reserved_port = socket.socket()
        self.reserved_port.bind((HOST, 0))
        self.refusing_address = f"{HOST}:{self.reserved_port.getsockname()[1]}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        # Nothing needs a graceful shutdown, and Redis would wait for its replica.
        for process in reversed(self.processes.processes):
            process.kill()
        self.processes.stop()
        self.reserved_port.close()

    def write(self, name, text):
        path = self.directory / name
        path.write_text(text)
        path.chmod(0o600)
        return str(path)

    def run(self, program, *arguments, stdin="", environment=None):
        """Runs holdfastd or holdfast to completion."""
        path = self.holdfastd
        variables = {**self.environment, **(environment or {})}
        if program == "holdfast":
            path = str(Path(path).with_name(program))
            variables.setdefault("HOLDFAST_SOCKET", self.absent_path)
        return subprocess.run([path, *arguments], input=stdin, capture_output=True, text=True, env=variables,
                              timeout=2 * TIMEOUT_SECONDS, check=False)

    def start_daemon(self, name, arguments, settings):
        return Daemon(self, name, [*arguments, *(word for setting in settings for word in ("--set", setting))])

    def start_redis(self, name, *arguments):
        return self.processes._redis(name, arguments)[1]

    def start_standalone(self, name):
        """Starts a daemon in front of one empty Redis. Without a replica, every logout is confirmed immediately."""
        address = f"{HOST}:{self.start_redis(f'{name}-redis')}"
        daemon = self.start_daemon(name, ["--redis", address], [*LONG_TIMEOUTS, "log.format=json"])
        daemon.wait_until_ready()
        return daemon

    @started_once
    def standalone(self):
        return self.start_standalone("standalone")

    @started_once
    def masterless(self):
        """A daemon that never finds a master."""
        return self.start_daemon("masterless", ["--redis", self.refusing_address], ["failover.waitMilliseconds=100"])

    @started_once
    def replicated(self):
        """A daemon after one planned failover, with one sentinel. `drill` is the drill's JSON output."""
        master = self.start_redis("master")
        # With a second replica, there is no need to wait for the sentinel to demote the old master.
        replicas = [self.start_redis(f"replica{number}", "--replicaof", HOST, str(master)) for number in (1, 2)]
        wait_until("the replicas' first sync", lambda: all(map(self._is_linked, replicas)))
        sentinel = self._start_sentinel(master)
        daemon = self.start_daemon("replicated", ["--sentinels", f"{HOST}:{sentinel}", "--master", MASTER_NAME],
                                   [*LONG_TIMEOUTS, "sentinel.pollMilliseconds=200"])
        daemon.wait_until_ready()
        self._wait_until_healthy(daemon)

        # The sentinel refuses or aborts the failover while its information about the replica is out of date.
        def has_switched(result):
            return result.stdout and json.loads(result.stdout)["failover"]["outcome"] == "switched"
        drill = poll(lambda: daemon.holdfast("drill", "--planned", "--yes", "--json"), has_switched)
        if not has_switched(drill):
            raise RuntimeError(f"the planned failover did not complete: {drill.stdout}{drill.stderr}")
        daemon.drill = drill.stdout
        self._wait_until_healthy(daemon)
        return daemon

    @staticmethod
    def _is_linked(port):
        return b"master_link_status:up" in topology.ask((HOST, port), "INFO", "replication")

    @staticmethod
    def _wait_until_healthy(daemon):
        def is_healthy():
            status = json.loads(daemon.get("/status.json")[2])
            return status["state"] == "serving" and any(row["linked"] for row in status["replicas"] or [])
        wait_until("a serving daemon with a linked replica", is_healthy)

    def _start_sentinel(self, master):
        self.processes.master_port = master
        port = self.processes._sentinel("sentinel", 1, f"sentinel down-after-milliseconds {MASTER_NAME} 120000")
        # Refresh replica information quickly, and do not enter TILT mode when the machine stalls.
        # Redis 6.2 lacks this command, which only makes the run slower.
        with resp.Connection((HOST, port), TIMEOUT_SECONDS) as sentinel:
            sentinel.pipeline([("SENTINEL", "DEBUG", "INFO-PERIOD", 1000, "TILT-TRIGGER", 600000)])
        return port

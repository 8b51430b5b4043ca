# SPDX-License-Identifier: Apache-2.0
"""The checks that both deployments must pass."""
import ast
import contextlib
import json
import os
import signal

import podman
from process_lab import poll
from servers import dump_sessions, restore_sessions

APP = ["python3", "/app/app.py"]


def passed(what):
    print(f"ok    {what}")


class Deployment:
    """An app and its sidecar, by container name."""

    def __init__(self, name, servers, app, sidecar):
        self.name, self.servers, self.app, self.sidecar = name, servers, app, sidecar

    @contextlib.contextmanager
    def cleaning_up(self):
        try:
            yield
        except BaseException:
            for container in (self.app, self.sidecar):
                print(f"-- The end of {container}'s log:", *podman.log_of(container).splitlines()[-15:], sep="\n")
            raise
        finally:
            podman.remove_containers()

    def send(self, *command):
        """Sends a command from a new process in the app's container."""
        return ast.literal_eval(podman.call("exec", self.app, *APP, *command))

    def holdfast(self, command):
        return json.loads(podman.attempt("exec", self.sidecar, "holdfast", command, "--json").stdout)

    def wait_for_progress(self):
        before = podman.log_of(self.app).count("progress")
        poll("more requests from the app", lambda: podman.log_of(self.app).count("progress") > before, 0.5)

    def assert_no_request_failed(self, since=0):
        failures = set(podman.log_of(self.app)[since:].splitlines()) - {"progress", "stopped"}
        assert not failures, failures

    def check_access(self):
        assert self.send("PING") == b"PONG"
        groups = podman.call("exec", self.app, "id", "-G").split()
        assert groups == ["1000", "2001"], groups
        outsider = podman.attempt("exec", "--user", "0", self.app, "setpriv", "--reuid=1000", "--regid=1000",
                                  "--clear-groups", *APP, "PING")
        assert "PermissionError" in outsider.stderr, outsider
        removal = podman.attempt("exec", self.app, "rm", "/run/holdfast/holdfast.sock")
        assert removal.returncode == 1, "the app can remove the socket"
        passed("the app connects only through group 2001, and cannot remove the socket")

    def check_locks(self):
        session = self.send("SESSION.CREATE", "{}")[0].decode()
        # The second process gets the lock only if Holdfast saw the first one exit.
        for _ in range(2):
            assert self.send("SESSION.LOCK", session, "TTL", 60000, "WAIT", 10000)
        passed("a lock is released when its process exits")

    def check_failover(self):
        self.wait_for_progress()
        self.servers.crash_master()
        self.wait_for_progress()
        self.assert_no_request_failed()
        report = poll("a failover report", lambda: self.holdfast("failovers"), 1)[0]
        assert report["outcome"] == "switched" and report["waited"] + report["resent"] > 0, report
        passed("no request fails when the master is killed")

    def check_sidecar_crash(self):
        """Needs an earlier failover."""
        reports, app_pid = self.holdfast("failovers"), podman.inspect(self.app)["State"]["Pid"]
        revoked, kept = (self.send("SESSION.CREATE", "{}")[0].decode() for _ in range(2))
        master = self.servers.master()
        before = dump_sessions(master)
        with self.servers.frozen(self.servers.nodes.keys() - {master}):
            assert self.send("SESSION.DESTROY", revoked) == [1, b"pending"]
            pid = podman.inspect(self.sidecar)["State"]["Pid"]
            os.kill(pid, signal.SIGKILL)
            poll("a restarted sidecar", lambda: podman.inspect(self.sidecar)["State"]["Pid"] not in (0, pid), 0.5)
            self.wait_for_progress()
            # Redis loses the revocation, as it would in a failover. Only the state volume still has it.
            restore_sessions(master, before)
            assert self.send("SESSION.GET", revoked) is None
            assert self.send("SESSION.GET", kept)[0] == b"{}"
        assert self.holdfast("failovers")[-len(reports):] == reports
        assert podman.inspect(self.app)["State"]["Pid"] == app_pid
        passed("a killed sidecar restarts with its failover report and pending revocation, and the app keeps running")

    def check_stop(self, stop):
        self.wait_for_progress()
        since = len(podman.log_of(self.app))
        stop()
        self.assert_no_request_failed(since)
        assert podman.log_of(self.app).endswith("stopped\n")
        for container in (self.app, self.sidecar):
            state = podman.inspect(container)["State"]
            assert (state["Status"], state["ExitCode"]) == ("exited", 0), state
        messages = [json.loads(line)["message"] for line in podman.log_of(self.sidecar).splitlines()]
        assert any(message.startswith("shutting down") for message in messages), messages
        passed("both containers stop with status 0 and no failed request, and the log is JSON")

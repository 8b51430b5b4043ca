# SPDX-License-Identifier: Apache-2.0
"""Distinguishes a job that a failover lost from one that its worker had already popped.

Some queues remove a job when they fetch it, so a crash between the pop and its reply drops the job despite durability.
A missing job is excused only if its enqueue reached the replica that was promoted.
"""
import functools
import os
import sys
from pathlib import Path

import topology

# The texts that identify a job, by its number, in the command that enqueues it. Other queues may not drop any job.
PAYLOADS = {"Celery": ['"argsrepr": "({},)"'], "Sidekiq": ['"args":[{}]'],
            "RQ": ["rq_app.run({})", "record('done', {})"], "Dramatiq": ['"args":["done",{}]']}


class ReplicaLog:
    """The commands that the replicas run between each `start` and `stop`."""

    def __init__(self, lab: topology.Topology) -> None:
        self.lab, self.monitors, self.commands = lab, [], ""

    def start(self) -> None:
        for port in self.lab.replica_ports():
            Path(self.lab.folder, f"monitor{port}.log").unlink(missing_ok=True)
            user, password = topology.logins[topology.HOST, port]
            command = ["redis-cli", "-h", topology.HOST, "-p", str(port), "--user", user, "MONITOR"]
            self.monitors.append(self.lab.run(
                f"monitor{port}", "redis-cli", command, env={**os.environ, "REDISCLI_AUTH": password}))
            topology.wait_until("the reply to MONITOR", functools.partial(self.lab.log_of, f"monitor{port}"))

    def stop(self, promoted_port: int) -> None:
        for monitor in self.monitors:
            monitor.kill()
        self.commands += self.lab.log_of(f"monitor{promoted_port}", sys.maxsize).replace("\\", "")

    def has_job(self, queue: str, number: int) -> bool:
        return any(text.format(number) in self.commands for text in PAYLOADS.get(queue, ()))

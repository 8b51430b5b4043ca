# SPDX-License-Identifier: Apache-2.0
"""RQ with two queues."""
import os
import shlex
import sys
import time

import app

COMMAND, ENVIRONMENT = app.BLOCKS
# RQ reads its prefix when it is imported.
os.environ.update(line.split("=") for line in ENVIRONMENT.splitlines())

import redis
import rq

arguments = shlex.split(COMMAND)
connection = redis.Redis.from_url(arguments[arguments.index("-u") + 1])
queues = [rq.Queue(name, connection=connection) for name in ("default", "low")]


def work() -> None:
    os.execv(sys.executable, [sys.executable, "-m", "rq.cli", *arguments[1:], "low"])


def enqueue(number: int) -> None:
    queues[number % 2].enqueue(app.record, "done", number)


def check() -> None:
    first = queues[0].enqueue(time.sleep, 0.2)
    second = queues[1].enqueue(sum, [1, 2], depends_on=first)
    app.expect("a dependent job", second.latest_result(timeout=20).return_value, 3)


# The worker forks for each job, so it needs a longer pause.
app.main(rq.VERSION, work=work, load=lambda: app.load(enqueue, slowdown=4), check=check)

# SPDX-License-Identifier: Apache-2.0
"""Dramatiq with two queues."""
import os
import sys
import time

import app
import dramatiq
from dramatiq.brokers.redis import RedisBroker

broker = app.execute(*app.BLOCKS, RedisBroker=RedisBroker)["broker"]
dramatiq.set_broker(broker)
actors = [dramatiq.actor(app.record, actor_name=name, queue_name=name) for name in ("default", "low")]


@dramatiq.actor
def store(value: str) -> None:
    broker.client.set("dramatiq-result", value)


def work() -> None:
    os.execv(sys.executable, [sys.executable, "-m", "dramatiq", "dramatiq_app", "--processes=1", "--threads=1"])


def check() -> None:
    store.send_with_options(args=("delayed",), delay=100)
    while broker.client.get("dramatiq-result") != b"delayed":
        time.sleep(0.1)


if __name__ == "__main__":
    app.main(dramatiq.__version__, work=work, check=check,
             load=lambda: app.load(lambda number: actors[number % 2].send("done", number)))

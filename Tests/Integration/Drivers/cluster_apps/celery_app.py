# SPDX-License-Identifier: Apache-2.0
"""Celery with two queues, and with its results in Redis."""
import types

import app
import celery

QUEUES = ("celery", "low")

tasks = celery.Celery("celery_app")
tasks.config_from_object(types.SimpleNamespace(**app.execute(*app.BLOCKS)))
# This limits the jobs that a crash can affect.
tasks.conf.worker_prefetch_multiplier = 1


@tasks.task(name="record")
def record(number: int) -> None:
    app.record("done", number)


@tasks.task(name="total")
def total(numbers: list[int]) -> int:
    return sum(numbers)


def work() -> None:
    tasks.worker_main(["worker", "--concurrency=2", "--hostname=test@localhost", f"--queues={','.join(QUEUES)}"])


def enqueue(number: int) -> None:
    record.apply_async((number,), queue=QUEUES[number % 2])


def check() -> None:
    app.expect("a delayed task", total.apply_async(([1, 2],), countdown=0.1).get(timeout=60), 3)
    app.expect("a chord", celery.chord(total.s([n, n]) for n in range(4))(total.s()).get(timeout=60), 12)
    app.expect("remote control", tasks.control.ping(timeout=60, limit=1), [{"test@localhost": {"ok": "pong"}}])


if __name__ == "__main__":
    app.main(celery.__version__, work=work, load=lambda: app.load(enqueue), check=check)

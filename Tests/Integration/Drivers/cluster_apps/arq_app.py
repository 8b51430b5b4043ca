# SPDX-License-Identifier: Apache-2.0
"""arq, whose keys get their hash tag from the queue's name and the job's ID."""
import asyncio
import logging

import app
import arq
from arq.connections import RedisSettings

page = app.execute(*app.BLOCKS, RedisSettings=RedisSettings)


async def record(_: object, number: int) -> None:
    app.record("done", number)


async def total(_: object, numbers: list[int]) -> int:
    return sum(numbers)


def work() -> None:
    logging.basicConfig(level=logging.WARNING)
    arq.Worker([record, total], redis_settings=page["settings"], queue_name=page["queue_name"], max_jobs=2,
               job_timeout=10, poll_delay=0.1).run()


async def connect() -> arq.ArqRedis:
    return await arq.create_pool(page["settings"], default_queue_name=page["queue_name"])


def load() -> None:
    with asyncio.Runner() as runner:
        pool = runner.run(connect())
        app.load(lambda number: runner.run(page["enqueue"](pool, "record", number)))


async def check() -> None:
    job = await page["enqueue"](await connect(), "total", [1, 2], _defer_by=0.1)
    app.expect("a deferred job", await job.result(timeout=60), 3)


app.main(arq.VERSION, work=work, load=load, check=lambda: asyncio.run(check()))

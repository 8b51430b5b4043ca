# SPDX-License-Identifier: Apache-2.0
"""BullMQ's Python package."""
import asyncio
import importlib.metadata

import app
import bullmq

options = app.execute(*app.BLOCKS)["options"]


async def process(job: bullmq.Job, _: str) -> int | None:
    if job.name == "total":
        return sum(job.data)
    app.record("done", job.data)
    return None


async def work() -> None:
    worker = bullmq.Worker("default", process, options | {"concurrency": 2})
    worker.on("error", print)
    await asyncio.Event().wait()


def load() -> None:
    with asyncio.Runner() as runner:
        queue = bullmq.Queue("default", options)
        app.load(lambda number: runner.run(queue.add("record", number)))


async def check() -> None:
    queue = bullmq.Queue("default", options)
    job = await queue.add("total", [1, 2], {"delay": 100})
    while await queue.getJobState(job.id) != "completed":
        await asyncio.sleep(0.1)
    app.expect("a delayed job", (await bullmq.Job.fromId(queue, job.id)).returnvalue, 3)


app.main(importlib.metadata.version("bullmq"), work=lambda: asyncio.run(work()), load=load,
         check=lambda: asyncio.run(check()))

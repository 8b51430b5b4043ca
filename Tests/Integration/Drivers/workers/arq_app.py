# SPDX-License-Identifier: Apache-2.0
"""arq.    arq_app.py work | put STOPFILE | version"""
import asyncio
import os
import sys

import job

try:
    import arq
    from arq.connections import RedisSettings
    from arq.jobs import Job, JobStatus
    from redis.asyncio.retry import Retry
    from redis.backoff import ExponentialBackoff
    from redis.exceptions import ConnectionError as RedisConnectionError
except ImportError as error:
    job.missing(f"pip install arq: {error}")

SETTINGS = RedisSettings(unix_socket_path=job.SOCKET, database=job.DATABASE, conn_timeout=2, conn_retries=30,
                         retry=Retry(ExponentialBackoff(cap=1, base=0.05), 3), retry_on_error=[RedisConnectionError])


async def run(context, number):
    job.record_delivery(number)
    await context["redis"].sadd(f"done:{job.NAME}", number)


class WorkerSettings:
    functions = [arq.func(run, max_tries=5)]
    redis_settings = SETTINGS
    queue_name = job.NAME
    health_check_interval = 1
    job_timeout = 10  # A job whose beginning was in doubt is begun again 10 s after that.


def put_all():
    loop = asyncio.new_event_loop()
    pool = loop.run_until_complete(arq.create_pool(SETTINGS, default_queue_name=job.NAME))

    def put(number):
        job_id = f"{job.NAME}-{number}"
        if loop.run_until_complete(pool.enqueue_job("run", number, _job_id=job_id)):
            return
        # None means that the job exists, or that the transaction was restarted and its WATCH failed.
        if loop.run_until_complete(Job(job_id, pool, _queue_name=job.NAME).status()) == JobStatus.not_found:
            raise RuntimeError("enqueue_job returned None, and the job does not exist")

    job.put_all(put)


if __name__ == "__main__":
    if sys.argv[1] == "version":
        print(arq.VERSION)
    elif sys.argv[1] == "put":
        put_all()
    else:
        program = os.path.join(os.path.dirname(sys.executable), "arq")
        os.execv(program, ["arq", "arq_app.WorkerSettings"])

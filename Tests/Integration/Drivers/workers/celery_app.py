# SPDX-License-Identifier: Apache-2.0
"""Celery with its Redis transport and results in Redis.    celery_app.py work | put STOPFILE | version"""
import sys

import job

try:
    import celery
    import redis
except ImportError as error:
    job.missing(f"pip install 'celery[redis]': {error}")

ADDRESS = f"redis+socket://{job.SOCKET}?virtual_host={job.DATABASE}"
client = redis.Redis(unix_socket_path=job.SOCKET, db=job.DATABASE, socket_timeout=job.READ_TIMEOUT_SECONDS)
app = celery.Celery("celery_app", broker=ADDRESS, backend=ADDRESS)
app.conf.update(
    task_default_queue=job.NAME, result_expires=600, task_acks_late=True, worker_prefetch_multiplier=1,
    broker_connection_retry_on_startup=True, broker_connection_max_retries=None,
    broker_transport_options={"visibility_timeout": 20, "socket_timeout": job.READ_TIMEOUT_SECONDS},
    redis_socket_timeout=job.READ_TIMEOUT_SECONDS)


@app.task(autoretry_for=(redis.RedisError,), retry_backoff=1, max_retries=5)
def run(number):
    job.note(client, number)


def put(number):
    run.apply_async((number,), task_id=f"{job.NAME}-{number}")


if __name__ == "__main__":
    if sys.argv[1] == "version":
        print(celery.__version__)
    elif sys.argv[1] == "put":
        job.put_all(put)
    else:
        sys.argv[0] = "celery"
        sys.modules["celery_app"] = sys.modules["__main__"]
        app.worker_main(["worker", "--concurrency=2", "--loglevel=INFO", f"--hostname={job.NAME}@localhost"])

# SPDX-License-Identifier: Apache-2.0
"""RQ, as its command line starts it: a process for each job.    rq_app.py work | put STOPFILE | version"""
import os
import sys

import job

try:
    import redis
    import rq
except ImportError as error:
    job.missing(f"pip install rq redis: {error}")

client = redis.Redis(unix_socket_path=job.SOCKET, db=job.DATABASE, socket_timeout=job.READ_TIMEOUT_SECONDS)


def run(number):
    job.note(client, number)


def put(number):
    rq.Queue(job.NAME, connection=client).enqueue(
        "rq_app.run", number, job_id=f"{job.NAME}-{number}", retry=rq.Retry(max=3))


if __name__ == "__main__":
    if sys.argv[1] == "version":
        print(rq.VERSION)
    elif sys.argv[1] == "put":
        job.put_all(put)
    else:
        program = os.path.join(os.path.dirname(sys.executable), "rq")
        os.execv(program, ["rq", "worker", "--with-scheduler", "-u", job.URL, job.NAME])

# SPDX-License-Identifier: Apache-2.0
"""What the workers' programs in Python share: the job, and the loop that puts jobs into the queue."""
import os
import sys
import time
from pathlib import Path

SOCKET, NAME = os.environ["WORKER_SOCKET"], os.environ["WORKER_NAME"]
# redis-py tries once more where a connection was closed before it sent anything, which is not its default here.
URL = f"unix://{SOCKET}?db=1&retry_on_timeout=true"
DATABASE = 1
READ_TIMEOUT_SECONDS = 25  # Longer than a request may wait at holdfastd.
PAUSE_SECONDS = float(os.environ["WORKER_PAUSE"])
DELIVERIES = Path(f"{NAME}.deliveries.log")
# Without a limit, a worker on a busy machine would fall further and further behind.
BACKLOG_MAX = 5


def record_delivery(number):
    """Uses a file, because a failover that repeats a job could also undo a count in Redis."""
    with DELIVERIES.open("a", encoding="ascii") as file:
        file.write(f"{number}\n")


def note(client, number):
    """The job: no harm is done where it runs twice."""
    record_delivery(number)
    client.sadd(f"done:{NAME}", number)


def put_all(put):
    """Puts jobs until the file is there. Says `job NUMBER` once the queue has it, `again NUMBER TEXT` where that is
    unknown or its connection was lost: then the same job, under the same id, is put again."""
    number = 0
    DELIVERIES.touch()
    while not os.path.exists(sys.argv[2]):
        if number - len(DELIVERIES.read_bytes().split()) >= BACKLOG_MAX:
            time.sleep(PAUSE_SECONDS)
            continue
        number += 1
        while True:
            try:
                put(number)
                break
            except Exception as error:  # pylint: disable=broad-exception-caught
                print(f"again {number} {type(error).__name__} {error}".replace("\n", " "), flush=True)
                time.sleep(0.05)
        print(f"job {number}", flush=True)
        time.sleep(PAUSE_SECONDS)


def missing(error):
    """Ends the program as one that cannot run here."""
    print(error, file=sys.stderr)
    sys.exit(77)

# SPDX-License-Identifier: Apache-2.0
"""Delays the packets of a TUN device, because not every kernel has netem.

Usage: forwarder.py DESCRIPTOR DELAY_SECONDS JITTER_SECONDS SEED
"""
import contextlib
import heapq
import itertools
import os
import random
import select
import sys
import time

# Further packets are dropped, as in a router whose queue is full.
QUEUE_LIMIT = 20_000
# The source and destination addresses in an IPv4 header.
PATH = slice(12, 20)


def forward(device: int, delay: float, jitter: float, generator: random.Random) -> None:
    queue: list[tuple[float, int, bytes]] = []
    last_due: dict[bytes, float] = {}
    arrivals = itertools.count()
    while True:
        timeout = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        if select.select([device], [], [], timeout)[0]:
            packet = os.read(device, 65_536)
            if len(queue) < QUEUE_LIMIT:
                # Packets keep their order on each path. TCP would treat reordering as loss.
                due = time.monotonic() + delay + generator.uniform(-jitter, jitter)
                due = last_due[packet[PATH]] = max(due, last_due.get(packet[PATH], 0.0))
                heapq.heappush(queue, (due, next(arrivals), packet))
        while queue and queue[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(queue)[2])


if __name__ == "__main__":
    # While this process waits for a CPU, the whole network stands still.
    with contextlib.suppress(PermissionError):
        os.nice(-10)
    forward(int(sys.argv[1]), float(sys.argv[2]), float(sys.argv[3]), random.Random(int(sys.argv[4])))

# SPDX-License-Identifier: Apache-2.0
"""What a routine event acts on: a lab under the mixed workload, and the time that each step takes."""
import contextlib
import random
import time
from collections.abc import Iterable, Iterator

from apps import CALM_SECONDS, start_apps, wait_for_writes
from hostlab.lab import HostLab
from hostlab.server import Server

# A slow load or save of these keys takes 45 s, unless the event ends it. A loading node answers after each key.
BALLAST_KEYS, BALLAST_BYTES, MICROSECONDS_PER_KEY = 1500, 1024, 30_000
SLOW_LOAD = {"key-load-delay": MICROSECONDS_PER_KEY, "loading-process-events-interval-bytes": BALLAST_BYTES}
SLOW_SAVE = {"rdb-key-save-delay": MICROSECONDS_PER_KEY}


class Stage:
    """Runs events in real time, as the benchmark does. The tests override the methods that depend on time."""

    def __init__(self, lab: HostLab, settings: Iterable[str], interval: float, has_ballast: bool) -> None:
        self.lab = lab
        self.master, *self.replicas = lab.shards[0]
        lab.restore_sync_delay()
        if has_ballast:
            add_ballast(lab)
        self.app, = start_apps(lab, settings, interval=interval)

    def hold(self, seconds: float = 0.0) -> None:
        """Keeps the servers in a state in which Holdfast should serve writes."""
        time.sleep(seconds)

    @contextlib.contextmanager
    def immediately(self) -> Iterator[None]:
        """Marks a restart that can end before the daemon has noticed that the node was down."""
        yield

    @contextlib.contextmanager
    def before_sentinels_poll(self) -> Iterator[None]:
        """Marks a change that the sentinels notice only with their next INFO."""
        yield

    @contextlib.contextmanager
    def slow_loads(self) -> Iterator[None]:
        """A node of the first shard that starts to load its data finishes only after the block."""
        for node in self.lab.shards[0]:
            node.configure(SLOW_LOAD)
        try:
            yield
        finally:
            for node in self.lab.available(self.lab.shards[0]):
                node.configure({"key-load-delay": 0})

    def recover(self) -> None:
        """Waits until all running nodes replicate, and writes flow."""
        self.lab.settled_masters()
        wait_for_writes([self.app], CALM_SECONDS)


def add_ballast(lab: HostLab) -> None:
    generator = random.Random(0)
    pairs = [(f"{lab.key_prefix}ballast:{number}", generator.randbytes(BALLAST_BYTES))
             for number in range(BALLAST_KEYS)]
    lab.first_master.ask("MSET", *(part for pair in pairs for part in pair))
    lab.wait_for_replicas(lab.shards[0], f"{lab.key_prefix}replicated")
    # Only the snapshot at the start of an append-only file is loaded key by key.
    for node in lab.shards[0]:
        wait_for_rewrite(node)
        node.ask("BGREWRITEAOF")
    for node in lab.shards[0]:
        wait_for_rewrite(node)


def wait_for_rewrite(node: Server) -> None:
    node.wait_for_info("aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0")

# SPDX-License-Identifier: Apache-2.0
"""The threads that extend the locks of blocking requests."""
import threading
import unittest
from unittest import mock

import support

from holdfast_sessions.lock_keeper import LockKeeper


class Lock:
    extensions_max = 3

    def __init__(self, extension_seconds, blocker=None):
        self.extension_seconds, self.extensions, self._blocker = extension_seconds, 0, blocker

    def extend(self):
        self.extensions += 1
        if self._blocker:
            self._blocker.wait(support.WAIT_SECONDS)


class LockKeeperTests(unittest.TestCase):
    def test_short_locks_share_one_thread(self):
        keeper = LockKeeper(bool)
        with mock.patch.object(threading.Thread, "start") as start:
            for _ in range(100):
                keeper.keep_alive(Lock(3600))()
        self.assertEqual(start.call_count, 1)

    def test_a_blocked_extension_delays_no_other_lock(self):
        keeper, blocker = LockKeeper(bool), threading.Event()
        self.addCleanup(blocker.set)
        late, blocked, other = locks = Lock(3600), Lock(0.01, blocker), Lock(0.01)
        for lock in locks:
            self.addCleanup(keeper.keep_alive(lock))
        support.wait_until(lambda: (late.extensions, blocked.extensions, other.extensions) == (0, 1, 3))

    def test_the_timer_restarts_after_a_pause(self):
        keeper = LockKeeper(bool)
        for _ in range(2):
            keeper.keep_alive(lock := Lock(0.01))
            support.wait_until(lambda lock=lock: lock.extensions == 3)

# SPDX-License-Identifier: Apache-2.0
"""Revocation events and watched sessions."""
import asyncio
import contextlib
import os
import queue
import socket
import threading
import unittest
from unittest import mock

import support

from holdfast_sessions import events, subscription, watcher
from holdfast_sessions.client import Client


class Case(unittest.TestCase):
    def setUp(self):
        # Only an event can then end a watch in time.
        self.enterContext(mock.patch.object(watcher, "PERIOD_SECONDS", 3600))

    def start(self, url=support.URL, **options):
        """Returns once the subscription stands. `reads` counts the watcher's reads."""
        self.client = Client(support.unnamed(url, **options))
        self.events, self.ended, self.reads = queue.Queue(), queue.Queue(), 0
        self.subscription, self.after_read = self.client.subscription, lambda: None
        self.addCleanup(self.subscription.close)

        def execute(operation):
            result = self.client.run(operation)
            self.after_read()
            self.reads += 1
            return result
        self.subscription._execute = execute
        self.subscription.on_revocation(self.events.put)
        self.assertEqual(self.event()["type"], "missed")

    def event(self, **wanted):
        while not wanted.items() <= (event := self.events.get(timeout=support.WAIT_SECONDS)).items():
            pass
        return event

    def create(self, *options):
        session_id, _, _, handle = self.client.call("SESSION.CREATE", "{}", *options)
        return session_id.decode(), handle.decode()

    def watch(self, session_id):
        return self.subscription.watch(session_id, lambda: self.ended.put(session_id))

    def watch_and_read(self, *session_ids):
        """Reads happen in order, so the end of a watch without a session shows that the others were read."""
        for session_id in (*session_ids, None):
            self.watch(session_id)
        self.assert_ends(None)

    def assert_ends(self, session_id):
        self.assertEqual(self.ended.get(timeout=support.WAIT_SECONDS), session_id)


class EventTests(Case):
    def test_events_have_handles_and_users(self):
        for url in support.BACKENDS:
            with self.subTest(url):
                self.start(url)
                user = support.unique()
                (first, first_handle), (kept, kept_handle) = self.create("USER", user), self.create("USER", user)
                self.client.call("SESSION.DESTROY", first)
                self.assertEqual(self.event(handle=first_handle), {
                    "type": "session", "handle": first_handle, "reason": "destroyed", "user": None, "except": None})
                self.client.call("SESSION.LOGOUTALL", user, "EXCEPT", kept)
                self.assertEqual(self.event(type="user", user=user)["except"], kept_handle)

    def test_a_message_that_is_not_understood_counts_as_missed(self):
        messages = (b"", b"\xff", b"[]", b"{}", b'{"type":"new"}', b'{"type":"user"}', b'{"type":"session","handle":1}')
        self.assertEqual({events.parse(message)["type"] for message in messages}, {"missed"})

    def test_a_failing_or_canceled_callback_affects_no_other(self):
        self.start()
        canceled, last = [], queue.Queue()
        self.subscription.on_revocation(canceled.append)()
        self.subscription.on_revocation(lambda _: 1 / 0)
        self.subscription.on_revocation(last.put)
        with self.assertLogs("holdfast_sessions", "ERROR"):
            for session_id, handle in (self.create(), self.create()):
                support.call("SESSION.DESTROY", session_id)
                while last.get(timeout=support.WAIT_SECONDS)["handle"] != handle:
                    pass
        self.assertEqual(canceled, [])

    def test_a_subscription_that_answers_no_ping_is_replaced(self):
        pipe = Pipe(self)
        with mock.patch.object(events, "_PING_SECONDS", 0):
            self.start(pipe.path, timeout=1)
            pipe.stall()
            self.event(type="missed")

    def test_an_asynchronous_callback_needs_its_loop(self):
        self.assertRaises(TypeError, Client(support.unnamed("memory://")).subscription.on_revocation, asyncio.sleep)

    def test_closing_ends_the_threads(self):
        before = set(threading.enumerate())
        self.start()
        threads = [each for each in set(threading.enumerate()) - before if each.name.startswith("holdfast-")]
        self.assertEqual(len(threads), 2)
        self.subscription.close()
        support.wait_until(lambda: not any(thread.is_alive() for thread in threads))


class WatchTests(Case):
    def test_each_way_to_end_a_session(self):
        for url in support.BACKENDS:
            self.start(url)
            user = support.unique()
            for command in (("SESSION.DESTROY", "id"), ("SESSION.KILL", user, "handle"), ("SESSION.LOGOUTALL", user),
                            ("SESSION.REGENERATE", "id", "GRACE", 0), ("SESSION.REGENERATE", "id", "GRACE", 5000),
                            ("SESSION.CREATE", "{}", "USER", user, "LIMIT", 1, "EVICT")):
                with self.subTest(url=url, command=command[0]):
                    session_id, handle = self.create("USER", user, "BIND", "127.0.0.2", "ENFORCE")
                    self.watch_and_read(session_id)
                    address = ("IP", "127.0.0.2") if "REGENERATE" in command[0] else ()
                    values = {"id": session_id, "handle": handle}
                    self.client.call(*(values.get(word, word) for word in command), *address)
                    self.assert_ends(session_id)

    def test_an_event_reads_only_the_sessions_that_it_can_affect(self):
        self.start("memory://")
        user = support.unique()
        kept, revoked, unrelated = (self.create("USER", name)[0] for name in (user, user, support.unique()))
        self.watch_and_read(kept, revoked, unrelated)
        before = self.reads
        self.client.call("SESSION.LOGOUTALL", user, "EXCEPT", kept)
        self.event(type="session")
        self.assert_ends(revoked)
        self.watch_and_read()
        # The revoked session has two events, and the last watch has one read.
        self.assertIn(self.reads - before, (2, 3))
        self.assertTrue(self.ended.empty())

    def test_an_event_during_the_first_read_is_not_lost(self):
        self.start()
        session_id, handle = self.create()

        def revoke():
            self.after_read = lambda: None
            support.call("SESSION.DESTROY", session_id)
            self.event(handle=handle)
        self.after_read = revoke
        self.watch(session_id)
        self.assert_ends(session_id)

    def test_a_canceled_watch_is_forgotten(self):
        self.start()
        session_id, handle = self.create("USER", support.unique())
        self.watch(session_id)()
        support.call("SESSION.DESTROY", session_id)
        self.event(handle=handle)
        self.watch_and_read()
        self.assertEqual((self.subscription._watcher._index, self.subscription._watcher._watches), ({}, set()))

    def test_the_periodic_read_finds_an_expired_session(self):
        self.start()
        with mock.patch.object(watcher, "PERIOD_SECONDS", 0.05):
            self.watch(session_id := self.create("IDLE", 1)[0])
            self.assert_ends(session_id)

    def test_an_outage_ends_nothing_and_hides_no_revocation(self):
        pipe = Pipe(self)
        self.start(pipe.path)
        live, revoked = self.create()[0], self.create()[0]
        self.watch_and_read(live, revoked)
        pipe.cut()
        support.call("SESSION.DESTROY", revoked)
        with self.assertLogs("holdfast_sessions", "ERROR") as log:
            self.watch(live)
            support.wait_until(lambda: log.output)
        self.assertTrue(self.ended.empty())
        pipe.is_open = True
        self.event(type="missed")
        self.assert_ends(revoked)
        self.watch_and_read()

    def test_a_child_process_keeps_the_listeners_but_not_the_watches(self):
        self.start()
        self.watch_and_read(inherited := self.create()[0])
        if (child := os.fork()) == 0:
            status = 1
            try:
                self.event(type="missed")
                self.watch_and_read(own := self.create()[0])
                for session_id in (inherited, own):
                    self.client.call("SESSION.DESTROY", session_id)
                self.assert_ends(own)
                status = 0
            finally:
                os._exit(status)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assert_ends(inherited)

    def test_a_fork_without_pythons_hooks_resumes_at_the_first_command(self):
        self.start()
        # uWSGI forks from C, so the hook that walks this set never runs.
        subscription._subscriptions.discard(self.subscription)
        if (child := os.fork()) == 0:
            status = 1
            try:
                own = self.create()[0]
                self.event(type="missed")
                self.watch_and_read(own)
                self.client.call("SESSION.DESTROY", own)
                self.assert_ends(own)
                status = 0
            finally:
                os._exit(status)
        self.assertEqual(os.waitpid(child, 0)[1], 0)


class Pipe:
    """Forwards connections to the daemon until it is cut."""

    def __init__(self, test):
        self.path, self.is_open, self._sockets = os.path.join(support.FOLDER.name, support.unique()[:8]), True, []
        self._stalled = set()
        self._listener = socket.create_server(self.path, family=socket.AF_UNIX)
        test.addCleanup(self._listener.close)
        test.addCleanup(self.cut)
        threading.Thread(target=self._accept, daemon=True).start()

    def stall(self):
        """Drops the traffic of the open connections without closing them."""
        self._stalled = set(self._sockets)

    def cut(self):
        self.is_open = False
        while self._sockets:
            with contextlib.suppress(OSError), self._sockets.pop() as each:
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while client := self._listener.accept()[0]:
                if not self.is_open:
                    client.close()
                    continue
                server = socket.socket(socket.AF_UNIX)
                server.connect(support.URL)
                self._sockets += [client, server]
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if source not in self._stalled:
                    target.sendall(data)

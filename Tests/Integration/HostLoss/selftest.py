# SPDX-License-Identifier: Apache-2.0
"""Checks that the oracle reports each kind of anomaly, and that no verdict excuses one by mistake."""
import itertools
import unittest
from dataclasses import replace

from hostlab import oracle
from hostlab.guarantees import Guarantees
from hostlab.oracle import LOCKED_TWICE, LOST, NOT_RESENT, NOT_RETRIED, REDELIVERED, REPEATED, REVIVED
from hostlab.subscriber import Delivery, Gap, Subscriber
from hostlab.workload import Client, Request

from cases import CASES, QUICK
from verdict import judge, judge_control

STAMPED = Guarantees(is_exactly_once=True, wait_seconds=15, retries_slow_scripts=False)
UNSTAMPED = replace(STAMPED, is_exactly_once=False)


def client_with(kind: str, *requests: tuple[str, object, object]) -> Client:
    """Each request is an action, an item and a reply, which is an error if it is a string. Each takes one second."""
    client = Client("", kind, kind)
    client.history = [Request(action, item, at, at + 1, reply, reply if isinstance(reply, str) else None)
                      for at, (action, item, reply) in enumerate(requests)]
    return client


def subscribers_with(*numbers: int, gap: Gap | None = None, wants_notices: bool = False) -> list[Subscriber]:
    """One subscriber, which receives each number when `client_with` acknowledges it."""
    subscriber = Subscriber("", "SUBSCRIBE", "", wants_notices)
    subscriber.deliveries = [Delivery(number, number) for number in numbers]
    subscriber.gaps = [Gap(-2, -1), *([gap] if gap else [])]
    return [subscriber]


class OracleTests(unittest.TestCase):
    def expect(self, client: Client, stored: object, *names: str) -> None:
        self.assertEqual(tuple(anomaly.name for anomaly in oracle.anomalies(client, stored, UNSTAMPED)), names)

    def test_lists(self) -> None:
        client = client_with("script", ("script", 1, 1), ("script", 2, "UNCERTAIN"), ("script", 3, "NOMASTER"))
        self.expect(client, [1])
        self.expect(client, [1, 2])
        self.expect(client, [2], LOST)
        self.expect(client, [1, 2, 2], REPEATED)
        self.expect(client, [1, 3], REPEATED)

    def test_counters(self) -> None:
        def counter(*replies: object) -> Client:
            return client_with("counter", *(("increment", None, reply) for reply in replies))

        self.expect(counter(1, "UNCERTAIN", 3, "UNCERTAIN", 4), 4)
        self.expect(counter(1, "NOMASTER", 3), 3, REPEATED)
        self.expect(counter(1, 2), 1, LOST)
        self.expect(counter(1, 2, 2, 4), 4, LOST, REPEATED)

    def test_queues(self) -> None:
        client = client_with("queue", *(("push", job, job) for job in (1, 2, 3)), ("pop", None, b"1"),
                             ("pop", None, "UNCERTAIN"))
        self.expect(client, [3])
        self.expect(client, [], LOST)
        self.expect(client, [1, 2, 3], REDELIVERED)
        found = oracle.anomalies(client, [1, 2, 3], UNSTAMPED)
        self.assertEqual(oracle.symptoms(found, [], crashes=1), {})
        self.assertIn(REDELIVERED, oracle.symptoms(2 * found, [], crashes=1))

    def test_sessions_and_locks(self) -> None:
        client = client_with("session", ("login", b"a", []), ("login", b"b", []), ("logout", b"a", [1, b"confirmed"]))
        self.expect(client, {b"b"})
        self.expect(client, {b"a"}, LOST, REVIVED)
        self.expect(client_with("lock", ("lock", "a", []), ("lock", "b", [])), {"a"}, LOCKED_TWICE)

    def test_messages_arrive_once_and_in_order(self) -> None:
        client = client_with("publish", ("publish", 1, 1), ("publish", 2, "UNCERTAIN"), ("publish", 3, 1),
                             ("publish", 4, "NOMASTER"))
        self.expect(client, subscribers_with(1, 3))
        self.expect(client, subscribers_with(1, 3, 2))
        self.expect(client, subscribers_with(3, 1), oracle.REORDERED)
        self.expect(client, subscribers_with(1, 2, 2, 3), oracle.DUPLICATED)
        self.expect(client, subscribers_with(1, 3, 4), oracle.DUPLICATED)

    def test_only_a_gap_on_a_cluster_excuses_a_late_or_repeated_message(self) -> None:
        client = client_with("publish", *(("publish", number, 1) for number in (1, 2, 3)))
        cases = ((1, 3, 2), oracle.REORDERED), ((1, 2, 2, 3), oracle.DUPLICATED)
        for (numbers, anomaly), is_cluster, gap_at in itertools.product(cases, (False, True), (0.5, 2.5, 60)):
            subscriber, = subscribers_with(gap=Gap(gap_at, gap_at))
            subscriber.deliveries = [Delivery(number, at) for at, number in enumerate(numbers, 1)]
            found = oracle.anomalies(client, [subscriber], replace(STAMPED, is_cluster=is_cluster))
            is_excused = is_cluster and gap_at == 2.5
            self.assertEqual([each.name for each in found], [] if is_excused else [anomaly])

    def test_a_missed_message_is_allowed_only_during_a_reported_gap(self) -> None:
        client = client_with("publish", *(("publish", number, 1) for number in (1, 2, 3)))
        for gap in Gap(2.5, 2.5), Gap(0.5, 1.5), Gap(5, 5):
            self.expect(client, subscribers_with(1, 3, gap=gap))
        self.expect(client, subscribers_with(1, gap=Gap(60)))
        for gap in None, Gap(0.5, 0.5), Gap(60):
            self.expect(client, subscribers_with(1, 3, gap=gap), oracle.MISSED)
        restoring = replace(STAMPED, closes_subscribers=False)
        for wants_notices in False, True:
            found = oracle.anomalies(client, subscribers_with(1, 3, wants_notices=wants_notices), restoring)
            self.assertEqual(bool(found), wants_notices)

    def test_an_uncertain_publish_is_reported_after_a_handover_but_not_after_a_crash(self) -> None:
        client = client_with("publish", ("publish", 1, "UNCERTAIN"))
        found = oracle.anomalies(client, subscribers_with(), STAMPED)
        self.assertEqual(list(oracle.symptoms(found, [client], crashes=1)), [])
        self.assertEqual(list(oracle.symptoms(found, [client], crashes=0, stops=1)), [])
        self.assertEqual(list(oracle.symptoms(found, [client], crashes=0, failovers=1)), ["UNCERTAIN"])
        script = client_with("script", ("script", 1, "UNCERTAIN"))
        self.assertEqual(list(oracle.symptoms([], [script], crashes=0, stops=1)), ["UNCERTAIN"])

    def test_a_crash_excuses_one_uncertain_reply_to_a_non_idempotent_command(self) -> None:
        for action, count, expected in (("script", 1, []), ("script", 2, ["UNCERTAIN"]), ("set", 1, [NOT_RETRIED])):
            client = client_with(action, *[(action, 1, "UNCERTAIN")] * count)
            self.assertEqual(list(oracle.symptoms([], [client], crashes=1)), expected)

    def test_a_stamped_write_may_be_uncertain_only_if_it_took_effect(self) -> None:
        for kind, first, second, with_effect, without_effect in (
                ("counter", "increment", "increment", 2, 1), ("script", "script", "script", [1, 2], [1]),
                ("queue", "push", "push", [1, 2], [1]), ("queue", "push", "pop", [], [1])):
            client = client_with(kind, (first, 1, 1), (second, 2, "UNCERTAIN"))
            for stored, guarantees, expected in (
                    (with_effect, STAMPED, []), (without_effect, STAMPED, [NOT_RESENT]),
                    (without_effect, UNSTAMPED, []), (without_effect, replace(STAMPED, wait_seconds=1), [])):
                found = oracle.anomalies(client, stored, guarantees)
                self.assertEqual(list(oracle.symptoms(found, [client], crashes=1)), expected)

    def test_only_a_script_may_go_without_a_retry_after_a_hang(self) -> None:
        self.assertFalse(STAMPED.must_resend("script", 3))
        self.assertTrue(STAMPED.must_resend("increment", 3))
        self.assertTrue(replace(STAMPED, retries_slow_scripts=True).must_resend("script", 3))

    def test_an_error_does_not_end_a_pause(self) -> None:
        client = client_with("set", *(("set", 1, reply) for reply in (b"OK", "NOMASTER", "NOMASTER", b"OK", b"OK")))
        self.assertEqual(oracle.longest_pause([client], since=0), 3)


class VerdictTests(unittest.TestCase):
    def test_an_expected_stall_excuses_no_lost_write(self) -> None:
        self.assertFalse(judge_control({"stall": ""}, "stall").problems)
        self.assertTrue(judge_control({"stall": "", LOST: ""}, "stall").problems)

    def test_wrong_data_is_never_rerun(self) -> None:
        self.assertFalse(judge({"stall": "", LOST: ""}).depends_on_timing)

    def test_a_control_needs_its_own_symptom(self) -> None:
        self.assertTrue(judge_control({"stall": ""}, LOST).problems)

    def test_listed_cases_exist(self) -> None:
        self.assertEqual(set(QUICK) - CASES.keys(), set())


if __name__ == "__main__":
    unittest.main()

# SPDX-License-Identifier: Apache-2.0
"""Compares what the workload's clients were told with what is stored at the end. It does no I/O."""
import collections
import math
from collections.abc import Collection, Callable, Iterable, Iterator
from typing import Any, NamedTuple

from .guarantees import Guarantees
from .subscriber import Subscriber
from .workload import DISCONNECTED, NOTICE_SECONDS, Client, Request

LOST, REPEATED, REDELIVERED = "lost writes", "repeated writes", "redelivered jobs"
REVIVED, LOCKED_TWICE = "revived logouts", "locks granted twice"
MISSED, DUPLICATED, REORDERED = "silently missed messages", "repeated messages", "reordered messages"
ANOMALIES = (LOST, REPEATED, REDELIVERED, REVIVED, LOCKED_TWICE, MISSED, DUPLICATED, REORDERED)
# Any other error promises that the command did not run.
AMBIGUOUS_CODES = ("UNCERTAIN", "UNREPLICATED", DISCONNECTED)
NON_IDEMPOTENT_ACTIONS = ("increment", "push", "pop", "transaction", "script", "publish")
NOT_RETRIED = "UNCERTAIN for an idempotent command"
NOT_RESENT = "UNCERTAIN for a write that took no effect"

# What went wrong in a run: each symptom's name, with details for the reader.
Symptoms = dict[str, str]


class Anomaly(NamedTuple):
    name: str
    key: str
    request: Request


def _may_have_run(request: Request) -> bool:
    return request.error is None or request.code in AMBIGUOUS_CODES


def _check_items(history: list[Request], stored: list[int]) -> Iterator[tuple[str, Request]]:
    """A write that ran despite a definite error counts as repeated, because an app would send it again."""
    counts = collections.Counter(stored)
    for request in history:
        if request.is_acknowledged and not counts[request.item]:
            yield LOST, request
        elif counts[request.item] > int(_may_have_run(request)):
            yield REPEATED, request
        elif request.code == "UNCERTAIN" and not counts[request.item]:
            yield NOT_RESENT, request


def _without_effect(in_doubt: list[Request], count: int) -> Iterator[tuple[str, Request]]:
    """`count` of these requests took no effect. The data does not show which, so the most excusable are chosen."""
    ranked = sorted(in_doubt, key=lambda request: (request.code == "UNCERTAIN",
                                                   request.sent - (request.answered or math.inf)))
    return ((NOT_RESENT, request) for request in ranked[:max(count, 0)] if request.code == "UNCERTAIN")


def _check_counter(history: list[Request], stored: int) -> Iterator[tuple[str, Request]]:
    surviving: list[Request] = []
    in_doubt: list[Request] = []
    highest = 0
    # The final value is judged like the reply to one more increment.
    for request in [*history, Request("increment", None, math.inf, math.inf, stored + 1)]:
        if not _may_have_run(request):
            continue
        highest += 1
        if not request.is_acknowledged:
            in_doubt.append(request)
            continue
        while surviving and surviving[-1].reply >= request.reply:
            yield LOST, surviving.pop()
        yield from [(REPEATED, request)] * (request.reply - highest)
        yield from _without_effect(in_doubt, highest - request.reply)
        surviving.append(request)
        highest, in_doubt = request.reply, []


def _check_queue(history: list[Request], stored: list[int]) -> Iterator[tuple[str, Request]]:
    pops = [request for request in history if request.action == "pop"]
    delivered = [request for request in pops if request.is_acknowledged and request.reply is not None]
    remaining = list(stored)
    for pop in reversed(delivered):
        if int(pop.reply) in remaining:
            yield REDELIVERED, pop
        else:
            remaining.append(int(pop.reply))
    # Each pop without a definite outcome may have taken one job.
    in_doubt = [pop for pop in pops if _may_have_run(pop) and not pop.is_acknowledged]
    unseen = len(in_doubt)
    found = _check_items([request for request in history if request.action == "push"], remaining)
    for name, push in sorted(found, key=lambda each: each[0] != LOST):
        if name in (LOST, NOT_RESENT) and unseen:
            unseen -= 1
        else:
            yield name, push
    # The backlog keeps the queue from running empty, so a pop that took no job did not run.
    yield from _without_effect(in_doubt, unseen)


def _check_sessions(history: list[Request], live: set[bytes]) -> Iterator[tuple[str, Request]]:
    ended = {request.item for request in history if request.action == "logout"}
    for request in (request for request in history if request.is_acknowledged):
        if request.action == "login" and request.item not in live and request.item not in ended:
            yield LOST, request
        elif request.action == "logout" and request.reply[1] == b"confirmed" and request.item in live:
            yield REVIVED, request


def _check_locks(history: list[Request], held: set[str]) -> Iterator[tuple[str, Request]]:
    return ((LOCKED_TWICE, request) for request in history if request.is_acknowledged and request.item not in held)


def _check_messages(history: list[Request], subscriber: Subscriber,
                    guarantees: Guarantees) -> Iterator[tuple[str, Request]]:
    """Checks that messages arrive once and in order. One without a definite outcome may arrive late or never.

    Around a gap on a cluster, publishers and subscribers change their master while the cluster bus still has older
    messages. One of those can arrive after a later one, or again at the subscriber's new master.
    """
    requests = {request.item: request for request in history}
    arrived: dict[int, float] = {}
    highest = 0
    for number, at in subscriber.deliveries:
        request = requests[number]
        if not _may_have_run(request):
            yield DUPLICATED, request
        elif number in arrived:
            if not (guarantees.is_cluster and any(arrived[number] <= gap.began <= at for gap in subscriber.gaps)):
                yield DUPLICATED, request
        elif (request.is_acknowledged and number < highest
              and not (guarantees.is_cluster and _was_warned(subscriber, request))):
            yield REORDERED, request
        arrived[number] = at
        highest = max(highest, number)
    if subscriber.wants_notices or guarantees.closes_subscribers:
        yield from ((MISSED, request) for request in history
                    if request.is_acknowledged and request.item not in arrived and not _was_warned(subscriber, request))


def _was_warned(subscriber: Subscriber, missed: Request) -> bool:
    """Whether a gap ended after the message was sent, and began before the next delivery or soon after the message."""
    resumed = next((each.at for each in subscriber.deliveries if each.number > missed.item), math.inf)
    latest = max(resumed, missed.answered + NOTICE_SECONDS)
    return any(gap.ended >= missed.sent and gap.began <= latest for gap in subscriber.gaps)


_CHECKS: dict[str, Callable[[list[Request], Any], Iterator[tuple[str, Request]]]] = {
    "set": _check_items, "counter": _check_counter, "queue": _check_queue, "transaction": _check_items,
    "script": _check_items, "session": _check_sessions, "lock": _check_locks}


def anomalies(client: Client, stored: Any, guarantees: Guarantees) -> list[Anomaly]:
    """`stored` is what `final_state.read` returns for this client."""
    if client.kind == "publish":
        return [Anomaly(name, client.key, request) for subscriber in stored
                for name, request in _check_messages(client.history, subscriber, guarantees)]
    return [Anomaly(name, client.key, request) for name, request in _CHECKS[client.kind](client.history, stored)
            if name != NOT_RESENT or guarantees.must_resend(request.action, request.answered - request.sent)]


def failures(clients: Iterable[Client], since: float = 0.0, until: float = math.inf) -> list[Request]:
    return [request for client in clients for request in client.history
            if request.answered and request.error and since < request.answered < until]


def longest_pause(clients: Iterable[Client], since: float) -> float:
    """The longest time from a request to the same client's next success, or to its last error."""
    longest = 0.0
    for client in clients:
        began = math.inf
        for request in (request for request in client.history if request.answered and request.answered > since):
            began = min(began, max(since, request.sent))
            longest = max(longest, request.answered - began)
            if request.is_acknowledged:
                began = math.inf
    return longest


def symptoms(found: list[Anomaly], clients: Iterable[Client], crashes: int, since: float = 0.0,
             until: float = math.inf, failovers: int = 0, stops: int = 0,
             excused: Collection[Request] = ()) -> Symptoms:
    """The anomalies, and these clients' error codes, beyond what the manual allows for this many crashes of masters.

    A crash affects the one request that a client has in flight: a non-idempotent command may return UNCERTAIN, and a
    popped job may be delivered again. Any other failover can cause the latter too. With exactly-once writes, a write
    that took no effect must not return UNCERTAIN. PUBLISH has no stamp, so a crash can always leave it uncertain.
    So can each of the `stops`, in which a master closes its connections without a handover.
    The errors of the `excused` requests do not count.
    """
    requests = collections.defaultdict(list)
    redeliveries = collections.Counter(each.key for each in found if each.name == REDELIVERED)
    for name, key, request in found:
        if name in ANOMALIES and (name != REDELIVERED or redeliveries[key] > max(crashes, failovers)):
            requests[name].append(request)
    for client in clients:
        allowed = crashes + (stops if client.kind == "publish" else 0)
        for request in failures([client], since, until):
            if request in excused:
                continue
            if request.code == "UNCERTAIN" and request.action not in NON_IDEMPOTENT_ACTIONS:
                requests[NOT_RETRIED].append(request)
            elif Anomaly(NOT_RESENT, client.key, request) in found:
                requests[NOT_RESENT].append(request)
            elif request.code == "UNCERTAIN" and allowed:
                allowed -= 1
            else:
                requests[request.code].append(request)
    return {name: ", ".join(f"{count} × {action}" for action, count in
                            collections.Counter(request.action for request in group).items())
            + (f" ({group[0].error})" if group[0].error else "") for name, group in requests.items()}

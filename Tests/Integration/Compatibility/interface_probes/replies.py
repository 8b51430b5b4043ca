# SPDX-License-Identifier: Apache-2.0
"""Commands, the shapes of their replies in RESP2 and RESP3, and error codes."""
import re
import time

from . import shapes, sources
from .lab import poll

# One conversation, in order. `NAME =` binds the first element of the reply, which later steps use as <NAME>.
# Recorded lines contain the text of their step: add steps, but do not reword or reorder the existing ones.
SESSION_STEPS = """
plain = SESSION.CREATE {data}
full = SESSION.CREATE {data} USER ann IDLE 5000 ABSOLUTE 9000 IP 192.0.2.1 BIND 192.0.2.0/24 ENFORCE META {}
watched = SESSION.CREATE {data} BIND 192.0.2.0/24 REPORT
SESSION.CREATE {data} ID <chosen>
SESSION.CREATE {other} ID <chosen>
SESSION.CREATE <oversized>
SESSION.CREATE {data} USER *
SESSION.CREATE {data} USER ann LIMIT 1 REJECT
SESSION.CREATE {data} USER bob
SESSION.CREATE {data} USER bob LIMIT 1 EVICT
SESSION.GET <plain>
SESSION.GET <plain> NOTOUCH FULL
SESSION.GET <full> IP 192.0.2.1
SESSION.GET <full> IP 192.0.2.1 FULL
SESSION.GET <full> IP 198.51.100.1
SESSION.GET <watched> IP 198.51.100.1
SESSION.GET <unknown>
SESSION.GET <unknown> REASON
SESSION.GET
SESSION.SET <plain> {other}
SESSION.SET <plain> {other} VERSION 1
SESSION.SET <plain> {data} VERSION 2 KEEPTTL
SESSION.SET <unknown> {data}
SESSION.TOUCH <plain>
SESSION.TOUCH <plain> IP 192.0.2.1 IDLE 5000 ABSOLUTE 9000 META {}
SESSION.TOUCH <unknown>
SESSION.BIND <watched> 192.0.2.7 REPORT
SESSION.BIND <watched> NONE
SESSION.BIND <unknown> NONE
token = SESSION.LOCK <plain> TTL 300000 WAIT 30000 RETRIES 3 SCOPE PROCESS
SESSION.LOCK <plain>
SESSION.SET <plain> {data} TOKEN <token>
SESSION.EXTEND <plain> <token> 300000
SESSION.UNLOCK <plain> <token>
SESSION.UNLOCK <plain> <token>
SESSION.EXTEND <plain> <token> 300000
SESSION.SET <plain> {other} TOKEN <token>
SESSION.LOCK <unknown>
last = SESSION.LOCK <plain> TTL 300000 WAIT 30000 GET SLIDE 60
SESSION.SET <plain> {data} TOKEN <last> UNLOCK
SESSION.UNLOCK <plain> <last> NOWAIT
SESSION.LIST ann
SESSION.LIST ann CURSOR 0 COUNT 10
SESSION.LIST nobody
SET attached {data} EX 5000
SESSION.ATTACH cat attached IP 192.0.2.1 META {}
SESSION.ATTACH cat missing
SESSION.LIST cat
SET imported {data} EX 5000
SESSION.IMPORT imported USER dan
SESSION.IMPORT missing
SESSION.IMPORT missing DATA {data} USER dan IFNOTREVOKED
SESSION.GET <plain> SLIDE 60
SESSION.SET <plain> {other} VERSION 1 MERGE {other}
SESSION.CREATE {data} USER fay LOGIN
SESSION.REGENERATE <unknown> ID <chosen>
SESSION.LOGIN ann OK
SESSION.LOGIN ann FAIL IP 192.0.2.1
SESSION.STATS USER ann
renewed = SESSION.REGENERATE <plain> GRACE 60000
SESSION.GET <plain> NOTOUCH
SESSION.REGENERATE <watched> USER eve LOGIN DATA {other}
SESSION.GET <watched> REASON
SESSION.SET <watched> {data}
SESSION.REGENERATE <unknown>
SESSION.DESTROY <renewed>
SESSION.GET <renewed> REASON
SESSION.DESTROY <unknown>
SESSION.KILL ann 000000000000000000000000
SESSION.LOGOUTALL ann EXCEPT <full>
SESSION.LOGOUTALL cat EXCEPT KEY attached
SESSION.LOGOUTALL ann
SESSION.STATS ACTIVE
SESSION.IN shop SESSION.CREATE {data} USER ann
SESSION.IN shop SESSION.GET <unknown> REASON
SESSION.STATS ACTIVE ALL
SESSION.SWEEP DRYRUN
SESSION.SWEEP RATE 5000 FOR 60 CURSOR 0
SESSION.SWEEP REMOVE PATTERN none:* DB 0
SESSION.SWEEP UPGRADE
SESSION.LOGOUTALL *
SESSION.UNKNOWN
HOLDFAST.PING
HOLDFAST.DURABILITY
HOLDFAST.DURABILITY REPLICATED REPLICAS 1 TIMEOUT 1
HOLDFAST.DURABILITY ASYNC
HOLDFAST.WATCH OFF
HOLDFAST.DRILL
HOLDFAST.UNKNOWN
PING
SELECT 0
FLUSHALL
CLIENT PAUSE 0
"""

# Replies with a varying number of rows, which clients read by field name.
SESSION_REPORTS = ["SESSION.STATS LOGINS <yesterday> <tomorrow>", "SESSION.STATS FAILURES <today> COUNT 5",
                   "SESSION.STATS DURATION", "SESSION.HELP", "SESSION.HELP GET", "HOLDFAST.LOCKS"]
DAEMON_REPORTS = ["HELLO", "HOLDFAST.CLIENTS", "HOLDFAST.CONFIG", "HOLDFAST.DOCTOR", "HOLDFAST.EVENTS",
                  "HOLDFAST.EVENTS SINCE 0 COUNT 1", "HOLDFAST.FAILOVERS", "HOLDFAST.FAILOVERS 1", "HOLDFAST.HELP",
                  "HOLDFAST.METRICS", "HOLDFAST.RELOAD", "HOLDFAST.STATUS", "HOLDFAST.TOP"]


def utc_day(offset=0):
    return time.strftime("%Y-%m-%d", time.gmtime(time.time() + offset * 86400))


def on_one_day(probe):
    """Returns the probe's lines from a run that did not cross midnight, when the login statistics start over."""
    day = utc_day()
    lines = list(probe(0))
    return lines if day == utc_day() else list(probe(1))


def _conversation(lab, protocol, attempt):
    # A Redis of its own makes every count in the replies predictable.
    daemon = lab.start_standalone(f"resp{protocol}-{attempt}")
    values = {"<unknown>": "0" * 64, "<chosen>": "c" * 64, "<oversized>": "x" * (5 << 20),
              "<yesterday>": utc_day(-1), "<today>": utc_day(), "<tomorrow>": utc_day(1)}
    with daemon.connect(protocol) as client:
        def call(step):
            # After a stall, locks answer NOMASTER until the master is verified again. Nothing was executed.
            return poll(lambda: client.call(*(values.get(word, word) for word in step.split())),
                        lambda reply: shapes.type_of(reply) != "error NOMASTER")

        seen = []
        for line in SESSION_STEPS.strip().splitlines():
            name, _, step = line.rpartition(" = ")
            reply = call(step)
            if name and isinstance(reply.content, (list, dict)):
                elements = reply.content.values() if reply.kind == "map" else reply.content
                values[f"<{name}>"] = next(iter(elements)).content
            label = step + " (again)" * seen.count(step)
            seen.append(step)
            yield from (f"{label} | RESP{protocol} {fact}" for fact in shapes.by_position(reply))

        hold_lock(daemon, "ann")
        for step in SESSION_REPORTS:
            yield from (f"{step} | RESP{protocol} {fact}" for fact in shapes.by_name(call(step)))


def hold_lock(daemon, user):
    """Creates a session with every optional attribute and locks it, so that reports have a row. Returns its id."""
    identifier = daemon.call("SESSION.CREATE", "{}", "USER", user, "IP", "192.0.2.1", "META", "{}").content["id"]
    daemon.call("SESSION.LOCK", identifier.content, "TTL", 300000, "WAIT", 30000)
    return identifier.content


def replies(lab):
    for protocol in (2, 3):
        yield from on_one_day(lambda attempt, protocol=protocol: _conversation(lab, protocol, attempt))
        with lab.replicated.connect(protocol) as client:
            client.call("GET", "key")
            for step in DAEMON_REPORTS:
                yield from (f"{step} | RESP{protocol} {fact}" for fact in shapes.by_name(client.call(*step.split())))

    with lab.replicated.connect() as watcher:
        watcher.call("HOLDFAST.WATCH")
        lab.replicated.call("HOLDFAST.RELOAD")
        push = watcher.read()
        yield f"HOLDFAST.WATCH | RESP3 {push.kind} of {len(push.content)}: {push.content[0].content}"
        yield from (f"HOLDFAST.WATCH | RESP3 {fact}" for fact in shapes.by_name(push.content[1], "$[1]"))
    for name in re.findall(r"(?m)^(\w+):", lab.replicated.call("INFO", "holdfast").content):
        yield f"INFO holdfast | {name}"
    for name in re.findall(r"([\w-]+)=", lab.replicated.call("CLIENT", "INFO").content):
        yield f"CLIENT INFO | {name}"


def commands(lab):
    for name in lab.standalone.call("COMMAND", "LIST").content:
        yield name.content.upper()


def error_codes(lab):
    """The codes that exist. Most of them are also provoked in the replies' conversation."""
    for body in sources.find_all(r"(?s)\benum (?:ErrorWord|ErrorCode|SwitchoverDelay)\b[^{]*\{(.*?)\n\}"):
        yield from re.findall(r'case \w+ = "([A-Z]+)"', body)
    for step in ("GET key", "SESSION.CREATE {data}", "HOLDFAST.PING"):
        reply = lab.masterless.call(*step.split())
        yield from (f"{step} without a master | {fact}" for fact in shapes.by_position(reply))

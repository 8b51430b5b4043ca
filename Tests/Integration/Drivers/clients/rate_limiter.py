# SPDX-License-Identifier: Apache-2.0
"""A sliding-window rate limiter, whose script records each request under the microsecond that TIME returns.

Since Redis 7.2, TIME does not advance inside a transaction. Requests that shared one would count as a single request.
"""
import contextlib
import os
import sys

import session as common

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import resp

WINDOW_SECONDS = 600
SCRIPT = """
local limit, window = tonumber(ARGV[1]), tonumber(ARGV[2])
local seconds, microseconds = unpack(redis.call('TIME'))
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', seconds - window)
if redis.call('ZCARD', KEYS[1]) < limit then
  redis.call('ZADD', KEYS[1], seconds, seconds .. ':' .. microseconds)
  redis.call('EXPIRE', KEYS[1], window)
  return 1
end
return 0
"""


def burst(socket, request, clients, pipelined=1, rounds=1):
    """In each round, all clients send before any of them reads. Returns the replies."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(resp.Connection(socket, timeout=25.0, database=1)) for _ in range(clients)]
        replies = []
        for _ in range(rounds):
            for connection in connections:
                connection.send(resp.encode(*request) * pipelined)
            replies += [connection.reply() for connection in connections for _ in range(pipelined)]
        return replies


def session(socket, name):
    (digest,) = burst(socket, ("SCRIPT", "LOAD", SCRIPT), clients=1)
    for command, script, load in (("EVAL", SCRIPT, {"clients": 30, "rounds": 20}),
                                  ("EVALSHA", digest, {"clients": 3, "pipelined": 200})):
        replies = burst(socket, (command, script, 1, f"{name}:{command}", 100, WINDOW_SECONDS), **load)
        common.check(f"admitted and rejected with {command}", (replies.count(1), replies.count(0)), (100, 500))


def loop(socket, name):
    def one_round(number):
        limit = 5
        replies = burst(socket, ("EVAL", SCRIPT, 1, f"loop:{name}:{number}", limit, WINDOW_SECONDS), 4, pipelined=2)
        yield "rounds 1"
        errors = [reply for reply in replies if isinstance(reply, resp.ErrorReply)]
        for error in errors:
            yield f"{'unsure' if common.documented(error) else 'error'} {error}"
        # A request that ran twice would use up the limit early. So may one whose outcome is unknown.
        common.check_between("admitted", replies.count(1), limit - len(errors), limit)
    return one_round


common.main("-", session, loop)

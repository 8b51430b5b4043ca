# SPDX-License-Identifier: Apache-2.0
"""Clients that use redis-py, one thread each. load.py describes the argument and the output."""
import itertools
import json
import os
import sys
import threading
import time
from typing import Any

import redis
from redis.backoff import ExponentialBackoff, NoBackoff
from redis.cluster import ClusterNode
from redis.exceptions import RedisClusterException
from redis.retry import Retry
from redis.sentinel import Sentinel

ERRORS = (redis.RedisError, RedisClusterException)


def connect(plan: dict[str, Any], number: int) -> redis.Redis | redis.RedisCluster:
    never = Retry(NoBackoff(), 0)
    if sockets := plan["sockets"]:
        # The settings that the README recommends.
        return redis.Redis(unix_socket_path=sockets[number % len(sockets)], socket_timeout=25, retry=never, protocol=2)
    options = {"socket_timeout": plan["timeout"], "socket_connect_timeout": plan["timeout"], "retry": never,
               "protocol": 2}
    if not plan["sentinels"]:
        return redis.RedisCluster(startup_nodes=[ClusterNode(*each) for each in plan["nodes"]], **options)
    sentinels = Sentinel([tuple(each) for each in plan["sentinels"]], sentinel_kwargs=options)
    return sentinels.master_for(plan["master"], **options)


def report(outcome: str, number: int, detail: str) -> None:
    # One system call, so that the lines of different clients do not mix.
    os.write(sys.stdout.fileno(), f"{time.monotonic()} {number} {outcome} {detail}\n".encode())


def work(plan: dict[str, Any], number: int) -> None:
    client = connect(plan, number)
    # Retries wrap the whole call, so that each attempt asks the sentinels. With the client's own `retry` option, a
    # command that is already running keeps reconnecting to the old master, which would flatter Holdfast.
    retry = Retry(ExponentialBackoff(base=0.01, cap=0.1), 200 if plan["retries"] else 0, ERRORS)

    def call(*command: object) -> None:
        retry.call_with_retry(lambda: client.execute_command(*command), lambda _: None)

    for sequence in itertools.count():
        time.sleep((number * plan["interval"] / plan["clients"] - time.monotonic()) % plan["interval"])
        key = f"{plan['prefix']}:{number}:{sequence}"
        try:
            call("SETEX", key, 3600, "x" * plan["bytes"])
            report("written", number, key)
            call("GET", key)
        except ERRORS as error:
            report("failed", number, " ".join(f"{type(error).__name__}: {error}".split())[:60])


def main() -> None:
    plan = json.loads(sys.argv[1])
    for number in range(plan["clients"]):
        threading.Thread(target=work, args=(plan, number)).start()


if __name__ == "__main__":
    main()

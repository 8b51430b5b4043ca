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
from redis.retry import Retry
from redis.sentinel import Sentinel


def connect(plan: dict[str, Any], number: int) -> redis.Redis:
    never = Retry(NoBackoff(), 0)
    if sockets := plan["sockets"]:
        # The settings that the README recommends.
        return redis.Redis(unix_socket_path=sockets[number % len(sockets)], socket_timeout=25, retry=never, protocol=2)
    options = {"socket_timeout": plan["timeout"], "socket_connect_timeout": plan["timeout"], "protocol": 2}
    sentinels = Sentinel([tuple(each) for each in plan["sentinels"]], sentinel_kwargs={**options, "retry": never})
    if not plan["retries"]:
        return sentinels.master_for(plan["master"], retry=never, **options)
    return sentinels.master_for(
        plan["master"], retry=Retry(ExponentialBackoff(base=0.01, cap=0.25), 60),
        retry_on_error=[redis.ConnectionError, redis.TimeoutError, redis.ReadOnlyError], **options)


def report(outcome: str, number: int, detail: str) -> None:
    # One system call, so that the lines of different clients do not mix.
    os.write(sys.stdout.fileno(), f"{time.monotonic()} {number} {outcome} {detail}\n".encode())


def work(plan: dict[str, Any], number: int) -> None:
    client = connect(plan, number)
    for sequence in itertools.count():
        time.sleep((number * plan["interval"] / plan["clients"] - time.monotonic()) % plan["interval"])
        key = f"{plan['prefix']}:{number}:{sequence}"
        try:
            client.execute_command("SETEX", key, 3600, "x" * plan["bytes"])
            report("written", number, key)
            client.get(key)
        except redis.RedisError as error:
            report("failed", number, " ".join(f"{type(error).__name__}: {error}".split())[:60])


def main() -> None:
    plan = json.loads(sys.argv[1])
    for number in range(plan["clients"]):
        threading.Thread(target=work, args=(plan, number)).start()


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: Apache-2.0
"""The apps of the upgrade test. None retries or reconnects, and each checks that its requests run exactly once."""
import itertools
import threading

import resp
from topology import wait_until

PATH = "/run/holdfast/holdfast.sock"
# On a cluster, these hash tags belong to the first, second and third shard.
TAGS = ("{b}", "{c}", "{a}")
# Between rounds, so that the apps leave dpkg some CPU time.
PAUSE_SECONDS = 0.005
ROUNDS = 20


def connect(path=PATH):
    return resp.Connection(path, timeout=60)


def expect(got, expected):
    if got != expected:
        raise AssertionError(f"got {got!r}, expected {expected!r}")


# Each app is a generator that yields after every round of requests.
def counter(redis):
    for count in itertools.count(1):
        for tag in TAGS:
            expect(redis.call("INCR", f"{tag}counter"), count)
        yield


def pipeline(redis):
    for start in itertools.count(1, 10):
        counts = range(start, start + 10)
        replies = redis.pipeline([("INCR", f"{tag}pipeline") for _ in counts for tag in TAGS])
        expect(replies, [count for count in counts for _ in TAGS])
        yield


def transaction(redis):
    for count in itertools.count(1):
        replies = redis.pipeline([("MULTI",), ("INCR", "{b}debit"), ("DECR", "{b}credit"), ("EXEC",)])
        expect(replies, [b"OK", b"QUEUED", b"QUEUED", [count, -count]])
        yield


def script(redis):
    digest = redis.call("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
    for count in itertools.count(1):
        expect(redis.call("EVALSHA", digest, 1, "script"), count)
        yield


def job_queue(worker):
    with connect() as producer:
        for job in itertools.count():
            worker.send(resp.encode("BLPOP", "jobs", 0))
            producer.call("RPUSH", "jobs", job)
            expect(worker.reply(), [b"jobs", b"%d" % job])
            yield


def locked_session(redis):
    session = redis.call("SESSION.CREATE", 1, "USER", "ann")[0]
    for version in itertools.count(1):
        token = redis.call("SESSION.LOCK", session, "TTL", 120_000, "WAIT", 20_000)[0]
        expect(redis.call("SESSION.GET", session)[:3], [b"%d" % version, version, b"ann"])
        expect(redis.call("SESSION.SET", session, version + 1, "VERSION", version, "TOKEN", token), version + 1)
        expect(redis.call("SESSION.UNLOCK", session, token), 1)
        yield


def lock_without_wait(redis):
    """Such a lock is refused without a master, but must not be while the new daemon is looking for one."""
    for number in itertools.count():
        session = f"{number:064x}"
        token = redis.call("SESSION.LOCK", session, "TTL", 120_000)[0]
        expect(redis.call("SESSION.UNLOCK", session, token), 1)
        yield


def login_and_logout(redis):
    while True:
        anonymous = redis.call("SESSION.CREATE", "cart")[0]
        session = redis.call("SESSION.REGENERATE", anonymous, "USER", "bob")[0]
        expect(redis.call("SESSION.GET", session)[0], b"cart")
        expect(redis.call("SESSION.LOGOUTALL", "bob")[0], 1)
        expect(redis.call("SESSION.GET", session), None)
        yield


def connection_per_request(_):
    for count in itertools.count(1):
        with connect() as redis:
            expect(redis.call("INCR", "connections"), count)
        yield


APPS = (counter, pipeline, transaction, script, job_queue, locked_session, lock_without_wait, login_and_logout,
        connection_per_request)


class Load:
    """Runs every app in its own thread while the block runs. An app stops at its first failure."""

    def __init__(self, apps=APPS, path=PATH, pause=PAUSE_SECONDS):
        self._path, self._pause = path, pause
        self.rounds = dict.fromkeys(apps, 0)
        self.failures = {}
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(app,), daemon=True) for app in apps]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join(70)

    def wait_for_progress(self):
        before = dict(self.rounds)
        wait_until(f"{ROUNDS} more rounds of every app",
                   lambda: all(app in self.failures or self.rounds[app] >= before[app] + ROUNDS for app in before), 120)

    def _run(self, app):
        try:
            with connect(self._path) as redis:
                for _ in app(redis):
                    self.rounds[app] += 1
                    if self._stopping.wait(self._pause):
                        return
        except Exception as error:
            self.failures[app] = f"{app.__name__}, round {self.rounds[app] + 1}: {error!r}"

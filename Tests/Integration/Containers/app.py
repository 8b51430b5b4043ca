# SPDX-License-Identifier: Apache-2.0
"""The app in the container `your-app`.

    app.py load           sends requests until shortly after SIGTERM, and prints its progress and every failure
    app.py COMMAND ...    sends one command and prints the reply
"""
import signal
import sys
import time

import resp

SOCKET = "/run/holdfast/holdfast.sock"
# Like a web server that finishes its requests, the app still needs Holdfast after SIGTERM.
DRAIN_SECONDS = 2


def connect():
    return resp.Connection(SOCKET, timeout=30)


def load():
    deadline = time.monotonic() + 900

    def drain(*_):
        nonlocal deadline
        deadline = time.monotonic() + DRAIN_SECONDS

    signal.signal(signal.SIGTERM, drain)
    connection, rounds = None, 0
    while time.monotonic() < deadline:
        try:
            connection = connection or connect()
            # Only idempotent commands: any other may get UNCERTAIN when the master crashes.
            replies = connection.pipeline([("SET", f"key:{n}", rounds) for n in range(20)] + [("GET", "key:0")])
            for reply in replies:
                if isinstance(reply, resp.ErrorReply):
                    print("failed:", reply)
            rounds += 1
            if rounds % 20 == 0:
                print("progress")
        except OSError as error:
            print("failed:", repr(error))
            connection = None
        time.sleep(0.01)
    print("stopped")


if sys.argv[1] == "load":
    load()
else:
    print(connect().call(*sys.argv[1:]))

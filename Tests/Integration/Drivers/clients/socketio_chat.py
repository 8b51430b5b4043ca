# SPDX-License-Identifier: Apache-2.0
"""A chat on two Socket.IO servers that share their rooms through Redis, with a WebSocket client on each."""
import logging
import threading
from importlib.metadata import version

import session as common

try:
    import socketio
    from werkzeug.serving import make_server
except ImportError as error:
    common.skip(f"pip install 'python-socketio[client]' werkzeug redis: {error}")

TIMEOUT_SECONDS = 25
# The crash and the restart each interrupt the subscriptions once, and Redis keeps no messages.
GAPS_MAX = 2
complaints = common.Complaints("chat", logging.ERROR)


def join(socket, channel):
    """Starts a server, and returns a client that is in its room."""
    manager = socketio.RedisManager(f"unix://{socket}?db=1", channel=channel, logger=logging.getLogger("chat"))
    server = socketio.Server(async_mode="threading", client_manager=manager)
    server.on("connect", lambda sid, _: server.enter_room(sid, "lobby"))
    server.on("say", lambda sid, message: server.emit("message", message, room="lobby", skip_sid=sid))
    listener = make_server("127.0.0.1", 0, socketio.WSGIApp(server), threaded=True)
    threading.Thread(target=listener.serve_forever, daemon=True).start()
    client = socketio.Client(reconnection=False, handle_sigint=False, request_timeout=TIMEOUT_SECONDS)
    client.connect(f"http://127.0.0.1:{listener.port}", transports=["websocket"], wait_timeout=TIMEOUT_SECONDS)
    return client


class Chat:
    def __init__(self, socket, name):
        self.sender, self.receiver = join(socket, name), join(socket, name)
        self.sent, self.received, self.arrival = 0, [], threading.Condition()
        self.receiver.on("message", self._receive)
        # A server subscribes in the background, after its first client has connected.
        self.send_until_delivered()

    def _receive(self, number):
        with self.arrival:
            self.received.append(number)
            self.arrival.notify()

    def send(self, seconds):
        """Returns whether the next message reached the other server's client in time."""
        self.sent += 1
        self.sender.call("say", self.sent, timeout=TIMEOUT_SECONDS)
        with self.arrival:
            return self.arrival.wait_for(lambda: self.sent in self.received, seconds)

    def send_until_delivered(self):
        """Returns the messages that were lost before one arrived."""
        first = self.sent + 1
        common.check("a message arrived", any(self.send(1) for _ in range(TIMEOUT_SECONDS)), True)
        # The library repeats a PUBLISH that failed, although subscribers may have the message.
        retries = sum("Cannot publish" in text for text in complaints.found)
        common.check_between("repeated messages", len(self.received) - len(set(self.received)), 0, retries)
        return [number for number in range(first, self.sent) if number not in self.received]


def session(socket, name):
    chat = Chat(socket, name)
    for number in range(10):
        common.check(f"message {number} arrived", chat.send(TIMEOUT_SECONDS), True)
    common.check("logged errors", complaints.found, [])


def loop(socket, name):
    chat, gaps = Chat(socket, name), []

    def one_round(_):
        if lost := chat.send_until_delivered():
            gaps.append(lost)
            common.check_between("gaps in the messages", len(gaps), 1, GAPS_MAX)
            yield f"unsure {len(lost)} messages were lost with a subscription"
        yield "rounds 1"
    return one_round


logging.getLogger("werkzeug").setLevel(logging.ERROR)
common.main(version("python-socketio"), session, loop)

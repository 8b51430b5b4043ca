# SPDX-License-Identifier: Apache-2.0
"""Several daemons on one host, sockets of other kinds that systemd hands over, and a socket's file that is removed."""
import os
import urllib.request

import resp
from manager import SERVICE, SOCKET, DropIn, journal, main_pid, output, show, systemctl, wait_for_entry, wait_for_status
from operator_view import FILE, edit, holdfast
from topology import HOST, wait_until

PATH = "/run/holdfast/holdfast.sock"
SHOP = "holdfastd@shop.service"
SHOP_PATH = "/run/holdfast/shop.sock"
TCP_PORT = 6390
TCP_SECRET = "a-password-for-tcp"
STARTED = "MESSAGE_ID=007de80821054ace8c0cb47e18e8a7cd"


def call(path, *command, timeout=45):
    with resp.Connection(path, timeout=timeout) as connection:
        return connection.call(*command)


def figures(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
        return answer.read().decode()


def holder(folder):
    with open(f"{folder}/lock", encoding="ascii") as file:
        return int(file.read())


def instances(_, check):
    """A second daemon of the template beside the first: each with its own socket, settings, state and figures."""
    with open(FILE, encoding="utf-8") as file:
        text = file.read()
    with open("/etc/holdfast/shop.yaml", "w", encoding="utf-8") as file:
        file.write(text.replace("9736", "9737"))
    systemctl("start", "holdfastd@shop.socket")
    with resp.Connection(PATH, timeout=45) as kept:
        check("the first daemon serves", kept.call("SET", "both", "1") == b"OK")
        check("holdfastd@shop serves beside it", call(SHOP_PATH, "GET", "both") == b"1")
        wait_until("an active instance", lambda: show("ActiveState", SHOP) == "active")
        pids = main_pid(), int(show("MainPID", SHOP))
        check("they are two processes with a state directory each",
              (holder("/var/lib/holdfast"), holder("/var/lib/holdfast/shop")) == pids, pids)
        check("holdfast reaches either", [holdfast("ping", "--socket", path)[0] for path in (PATH, SHOP_PATH)] == [0, 0])
        check("and so do those who collect figures", all("holdfast_clients" in figures(port) for port in (9736, 9737)))

        systemctl("restart", SHOP)
        check("the instance is restarted, the first one is not touched",
              main_pid() == pids[0] and int(show("MainPID", SHOP)) != pids[1]
              and kept.call("GET", "both") == b"1" and call(SHOP_PATH, "GET", "both") == b"1")
    shop = int(show("MainPID", SHOP))
    with resp.Connection(SHOP_PATH, timeout=45) as kept:
        check("the instance serves", kept.call("GET", "both") == b"1")
        systemctl("restart", SERVICE)
        check("the first one is restarted, the instance is not touched",
              int(show("MainPID", SHOP)) == shop and kept.call("GET", "both") == b"1" and call(PATH, "GET", "both") == b"1")

    with DropIn("TimeoutStopSec=3s", unit=SHOP):
        found = ["stop-timeout-short" in holdfast("doctor", "--json", "--socket", path)[1] for path in (PATH, SHOP_PATH)]
        check("doctor reads each daemon's own unit", found == [False, True], found)

    # A third daemon that is told to use the first one's state.
    result = output("runuser", "-u", "holdfastd", "--", "env", "STATE_DIRECTORY=/var/lib/holdfast",
                    "/usr/bin/holdfastd", "--listen", "/tmp/third.sock", check=False)
    check("two daemons with one state directory are refused", f"in use by another holdfastd (pid {main_pid()})" in result,
          result)
    systemctl("stop", "holdfastd@shop.socket", SHOP)


def tcp_socket(_, check):
    """A TCP socket that systemd opens is the TCP entrance, with its password, or none at all."""
    def listening_on(address):
        return DropIn(f"ListenStream={address}:{TCP_PORT}", unit=SOCKET, section="Socket")
    systemctl("stop", SERVICE, SOCKET)
    with listening_on("0.0.0.0"):
        systemctl("start", SOCKET)
        try:
            call((HOST, TCP_PORT), "SET", "open", "1", timeout=5)
            check("a TCP socket that no setting names serves nobody", False, "SET was answered")
        except (OSError, resp.ErrorReply):
            check("a TCP socket that no setting names serves nobody", True)
        reason = f"{SOCKET} listens on 0.0.0.0:{TCP_PORT}, but tcp.address is not set"
        wait_until("the reason in the journal",
                   lambda: reason in output("journalctl", "-q", "--no-pager", "-u", SERVICE, check=False))
        check("and it is said why", True)
        systemctl("stop", SOCKET, SERVICE)
    # A unit that nothing refers to any more is forgotten, and its failure with it.
    output("systemctl", "reset-failed", SERVICE, check=False)

    with open("/etc/holdfast/tcp-password", "w", encoding="ascii") as file:
        file.write(TCP_SECRET)
    output("chown", "root:holdfastd", "/etc/holdfast/tcp-password")
    os.chmod("/etc/holdfast/tcp-password", 0o640)
    former = edit(lambda text: text + f"tcp:\n  address: 127.0.0.1:{TCP_PORT}\n"
                  "  passwordFile: /etc/holdfast/tcp-password\n")
    try:
        with listening_on("127.0.0.1"):
            systemctl("start", SOCKET)
            with resp.Connection((HOST, TCP_PORT), timeout=45) as connection:
                connection.send(resp.encode("GET", "both"))
                check("one that tcp.address names asks for the password",
                      str(connection.reply()).startswith("NOAUTH"))
                check("and serves with it", connection.call("AUTH", TCP_SECRET) == b"OK"
                      and connection.call("GET", "both") == b"1")
            check("the Unix-domain socket asks for none", call(PATH, "GET", "both") == b"1")
            message = journal(STARTED)[-1]["MESSAGE"]
            check("the start line names both", f" serves {PATH} and 127.0.0.1:{TCP_PORT}," in message, message)
            systemctl("stop", SOCKET, SERVICE)
    finally:
        edit(lambda _: former)
    systemctl("start", SOCKET, SERVICE)
    wait_for_status(f"master {HOST}:")


def removed_socket(_, check):
    os.unlink(PATH)
    entry = wait_for_entry(f"HOLDFAST_SOCKET={PATH}", "PRIORITY=3")
    check("a removed socket is told, and what to do", f"systemctl restart {SOCKET}" in entry["MESSAGE"], entry)
    systemctl("restart", SOCKET)
    check("that makes it again", call(PATH, "GET", "both") == b"1")
    wait_for_status(f"master {HOST}:")


STEPS = (instances, tcp_socket, removed_socket)

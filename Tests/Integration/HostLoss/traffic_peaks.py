# SPDX-License-Identifier: Apache-2.0
"""Checks that the apps' own traffic makes no node slow, although it fills the master's link."""
import contextlib
import random
import subprocess
import threading
import time

from apps import CALM_SECONDS, App, clients_of, start_apps, stop_and_check, wait_for_writes
from hostlab import oracle
from hostlab.lab import SERVER_HOSTS, HostLab
from hostlab.oracle import Symptoms

import resp

BLAMED = "a healthy node was blamed"
LOADS = ("large replies", "large writes", "fan-out")
UPLINK = ("rate", "40mbit", "burst", "16k", "latency", "100ms")
# Each request makes the master send this much, which takes 80 ms. Together they use 70% of the link.
BURST_BYTES, BURSTS_PER_SECOND, SENDER_COUNT = 400_000, 9, 4
SUBSCRIBER_COUNT = 8
# Several times as long as a slow master keeps its role.
PEAK_SECONDS = 40


def _limit_uplink(host: str, number: int) -> None:
    """Loops the host's packets through a queue in the router. On the host, TCP would keep that queue short."""
    entry, table, mac = f"queue{number}", 200 + number, "02:00:00:00:01:00"
    commands = (f"link add {entry} address {mac} arp off up type veth peer name {entry}end address {mac}",
                f"link set {entry}end up", f"route add default dev {entry} table {table}",
                f"rule add priority 40 iif {entry}end lookup main", f"rule add priority 50 from {host} lookup {table}")
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)
    subprocess.run(["tc", "qdisc", "add", "dev", entry, "root", "tbf", *UPLINK], check=True)


def _prepare(load: str, lab: HostLab, app: App, stack: contextlib.ExitStack) -> tuple[object, ...]:
    key = f"{lab.key_prefix}peak"
    if load == "large replies":
        app.call("SET", key, "x" * BURST_BYTES)
        return "GET", key
    if load == "large writes":
        return "SET", key, "x" * (BURST_BYTES // 2)

    def discard(connection: resp.Connection) -> None:
        with contextlib.suppress(OSError):
            while connection.socket.recv(1 << 20):
                pass

    for _ in range(SUBSCRIBER_COUNT):
        connection = stack.enter_context(app.connect())
        connection.call("SSUBSCRIBE", key)
        threading.Thread(target=discard, args=(connection,), daemon=True).start()
    return "SPUBLISH", key, "x" * (BURST_BYTES // (SUBSCRIBER_COUNT + 2))


def check(load: str, lab: HostLab, settings: list[str]) -> Symptoms:
    for number, host in enumerate(SERVER_HOSTS):
        _limit_uplink(host, number)
    apps, began = start_apps(lab, settings, settings), time.monotonic()

    def send(command: tuple[object, ...], generator: random.Random) -> None:
        due = time.monotonic()
        with apps[0].connect() as connection:
            while (due := due + generator.expovariate(BURSTS_PER_SECOND / SENDER_COUNT)) < began + PEAK_SECONDS:
                time.sleep(max(0, due - time.monotonic()))
                connection.pipeline([command])

    with contextlib.ExitStack() as stack:
        command = _prepare(load, lab, apps[0], stack)
        senders = [threading.Thread(target=send, args=(command, random.Random(seed)), daemon=True)
                   for seed in range(SENDER_COUNT)]
        for sender in senders:
            sender.start()
        for sender in senders:
            sender.join()
    wait_for_writes(apps, CALM_SECONDS)
    blamed = [line for app in apps for line in lab.log_of(app.name, 1000).splitlines() if "much slower" in line]
    if blamed or lab.promotions():
        return {BLAMED: f"{len(lab.promotions())} promotions; {blamed}"}
    return oracle.symptoms(stop_and_check(lab, apps), clients_of(apps), crashes=0, since=began)

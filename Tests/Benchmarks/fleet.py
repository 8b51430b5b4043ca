# SPDX-License-Identifier: Apache-2.0
"""See `fleet`."""
import os
import selectors
import socket
import statistics
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "Integration", "Drivers"))
import cpu  # noqa: E402
import resp  # noqa: E402
import topology  # noqa: E402

PAUSE = 0.05  # between a client's requests
SAMPLE = 0.25
WINDOW = 4.0  # "around a failover"
IDLE = 10.0
OWN = ("cmdstat_set",)  # the clients' commands


class Clients(threading.Thread):
    """One client for each daemon, which writes and waits for the reply."""

    def __init__(self, paths):
        super().__init__(daemon=True)
        self.selector = selectors.DefaultSelector()
        self.waiting, self.longest, self.errors, self.replies = {}, 0.0, 0, 0
        self.is_over = False
        self.due = []
        for path in paths:
            client = socket.socket(socket.AF_UNIX)
            client.connect(path)
            self.selector.register(client, selectors.EVENT_READ)
            self.due.append((time.monotonic() + PAUSE * len(self.due) / len(paths), client))

    def run(self):
        while not self.is_over:
            now = time.monotonic()
            while self.due and self.due[0][0] <= now:
                _, client = self.due.pop(0)
                self.waiting[client] = time.monotonic()
                client.sendall(resp.encode("SET", f"fleet:{client.fileno()}", "x" * 100, "EX", 600))
            wait = max(0.0, self.due[0][0] - now) if self.due else PAUSE
            for key, _ in self.selector.select(wait):
                reply, now = key.fileobj.recv(4096), time.monotonic()
                self.longest = max(self.longest, now - self.waiting.pop(key.fileobj))
                self.errors += not reply.startswith(b"+OK")
                self.replies += 1
                self.due.append((now + PAUSE, key.fileobj))

    def take(self):
        """The longest wait and the errors since the last call; who waits still counts with what it has waited."""
        waits = [time.monotonic() - since for since in list(self.waiting.values())]
        result = max([self.longest, *waits]), self.errors
        self.longest, self.errors = 0.0, 0
        return result


class Server:
    """A sentinel's or node's counters, read again and again on one connection."""

    def __init__(self, port, is_sentinel):
        self.port, self.is_sentinel = port, is_sentinel
        self.name = f"{'sentinel' if is_sentinel else 'node'} {port}"
        self.connection = None
        self.samples = []

    def sample(self):
        try:
            self.connection = self.connection or resp.Connection((topology.HOST, self.port), timeout=2.0)
            text = self.connection.call("INFO", "stats" if self.is_sentinel else "commandstats").decode()
            times = self.connection.call("INFO", "cpu").decode()
        except (OSError, resp.ErrorReply):
            self.connection = None  # a promotion closes it, and a killed one is gone
            return
        lines = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
        if self.is_sentinel:
            calls = {"commands": int(lines["total_commands_processed"])}
        else:
            calls = {name[len("cmdstat_"):]: int(value.split(",")[0].split("=")[1]) for name, value in lines.items()
                     if name.startswith("cmdstat_") and name not in OWN}
        # This program's own questions are two a sample.
        name = "commands" if self.is_sentinel else "info"
        calls[name] = calls.get(name, 0) - 2 * len(self.samples)
        seconds = sum(float(line.split(":")[1]) for line in times.splitlines()
                      if line.startswith(("used_cpu_sys:", "used_cpu_user:")))
        self.samples.append((time.monotonic(), sum(calls.values()), seconds, calls))

    def rate(self, since):
        """Commands and CPU seconds a second."""
        first, last = [s for s in self.samples if s[0] >= since][0], self.samples[-1]
        return tuple((last[i] - first[i]) / (last[0] - first[0]) for i in (1, 2))

    def busiest(self, since):
        """The most commands in any WINDOW, the CPU seconds of that one, and which commands they were."""
        most = (0, 0.0, {})
        samples = [s for s in self.samples if s[0] >= since]
        for index, first in enumerate(samples):
            for last in samples[index:]:
                if last[0] - first[0] > WINDOW + SAMPLE / 2:
                    break
                if last[1] - first[1] >= most[0]:
                    calls = {name: count - first[3].get(name, 0) for name, count in last[3].items()}
                    most = last[1] - first[1], last[2] - first[2], calls
        return most


class Watch(threading.Thread):
    def __init__(self, servers):
        super().__init__(daemon=True)
        self.servers = servers

    def run(self):
        while True:
            for server in self.servers:
                server.sample()
            time.sleep(SAMPLE)


def sentinel_events(lab):
    """How often the sentinels have tried to fail over, and how often one has promoted a replica."""
    text = "".join(lab.log_of(f"sentinel{number}", sys.maxsize) for number in (1, 2, 3))
    return text.count("+try-failover"), text.count("+promoted-slave")


def is_replaced(lab):
    """Whether a sentinel names another master than the one that was adopted: there was a second failover."""
    return any(int(port) != lab.master_port for _, port in lab.named_masters())


def start_daemons(lab, count, more):
    """Starts daemons with the recommended settings, followed by the arguments in `more`."""
    settings = [word for setting in lab.recommended_settings() for word in ("--set", setting)]
    paths = [os.path.join(lab.folder, f"h{number}.sock") for number in range(count)]
    daemons = []
    for number, path in enumerate(paths):
        # At a site no sentinel waits for a core behind the hundred daemons that its own events wake. One that does
        # asks for votes so late that the others have begun too, and nobody is elected.
        daemons.append(lab.run(f"holdfastd{number}", "nice", [
            "nice", "-n", "19", topology.holdfastd_program(), "--listen", path, *lab.backend_options(),
            *settings, *more]))
        topology.wait_until("holdfastd", lambda path=path: topology.ask(path, "SET", "ready", "1", "EX", 60) == b"OK")
    return paths, daemons


def main(arguments):
    count = int(arguments[0]) if arguments else 100
    rounds = int(arguments[1]) if len(arguments) > 1 else 3
    lab = topology.Topology()
    lab.variation = [word for word in arguments[2:] if word.startswith("--no-")]
    more = [word for word in arguments[2:] if word not in lab.variation]
    lab.start_replicated()
    servers = [Server(port, True) for port in lab.sentinels] + [Server(port, False) for port in lab.ports]
    Watch(servers).start()
    began = time.monotonic()
    time.sleep(IDLE)
    alone = {server: server.rate(began) for server in servers}
    paths, daemons = start_daemons(lab, count, more)
    time.sleep(8)  # what starts is in a hurry
    began = time.monotonic()
    time.sleep(IDLE)
    print(f"{count} hosts, idle: commands a second from each host, and CPU of a core in all")
    for server in servers:
        commands, share = server.rate(began)
        print(f"  {server.name}: {(commands - alone[server][0]) / count:5.2f}  {100 * share:5.1f} %")
    results = {"planned": [], "kill": []}
    for number in range(rounds):
        if number:
            # A daemon declines fast failover for the third failover in ten minutes.
            for daemon in daemons:
                daemon.terminate()
                daemon.wait(30)
            paths, daemons = start_daemons(lab, count, more)
        clients = Clients(paths)
        clients.start()
        for kind, waits in results.items():
            time.sleep(5)
            clients.take()
            began = time.monotonic()
            used, stolen = cpu.process_seconds(*daemons), cpu.stolen_seconds()
            old, before = lab.master_port, sentinel_events(lab)
            if kind == "planned":
                lab.command_failover()
            else:
                lab.kill_master()
            lab.adopt_new_master()
            time.sleep(WINDOW)
            longest, errors = clients.take()
            waits.append(longest)
            took = time.monotonic() - began
            print(f"{kind}: longest wait {longest:.2f} s, {errors} errors; a daemon took "
                  f"{1000 * (cpu.process_seconds(*daemons) - used) / count:.0f} ms of CPU in {took:.1f} s, "
                  f"the hypervisor {(cpu.stolen_seconds() - stolen) / took:.2f} cores")
            tries, promotions = (now - then for now, then in zip(sentinel_events(lab), before))
            # Sentinels that begin at the same moment may split the vote, and try again much later.
            print(f"  sentinels: {tries} tries, {promotions} promotions")
            print(f"  most commands from each host in {WINDOW:g} s, and CPU of a core")
            for server in servers:
                commands, seconds, calls = server.busiest(began - 0.5)
                names = sorted((name for name in calls if calls[name] >= count), key=calls.get, reverse=True)
                print(f"  {server.name}: {(commands - alone[server][0] * WINDOW) / count:5.1f}  "
                      f"{100 * seconds / WINDOW:5.1f} %  "
                      + ("" if server.is_sentinel else
                         " ".join(f"{name} {calls[name] / count:.1f}" for name in names)))
            if is_replaced(lab):
                lab.adopt_new_master()
            if kind == "kill":
                lab.restart_node(old)
            lab.wait_until_redundant()
        clients.is_over = True
        clients.join(10)
    for kind, waits in results.items():
        print(f"{kind}: median of the longest waits {statistics.median(waits):.2f} s "
              f"({min(waits):.2f} to {max(waits):.2f})")
    lab.stop()


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except topology.Missing as error:
        sys.exit(str(error))

# SPDX-License-Identifier: Apache-2.0
"""See `sessions`: hand-over of locks, the cost of a session's cycle, ten parallel phpredis requests."""
import os
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "Integration", "Drivers"))
import cpu  # noqa: E402
import resp  # noqa: E402
import topology  # noqa: E402
from process_lab import ProcessLab  # noqa: E402

ROUNDS = 5
CYCLES = 3000
CLIENTS = 20
COST_ROUNDS, COST_TURNS, COST_CLIENTS = 7, 300, 50
if "--short" in sys.argv:
    COST_TURNS = 60
UNLOCK = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"
WRITE = ("if redis.call('get',KEYS[1])~=ARGV[1] then return 0 end "
         "redis.call('set',KEYS[2],ARGV[2],'ex',7200) return 1")
PHP = r"""
ini_set('session.save_handler','redis'); ini_set('session.save_path',$argv[1]);
ini_set('redis.session.locking_enabled','1'); ini_set('session.use_cookies','0'); ini_set('session.cache_limiter','');
if ($argv[3]) ini_set('redis.session.lock_retries',$argv[3]);
session_id('abcdefghijklmnopqrstuvwxyz'); time_sleep_until((float)$argv[2]); $t=microtime(true);
if (!@session_start()) { echo "failed\n"; exit; }
usleep(5000); $_SESSION['n']=($_SESSION['n']??0)+1; $n=$_SESSION['n']; @session_write_close();
echo "$n ".round((microtime(true)-$t)*1000,1)."\n";
"""


def median(values):
    return statistics.median(values)


class Lab(ProcessLab):
    """A Sentinel deployment, and the proxies in front of it."""

    def __init__(self):
        super().__init__(passwords={})
        self.variation = [word for word in sys.argv[1:] if word.startswith("--no-")]
        self.start_replicated()
        self.port = self.master_port

    def holdfast(self, name, *settings):
        proxy = self.start_holdfastd(name, [*self.recommended_settings(), *settings])
        return proxy.socket, proxy.process

    def haproxy(self):
        program, path = shutil.which("haproxy"), os.path.join(self.folder, "h.sock")
        if not program:
            return None
        config = os.path.join(self.folder, "h.cfg")
        with open(config, "w", encoding="ascii") as file:
            file.write("global\n nbthread 1\ndefaults\n mode tcp\n timeout connect 1s\n timeout client 1h\n"
                       f" timeout server 1h\nlisten redis\n bind unix@{path}\n server r 127.0.0.1:{self.port}\n")
        process = self.run("haproxy", program, ["haproxy", "-db", "-f", config])
        topology.wait_until("haproxy", lambda: topology.ask(path, "PING"))
        return path, process


def handover(path):
    """Ten waiters on a killed process' lock: when each is served, in milliseconds after the kill."""
    with resp.Connection(path, timeout=30) as first:
        key = first.call("SESSION.CREATE", "x")[0].decode()
        child = os.fork()
        if child == 0:
            holder = resp.Connection(path)
            holder.call("SESSION.LOCK", key, "TTL", 600000, "WAIT", 10000)
            time.sleep(600)
            os._exit(0)
        topology.wait_until("the holder", lambda: is_busy(first, key))
        times, threads = [], []

        def wait():
            with resp.Connection(path, timeout=60) as connection:
                token = connection.call("SESSION.LOCK", key, "WAIT", 60000)[0]
                times.append(time.monotonic())
                connection.call("SESSION.UNLOCK", key, token)

        for _ in range(10):
            threads.append(threading.Thread(target=wait))
            threads[-1].start()
        time.sleep(0.3)
        killed = time.monotonic()
        os.kill(child, signal.SIGKILL)
        for thread in threads:
            thread.join()
        os.waitpid(child, 0)
    return [(t - killed) * 1000 for t in sorted(times)]


def is_busy(connection, key):
    try:
        connection.call("SESSION.UNLOCK", key, connection.call("SESSION.LOCK", key)[0])
    except resp.ErrorReply as error:
        return str(error).startswith("LOCKBUSY")
    return False


def native_cycle(connection, key):
    token = connection.call("SESSION.LOCK", key)[0]
    data = connection.call("SESSION.GET", key)[0]
    connection.call("SESSION.SET", key, bytes(reversed(data)), "TOKEN", token)
    connection.call("SESSION.UNLOCK", key, token)


def raw_cycle(connection, key):
    connection.call("SET", key + ".lock", "token", "NX", "PX", 10000)
    data = connection.call("GET", key) or b"x" * 300
    connection.call("EVAL", WRITE, 2, key + ".lock", key, "token", bytes(reversed(data)))
    connection.call("EVAL", UNLOCK, 1, key + ".lock", "token")


def cycles(path, process, cycle, make):
    """CPU-microseconds of the proxy and wall time for each cycle, with a session for each of the clients."""
    connections = [resp.Connection(path, timeout=30) for _ in range(CLIENTS)]
    keys = [make(c) for c in connections]
    for connection, key in zip(connections, keys):
        cycle(connection, key)
    before, began = cpu.process_seconds(process), time.monotonic()

    def work(connection, key):
        for _ in range(CYCLES // CLIENTS):
            cycle(connection, key)

    threads = [threading.Thread(target=work, args=pair) for pair in zip(connections, keys)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    used, took = cpu.process_seconds(process) - before, time.monotonic() - began
    for connection in connections:
        connection.close()
    return used / CYCLES * 1e6, took / CYCLES * 1e6


def redis_cpu(port):
    """CPU-seconds of Redis' main thread, which all hosts share."""
    text = topology.ask(("127.0.0.1", port), "INFO", "cpu").decode()
    fields = dict(line.split(":") for line in text.split("\r\n") if ":" in line)
    return float(fields["used_cpu_sys_main_thread"]) + float(fields["used_cpu_user_main_thread"])


def command_costs(hosts, port):
    """What commands cost Redis and the daemons in each round, in CPU-microseconds: 50 clients, 300 B."""
    connections, others = ([resp.Connection(path, timeout=30) for _ in range(COST_CLIENTS)] for path, _ in hosts)
    processes = [process for _, process in hosts]
    sessions = [c.call("SESSION.CREATE", "x" * 300, "USER", f"user{i}")[0].decode()
                for i, c in enumerate(connections)]
    for number, connection in enumerate(connections):
        connection.call("SET", f"plain{number}", "x" * 300)
    turn = 0

    def data():
        return f"{turn:08}" + "x" * 292

    commands = {
        "GET": lambda i: ("GET", f"plain{i}"),
        "SETEX": lambda i: ("SETEX", f"plain{i}", 7200, data()),
        "SESSION.GET": lambda i: ("SESSION.GET", sessions[i]),
        "SESSION.SET, changed": lambda i: ("SESSION.SET", sessions[i], data()),
        "SESSION.SET, unchanged": lambda i: ("SESSION.SET", sessions[i], "the same" * 37),
        "SESSION.CREATE": lambda i: ("SESSION.CREATE", data()),
        "SESSION.SET, one session": lambda i: ("SESSION.SET", sessions[0], f"{i:02}" + data()[:-2]),
    }
    # A load is the commands that each client sends in a turn, and the clients' connections in that turn.
    loads = {name: ([command], lambda: connections) for name, command in commands.items()}
    split = [pair[number % 2] for number, pair in enumerate(zip(connections, others))]
    loads["SETEX, two hosts"] = [commands["SETEX"]], lambda: split
    loads["SESSION.SET, one session, two hosts"] = [commands["SESSION.SET, one session"]], lambda: split
    # Each page view of a session goes to the host that did not serve the previous one.
    for name, steps in (("plain page view, two hosts", ("GET", "SETEX")),
                        ("page view, unchanged, two hosts", ("SESSION.GET", "SESSION.SET, unchanged")),
                        ("page view, changed, two hosts", ("SESSION.GET", "SESSION.SET, changed"))):
        loads[name] = [commands[step] for step in steps], lambda: others if turn % 2 else connections

    def run(load, turns):
        nonlocal turn
        steps, clients = load
        before = redis_cpu(port), cpu.process_seconds(*processes)
        for _ in range(turns):
            turn += 1
            for command in steps:
                for number, connection in enumerate(clients()):
                    connection.send(resp.encode(*command(number)))
                for connection in clients():
                    if isinstance(reply := connection.reply(), resp.ErrorReply):
                        raise reply
        return redis_cpu(port) - before[0], cpu.process_seconds(*processes) - before[1]

    costs = {who: {name: [] for name in loads} for who in ("Redis", "holdfastd")}
    for _ in range(COST_ROUNDS):
        for name, load in loads.items():
            run(load, 2)  # the first turns only make things known
            for rounds, seconds in zip(costs.values(), run(load, COST_TURNS)):
                rounds[name].append(seconds / COST_TURNS / COST_CLIENTS * 1e6)
    for connection in connections + others:
        connection.close()
    return costs


def print_costs(costs):
    for who, rounds in costs.items():
        for name, values in rounds.items():
            base = "GET" if name in ("GET", "SESSION.GET", "SESSION.SET, unchanged") else "SETEX"
            if name.endswith("two hosts"):
                base = "plain page view, two hosts" if "page view" in name else "SETEX, two hosts"
            ratios = sorted(value / other for value, other in zip(values, rounds[base]))
            print(f"CPU of {who} for {name}: {median(values):.2f} us, {median(ratios):.2f} times {base} "
                  f"({ratios[0]:.2f} to {ratios[-1]:.2f})")


def replication_bytes(path, port):
    """What a changed SESSION.SET and a SETEX of 300 B send to a replica."""
    def offset():
        text = topology.ask(("127.0.0.1", port), "INFO", "replication").decode()
        return int(text.split("master_repl_offset:")[1].split()[0])

    with resp.Connection(path, timeout=30) as app:
        session = app.call("SESSION.CREATE", "x" * 300, "USER", "u")[0]
        app.call("SESSION.GET", session)
        sizes = []
        for words in (("SESSION.SET", session), ("SETEX", b"session:" + session, 7200)):
            before = offset()
            for turn in range(500):
                app.call(*words, f"{turn:08}" + "x" * 292)
            sizes.append((offset() - before) / 500)
    print(f"replication: SESSION.SET {sizes[0]:.0f} B, SETEX {sizes[1]:.0f} B, {sizes[0] / sizes[1]:.2f} times")


def site_cycles(path, process):
    """A site's requests, a read and a changed write each: how many of the plain ones' number a second are native."""
    def native(connection, key):
        connection.call("SESSION.SET", key, connection.call("SESSION.GET", key)[0][::-1])

    def plain(connection, key):
        connection.call("SETEX", key, 7200, (connection.call("GET", key) or b"x" * 300)[::-1])

    def login(connection):
        return connection.call("SESSION.CREATE", "y" + "x" * 299, "USER", os.urandom(4).hex(), "IDLE", 2)[0]

    ratios = sorted(cycles(path, process, plain, lambda c: os.urandom(32).hex())[1]
                    / cycles(path, process, native, login)[1] for _ in range(COST_ROUNDS))
    print(f"a site's cycle: {median(ratios):.2f} of plain keys' throughput ({ratios[0]:.2f} to {ratios[-1]:.2f})")


def locks_between_hosts(paths):
    """Two requests of 5 ms under one lock, at two hosts; and a waiter beside three clients of another host."""
    session = topology.ask(paths[0], "SESSION.CREATE", "x")[0]
    turns = []

    def work(connection, name, seconds):
        token = connection.call("SESSION.LOCK", session, "WAIT", 10000, "RETRIES", 100000)[0]
        turns.append(name)
        time.sleep(seconds)
        connection.call("SESSION.UNLOCK", session, token)

    def together(works):
        threads = [threading.Thread(target=each) for each in works]
        began = time.monotonic()
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return (time.monotonic() - began) * 1000

    def repeat(connection, name, count):
        return lambda: [work(connection, name, 0.005) for _ in range(count)]

    near, far = [resp.Connection(paths[0], timeout=30) for _ in range(3)], resp.Connection(paths[1], timeout=30)
    times = sorted(together([repeat(near[0], "a", 1), repeat(far, "b", 1)]) for _ in range(41))
    turns.clear()
    together([repeat(connection, "a", 100) for connection in near] + [repeat(far, "b", 30)])
    longest = max(len(run) for run in "".join(turns).split("b")[:-1])
    print(f"two hosts, two requests of 5 ms: {median(times):.1f} ms in all ({times[0]:.1f} to {times[-1]:.1f}); "
          f"a waiter is kept out for at most {longest} turns of another host")


def php_requests(save_path, retries=""):
    start = time.time() + 0.6
    runs = [subprocess.Popen(["php", "-r", PHP, save_path, str(start), retries], stdout=subprocess.PIPE, text=True)
            for _ in range(10)]
    lines = [run.communicate()[0].split() for run in runs]
    good = [line for line in lines if len(line) == 2]
    return max([int(line[0]) for line in good] or [0]), max([float(line[1]) for line in good] or [0.0])


def main():
    lab = Lab()
    try:
        path, process = lab.holdfast("native")
        second = lab.holdfast("other")
        print_costs(command_costs([(path, process), second], lab.port))
        if "--costs" in sys.argv:
            return
        site_cycles(path, process)
        locks_between_hosts([path, second[0]])
        times = [handover(path) for _ in range(ROUNDS)]
        steps = [b - a for run in times for a, b in zip(run, run[1:])]
        print(f"killed holder: the first of ten waiters is served after {median([t[0] for t in times]):.2f} ms, "
              f"each next one {median(steps):.2f} ms later, all after {median([t[-1] for t in times]):.1f} ms")

        peers = {"holdfast, native": (path, process, native_cycle,
                                      lambda c: c.call("SESSION.CREATE", "x" * 300)[0].decode()),
                 "holdfast, raw commands": (path, process, raw_cycle, lambda c: os.urandom(8).hex())}
        if other := lab.haproxy():
            peers["haproxy, raw commands"] = (*other, raw_cycle, lambda c: os.urandom(8).hex())
        results = {name: [] for name in peers}
        for _ in range(ROUNDS):
            for name, peer in peers.items():
                results[name].append(cycles(*peer))
        for name, values in results.items():
            print(f"{name}: lock, get, set, unlock in 4 round trips: proxy {median([v[0] for v in values]):.1f} "
                  f"CPU-us a cycle")

        if shutil.which("php"):
            held, _ = lab.holdfast("held", "locks.prefixes=PHPREDIS_SESSION", "locks.scope=connection",
                                   "locks.maxWaitMilliseconds=20000")
            for name, save, retries in [
                    ("plain Redis, phpredis' defaults", f"tcp://127.0.0.1:{lab.port}?database=1", ""),
                    ("plain Redis, 2000 retries", f"tcp://127.0.0.1:{lab.port}?database=1", "2000"),
                    ("holdfast holds them", f"unix://{held}?database=1&read_timeout=25", "")]:
                runs = []
                for _ in range(ROUNDS):
                    topology.ask(("127.0.0.1", lab.port), "FLUSHALL")
                    runs.append(php_requests(save, retries))
                print(f"{name}: {median([r[0] for r in runs])} of 10 increments counted, "
                      f"the longest request {median([r[1] for r in runs]):.0f} ms")
        replication_bytes(path, lab.port)
    finally:
        lab.stop()


if __name__ == "__main__":
    main()

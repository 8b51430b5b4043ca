# SPDX-License-Identifier: Apache-2.0
"""Runs every client against one holdfastd: a session's work each, then all of them while the master is killed, and then
while holdfastd is restarted. Each is set as its page in Sources/Documentation/frameworks advises.

    python3 drivers.py [--plain | --table | --cluster] [--quick | --rest] [NAME ...]

--cluster on a Redis Cluster, where the master of one shard is killed
--plain   against a Redis' own Unix socket, without the kill: shows that the tests themselves are right
--table   both, and prints the results as a table
--quick   only a few clients from small Debian packages
--rest    only the clients that --quick omits
NAME      only drivers whose name contains it

A client's program is called in two ways, and tells its results on standard output, line by line:

    PROGRAM session SOCKET NAME            version TEXT; exit 0, or 1 with the reason on standard error,
                                           or 77 with what is missing
    PROGRAM loop SOCKET NAME STOPFILE      until the file is there. ack KEY [VALUE]: a write was acknowledged;
                                           gone KEY: a delete was; open KEY: one is sent;
                                           error TEXT: what an app's user would see;
                                           unsure TEXT: UNCERTAIN, EXECABORT or a subscription's end, and
                                           the client did what the README says about it;
                                           lost TEXT: the connection was lost, which only a restart explains;
                                           longest MILLISECONDS: of a whole round

A loop pauses for DRIVER_PAUSE_SECONDS after each round.
"""
import os
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace

import generated
import table
import topology
from cluster_topology import ClusterTopology
from process_lab import poll

HERE = os.path.dirname(os.path.abspath(__file__))
SESSION_SECONDS = 120
BAD_INPUT_SECONDS = 240
AFTERWARDS_SECONDS = 2.0  # of load after all sentinels have agreed, and after holdfastd's restart
# With the long tier's pause, twelve loops saturate two cores. More go in groups, each with its own master to kill.
PAUSE_SECONDS, LOOPS_AT_ONCE = (0.003, 12) if topology.IS_LONG_TIER else (0.1, 18)
ROUNDS_MIN = 20 if topology.IS_LONG_TIER else 5  # after the kill
ROUNDS_AFTER_RESTART_MIN = 3
# How drivers call a lost or refused connection.
CONNECTION_LOST = re.compile(
    r"EPIPE|ECONNRESET|ECONNREFUSED|Broken pipe|Connection (lost|refused|reset|closed)|closed (the|by)|went away|"
    r"Socket closed|read error on connection|socket error on|Error while (reading|writing)|EOF", re.IGNORECASE)
QUICK = ("redis-cli", "phpredis", "phpredis sessions", "guide's example, php")
# The second is for the caches of Django and Laravel.
CLUSTER_SETTINGS = ["cluster.databases=fold", "cluster.splitTransactions=true"]
# cluster_apps.py runs the job queues with their settings for a cluster. The bad input assumes a single master, and
# redis-benchmark's time limit is too short for a debug build that routes by slot.
NOT_ON_CLUSTER = ("RQ", "Celery", "bad input", "redis-benchmark")


@dataclass
class Driver:
    name: str
    command: list
    environment: dict = field(default_factory=dict)
    seconds: int = SESSION_SECONDS
    loops: bool = True
    needs_holdfastd: bool = False
    # Requests that a restart of holdfastd may cost it: one that it sends just as its connection is closed, where it
    # sends nothing again. Other numbers are explained on its page.
    restart_errors: int = 1
    version: str = ""
    failures: list = field(default_factory=list)
    skipped: str = ""
    notes: list = field(default_factory=list)
    load: dict = field(default_factory=dict)  # What the loop under the kill counted.
    process: subprocess.Popen = None
    output: str = ""
    session_seconds: float = 0.0

    def key(self):
        return self.name.replace(" ", "-").replace(",", "").replace("'", "")

    def arguments(self, mode, *others):
        return [self.command[0], os.path.join(HERE, self.command[1]), mode, *others]


def readme(language, **environment):
    """The guide's own example in this language (Sources/Documentation/reference/session-commands.md)."""
    return Driver(f"guide's example, {language}", [sys.executable, "clients/readme.py"],
                  {"README_LANGUAGE": language, **environment}, needs_holdfastd=True)


def shipped(name, interpreter, ending, **environment):
    """A driver of Sources/Drivers. The conformance suite kills a master under these."""
    return Driver(f"Holdfast's own, {name}", [interpreter, f"clients/holdfast_sessions.{ending}"], environment,
                  needs_holdfastd=True, loops=False)


def python(name, program, **environment):
    return Driver(name, [sys.executable, f"clients/{program}.py"], environment)


def php(name, program, **environment):
    return Driver(name, ["php", f"clients/{program}.php"], environment)


def redis_py(protocol, parser, name="redis-py", **environment):
    return python(f"{name}, RESP{protocol}, {parser}", "redis_py",
                  DRIVER_PROTOCOL=str(protocol), DRIVER_PARSER=parser, **environment)


def all_drivers():
    node = {"NODE_PATH": "/usr/share/nodejs"}
    return [
        Driver("redis-cli", ["bash", "clients/redis_cli.sh"]),
        Driver("redis-benchmark", ["bash", "clients/redis_benchmark.sh"]),
        *[redis_py(protocol, parser) for protocol in (2, 3) for parser in ("python", "hiredis")],
        # The port is refused while nobody listens; only the Unix-domain socket is systemd's.
        replace(redis_py(3, "python", "redis-py over TLS", DRIVER_TLS="1"), restart_errors=100),
        python("Django", "django_sessions", DRIVER_BACKEND="django"),
        python("django-redis", "django_sessions", DRIVER_BACKEND="django_redis"),
        python("Flask-Session", "flask_sessions"),
        python("starsessions", "starlette_sessions"),
        python("RQ", "rq_jobs"),
        # Its broker and its results have a connection each.
        replace(python("Celery", "celery_tasks"), restart_errors=2),
        python("Socket.IO", "socketio_chat"),
        python("rate limiter", "rate_limiter"),
        php("phpredis", "phpredis"),
        php("phpredis sessions", "phpredis_sessions"),
        php("phpredis sessions, locking", "phpredis_sessions", DRIVER_LOCKING="1"),
        php("predis", "predis"),
        php("Laravel, phpredis", "laravel", DRIVER_CLIENT="phpredis"),
        php("Laravel, predis", "laravel", DRIVER_CLIENT="predis"),
        php("Symfony, phpredis", "symfony"),
        # Four at once on one connection.
        Driver("node-redis", ["node", "clients/node_redis.js"], node, restart_errors=4),
        Driver("ruby-redis", ["ruby", "clients/ruby_redis.rb"]),
        Driver("redis-rack", ["ruby", "clients/redis_rack.rb"]),
        Driver("Go, redigo", ["bash", "clients/redigo.sh"]),
        Driver("Perl's Redis", ["perl", "clients/perl_redis.pl"]),
        readme("php"),
        readme("js", **node),
        readme("python"),
        readme("ruby"),
        *[shipped(*row, **environment) for row, environment in (
            (("Django", sys.executable, "py"), {"DRIVER_FRAMEWORK": "django"}),
            (("Django, locking", sys.executable, "py"), {"DRIVER_FRAMEWORK": "django", "DRIVER_LOCKING": "1"}),
            (("Flask", sys.executable, "py"), {"DRIVER_FRAMEWORK": "flask"}),
            (("Flask, locking", sys.executable, "py"), {"DRIVER_FRAMEWORK": "flask", "DRIVER_LOCKING": "1"}),
            (("PHP", "php", "php"), {}), (("Express", "node", "js"), node), (("Rack", "ruby", "rb"), {}))],
        # Debian's are older than PyPI's, and their redis-py too.
        *[shipped(f"{name}, Debian's", "/usr/bin/python3", "py", DRIVER_FRAMEWORK=name.lower())
          for name in ("Django", "Flask")],
        replace(php("Holdfast's own, Laravel", "holdfast_laravel"), needs_holdfastd=True, loops=False),
        # Hardly a driver, and alone with the daemon: it may wear it out.
        Driver("bad input", [sys.executable, "bad_input.py"], {}, BAD_INPUT_SECONDS, loops=False),
    ]


def quick_drivers():
    """The clients for --quick. They need only redis-tools, python3-redis, php-cli and php-redis."""
    debian = Driver("redis-py, Debian's", ["/usr/bin/python3", "clients/redis_py.py"],
                    {"DRIVER_PROTOCOL": "2", "DRIVER_PARSER": "python"})
    return [*(driver for driver in all_drivers() if driver.name in QUICK), debian]


def start(driver, arguments, output, lab):
    environment = {**os.environ, **driver.environment, **lab.environment(), "DRIVER_PAUSE_SECONDS": str(PAUSE_SECONDS),
                   "PYTHONUNBUFFERED": "1", "PYTHONFAULTHANDLER": "1"}
    driver.process = subprocess.Popen(arguments, env=environment, stdin=subprocess.DEVNULL,
                                      stdout=output, stderr=subprocess.PIPE, text=True, errors="replace")


def finish(driver, seconds):
    """Waits for it to end and returns its complaint and exit status; ends it where it takes too long."""
    try:
        _, complaint = driver.process.communicate(timeout=seconds)
    except subprocess.TimeoutExpired:
        # Python says where it hangs.
        driver.process.send_signal(signal.SIGABRT)
        try:
            _, complaint = driver.process.communicate(timeout=5)
        except subprocess.TimeoutExpired:
            complaint = ""  # A child of its own holds the pipe.
        driver.process.kill()
        places = [line.strip() for line in complaint.splitlines() if re.match(r"\s*File |.*[Tt]hread 0x", line)]
        return f"not done within {seconds:g} s" + "".join(f" / {place}" for place in places[:40]), 1
    lines = complaint.strip().splitlines()
    if driver.name != "bad input":  # That one has a line for each failure; the others end with a stack trace.
        lines = ([line for line in lines if "Error" in line] or lines)[-1:]
    return " / ".join(lines), driver.process.returncode


def run_session(driver, lab):
    path, began = os.path.join(lab.folder, driver.key() + ".session"), time.monotonic()
    with open(path, "w+", encoding="utf-8", errors="replace") as output:
        try:
            start(driver, driver.arguments("session", lab.socket, driver.key()), output, lab)
        except FileNotFoundError:
            driver.skipped = f"no {driver.command[0]} in PATH"
            return
        complaint, status = finish(driver, driver.seconds)
        driver.session_seconds = time.monotonic() - began
        output.seek(0)
        for word, _, rest in (line.rstrip("\n").partition(" ") for line in output):
            if word == "version":
                driver.version = rest
            elif word == "note":
                driver.notes.append(rest)
    if status == 77:
        driver.skipped = complaint
    elif status != 0:
        driver.failures.append(complaint or f"exit status {status}")


def under_load(drivers, lab):
    """Starts all loops, kills the master, later restarts holdfastd, and lets the loops go on for a while each time.

    Returns their output files, how long each was at the restart, and the master's address.
    """
    stop_file, files, marks = os.path.join(lab.folder, "stop"), {}, {}
    for driver in drivers:
        path = os.path.join(lab.folder, driver.key() + ".loop")
        files[driver.name] = path
        with open(path, "w", encoding="utf-8") as output:
            start(driver, driver.arguments("loop", lab.socket, driver.key(), stop_file), output, lab)
    address = lab.master_address()
    try:
        # The slowest starts are those of the interpreters; each must have done something before the kill.
        wait_for_rounds(drivers, files, dict.fromkeys(files, 0), 2)
        at_kill = {name: os.path.getsize(path) for name, path in files.items()}
        if not lab.plain:
            lab.kill_master()
            began = time.monotonic()
            address = lab.wait_for_new_master()
            print(f"   the new master is known {time.monotonic() - began:.1f} s after the kill")
        go_on(drivers, files, at_kill, ROUNDS_MIN)
        if not lab.plain:
            marks = {name: os.path.getsize(path) for name, path in files.items()}
            print(f"   holdfastd is restarted in {lab.restart_holdfastd():.1f} s")
            go_on(drivers, files, marks, ROUNDS_AFTER_RESTART_MIN)
    finally:
        with open(stop_file, "w", encoding="ascii"):
            pass
        for driver in drivers:
            complaint, status = finish(driver, 30)
            if status != 0:
                driver.failures.append(f"under load: {complaint or f'exit status {status}'}")
    if isinstance(lab, ClusterTopology):
        return files, marks, lab.master_address()
    if not lab.plain and (last := lab.wait_for_new_master()) != address:
        print(f"   then they named another one: {address[1]}, now {last[1]}")
        address = last
    return files, marks, address


def wait_for_rounds(drivers, files, marks, rounds):
    """Waits until each driver that is still running has done `rounds` rounds past its mark."""
    def has_gone_on(driver):
        with open(files[driver.name], "rb") as file:
            file.seek(marks[driver.name])
            return words(file.read())[1] >= (rounds if driver.name != "redis-benchmark" else 1)

    def all_have_gone_on():
        pending[:] = [d for d in pending if d.process.poll() is None and not has_gone_on(d)]
        return not pending
    pending = list(drivers)
    try:
        poll(f"{rounds} rounds", all_have_gone_on, seconds=60.0)
    except RuntimeError as error:
        for driver in pending:
            driver.failures.append(f"stalled under load: {error}")
        raise RuntimeError(f"{error} of {'; '.join(driver.name for driver in pending)}") from error


def go_on(drivers, files, marks, rounds):
    """Keeps the load up after a fault. A driver that stalls fails, and the others continue."""
    # Not a wait for a condition: errors that come late must have time to show.
    time.sleep(AFTERWARDS_SECONDS)
    try:
        wait_for_rounds(drivers, files, marks, rounds)
    except RuntimeError:
        pass


def words(text):
    """What a loop told, by its words."""
    told = {word: [] for word in ("ack", "gone", "error", "unsure", "lost", "rounds", "longest")}
    for word, _, rest in (line.partition(" ") for line in text.decode(errors="replace").splitlines()):
        if word in told:
            told[word].append(rest)
    return told, len(told["ack"]) + sum(int(number) for number in told["rounds"])


def judge(driver, path, mark, address):
    """Errors that the client saw, and acknowledged writes that the data lacks. `mark`: where the restart began in the
    file; None: nothing was killed and nothing restarted."""
    with open(path, "rb") as file:
        text = file.read()
    told, rounds = words(text if mark is None else text[:mark])
    unsure, errors = told["unsure"], told["error"] + told["lost"]
    if mark is None:
        errors, unsure = errors + unsure, []  # There was nothing to be unsure about.
    if errors:
        driver.failures.append(f"{len(errors)} errors during the failover, the first: {errors[0][:300]}")
    after = judge_restart(driver, text[mark:]) if mark is not None else 0
    expected, longest = {}, 0
    for word, _, rest in (line.partition(" ") for line in text.decode(errors="replace").splitlines()):
        if word == "ack":
            key, _, value = rest.partition(" ")
            expected[key] = value.encode() or True
        elif word == "gone":
            expected[rest] = None
        elif word == "open":
            expected.pop(rest, None)
        elif word == "longest":
            longest = int(rest)
    if rounds < (ROUNDS_MIN if expected else 1):
        driver.failures.append(f"only {rounds} rounds under load")
    lost = missing(expected, address)
    if lost:
        driver.failures.append(
            f"{len(lost)} of {len(expected)} acknowledged writes are not there, the first: {lost[0]}")
    driver.notes.append(f"{rounds} rounds" + (f", longest {longest} ms" if longest else "")
                        + (f", {len(unsure)} unsure, the first: {unsure[0][:100]}" if unsure else "")
                        + (f", {after} errors at the restart" if after else ""))
    driver.load = {"rounds": rounds, "errors": len(errors), "unsure": len(unsure), "lost": len(lost),
                   "longest": longest, "after": after}


def judge_restart(driver, text):
    """The errors that the client saw in and after the restart: of few requests, about their connection. It must have
    gone on."""
    told, rounds = words(text)
    errors = told["error"] + told["lost"][1:]
    others = [error for error in errors if not CONNECTION_LOST.search(error)]
    if others or len(errors) > driver.restart_errors:
        first = (others or errors)[0]
        driver.failures.append(f"{len(errors)} errors at holdfastd's restart, the first: {first[:300]}")
    if rounds < (ROUNDS_AFTER_RESTART_MIN if driver.name != "redis-benchmark" else 1):
        driver.failures.append(f"only {rounds} rounds after holdfastd's restart")
    return len(errors)


def missing(expected, address):
    keys, lost = list(expected), []
    with topology.connect(address, database=1) as connection:
        for first in range(0, len(keys), 500):
            chunk = keys[first:first + 500]
            replies = connection.pipeline([command for key in chunk
                                           for command in (("GET", key), ("TTL", key))])
            for key, value, ttl in zip(chunk, replies[::2], replies[1::2]):
                if expected[key] is True:
                    right = value is not None
                else:
                    right = value == expected[key]
                if not right:
                    lost.append(f"{key} is {value!r}")
                elif value is not None and ttl <= 0:
                    lost.append(f"{key} has no TTL")
    return lost


def report(driver):
    result, reason = "PASS", "; ".join(driver.notes)
    if driver.failures:
        result, reason = "FAIL", "; ".join(driver.failures + driver.notes)
    elif driver.skipped:
        result, reason = "SKIPPED", driver.skipped
    print(f"{result:8}{driver.name:34}{driver.version or '-':34}{driver.session_seconds:4.1f} s  {reason}",
          flush=True)
    return result


def start_topology(plain, cluster, tolerates_stalls=False):
    """One whose restart closes connections, as in a container: drivers must find their way back by themselves."""
    lab = topology.Topology(plain=True) if plain else generated.deployment(cluster)
    if cluster:
        lab.settings += CLUSTER_SETTINGS
    lab.keeps_connections = False
    if tolerates_stalls:
        # A client that never reads makes Redis allocate 1 GiB of replies, which can block it for seconds. A failover
        # or a timeout would then fail other clients' commands, correctly.
        lab.down_after_milliseconds = 30_000
        lab.settings += ["redis.commandTimeoutMilliseconds=30000", "failover.waitMilliseconds=40000"]
    lab.start()
    return lab


def selection(options, names):
    drivers = quick_drivers() if "--quick" in options else all_drivers()
    return [d for d in drivers if not ("--rest" in options and d.name in QUICK)
            and (not names or any(n in d.name for n in names))]


def through(drivers, plain, cluster):
    """Runs the drivers against one kind of server; returns them and the words reported about them."""
    drivers = [d for d in drivers if not (plain and d.needs_holdfastd)]
    if cluster:
        drivers = [d for d in drivers if d.name not in NOT_ON_CLUSTER]
    print(f"== {'Plain Redis' if plain else 'holdfastd'}")
    lab = start_topology(plain, cluster, tolerates_stalls=True)
    began = time.monotonic()
    loops = [d for d in drivers if d.loops]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda driver: run_session(driver, lab), loops))
    print(f"   sessions done in {time.monotonic() - began:.1f} s")
    for driver in drivers:
        if not driver.loops:
            run_session(driver, lab)
    print(f"   examples and bad input done in {time.monotonic() - began:.1f} s")
    ended = lab.ended()
    loops = [d for d in loops if not d.skipped]
    groups = -(-len(loops) // LOOPS_AT_ONCE)
    for number in range(groups if not ended else 0):
        began = time.monotonic()
        lab.stop()
        lab = start_topology(plain, cluster)
        kill_phase(loops[number::groups], lab)
        print(f"   group {number + 1} of {groups} under load done in {time.monotonic() - began:.1f} s", flush=True)
        ended = ended or lab.ended()
    lab.stop()
    results = [report(driver) for driver in drivers]
    if ended:
        print(f"FAIL    the server ended by itself, {ended}")
        results.append("FAIL")
    return drivers, results


def main():
    options, names = [a for a in sys.argv[1:] if a.startswith("--")], [a for a in sys.argv[1:] if a[:2] != "--"]
    both, results, done = "--table" in options, [], {}
    quick = "--quick" in options
    if both and (names or quick or "--rest" in options):
        print("--table is about all drivers: give no names, --quick or --rest")
        return 2
    if quick:
        os.environ["HOLDFAST_DRIVERS_TCP"] = "0"  # None of these clients uses TLS.
    try:
        for plain in (True, False) if both else ("--plain" in options,):
            done[plain], found = through(selection(options, names), plain, "--cluster" in options)
            results += found
    except topology.Missing as missing_program:
        print(f"SKIPPED: {missing_program}")
        return 77 if os.environ.get("CI") != "true" else 1
    except RuntimeError as error:
        print(f"FAIL: the topology did not start: {error}")
        return 1
    if both:
        table.write(done[True], done[False])
    counts = {word: results.count(word) for word in ("PASS", "FAIL", "SKIPPED")}
    print(f"{counts['PASS']} passed, {counts['FAIL']} failed, {counts['SKIPPED']} skipped")
    strict = os.environ.get("CI") == "true"
    return 1 if counts["FAIL"] or not counts["PASS"] or (strict and counts["SKIPPED"]) else 0


def kill_phase(drivers, lab):
    if not drivers:
        return
    try:
        files, marks, address = under_load(drivers, lab)
        for driver in drivers:
            judge(driver, files[driver.name], marks.get(driver.name), address)
        if not lab.plain and any(driver.load["lost"] for driver in drivers):
            print(f"Lost writes were looked for on port {address[1]}. What was logged:\n{lab.history()}")
    except (RuntimeError, OSError) as error:
        for driver in drivers:
            driver.failures.append(f"under load: {error}")


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: Apache-2.0
"""What Prometheus knows of a failover that is over before it looks again: it scrapes a holdfastd every 15 seconds while
the master is killed under load. Then its data, the alerts that fire and the answers to each query of Grafana's
dashboard are compared with what a client has measured. Meanwhile every figure is read ten times a second: no counter
may fall, and each histogram must add up.

    python3 through_a_kill.py PROMETHEUS      the path of Prometheus' program

HOLDFAST_DAEMON names the daemon; the default is the newest build, or else the one in PATH.
Takes up to two minutes, and is tried again where the machine stood still.
Exit status 0 if all is right, 77 if nothing could run; with CI=true that is a failure.
"""
import json
import os
import re
import sys
import threading
import time
import urllib.parse
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../Drivers"))
import resp  # noqa: E402
import topology  # noqa: E402

SCRAPE_SECONDS = 15
CONFIG = os.path.join(topology.PROJECT, "config")
# How far what is told may be from what the client has measured.
TOLERANCE = 0.2
# Sentinel's patience: the delays of a busy machine are less than the tolerance then.
DOWN_AFTER_MILLISECONDS = 2000
# Who misses more than this, or sees an outage besides, is on a machine that stood still: it is tried again.
CALM_SECONDS = 4.5
TRIES = 3
APPS, WORKERS = 8, 4

# What Grafana puts into queries, where the data are a few minutes old and a step is a scrape.
VARIABLES = {"$__rate_interval": "60s", "$__interval": f"{SCRAPE_SECONDS}s", "$__range": "5m", "$instance": ".*"}
# What the dashboard's figures of the present are after the failover: the dead node is missed, nothing else.
NOW = {"Hosts without a master": 0, "Hosts down": 0, "Masters in use": 1, "Reachable sentinels": 1,
       "Promotable replicas": 1, "Waiting clients": 0, "Redundancy": 0}
# Panels with a line that must have risen.
RISEN = ["Service interruptions", "Events", "Delayed requests", "Delay, p99", "Request rate",
         "Lost connections"]


def read(url):
    with urllib.request.urlopen(url, timeout=10) as answer:
        return answer.read().decode()


class Load:
    """Apps that read and write, workers that wait for jobs, and a client that measures the longest time without a
    reply."""
    def __init__(self, path):
        self.path, self.errors, self.longest = path, [], 0.0
        with resp.Connection(path) as connection:
            session = connection.call("SESSION.CREATE", "{}", "USER", "ann")[0]
            connection.call("SESSION.LOGIN", "ann", "OK")
            token = connection.call("SESSION.LOCK", session)[0]
            connection.call("SESSION.UNLOCK", session, token)
        for work in [self.measure] + [self.app] * APPS + [self.worker] * WORKERS:
            threading.Thread(target=self.keep, args=(work,), daemon=True).start()

    def keep(self, work):
        try:
            with resp.Connection(self.path, timeout=60) as connection:
                work(connection)
        except (OSError, resp.ErrorReply) as error:
            self.errors.append(f"{work.__name__}: {error}")

    def measure(self, connection):
        last = time.monotonic()
        while True:
            connection.call("SET", "measured", "x")
            now = time.monotonic()
            self.longest, last = max(self.longest, now - last), now
            time.sleep(0.002)

    @staticmethod
    def app(connection):
        while True:
            connection.call("SET", "cart", "x" * 100)
            connection.call("GET", "cart")
            time.sleep(0.02)

    @staticmethod
    def worker(connection):
        try:
            connection.call("BLPOP", "jobs", 0)
        except ConnectionError:
            pass  # So it is told that the master may have taken a job with it.


class Figures(threading.Thread):
    """Reads all figures again and again, and notes what cannot be."""
    def __init__(self, url):
        super().__init__(daemon=True)
        self.url, self.last, self.problems, self.count = url, {}, set(), 0
        self.start()

    def run(self):
        while True:
            try:
                self.look(read(self.url))
            except OSError:
                return  # The daemon has ended.
            time.sleep(0.1)

    def look(self, text):
        kinds = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
        now = {name: float(value) for name, value in re.findall(r"^([^#\s]\S*) (\S+)$", text, re.M)}
        for name, value in self.last.items():
            family = name.split("{")[0]
            kind = kinds.get(family) or kinds.get(re.sub("_(bucket|count|sum)$", "", family))
            if kind in ("counter", "histogram") and now.get(name, -1) < value:
                self.problems.add(f"{name} fell from {value:g} to {now.get(name)}")
        for family in (name for name, kind in kinds.items() if kind == "histogram"):
            self.add_up(family, now)
        self.last = now
        self.count += 1

    def add_up(self, family, now):
        """Buckets of one histogram rise up to its count, and allow its sum; they are rounded by up to a hundredth."""
        for name, count in now.items():
            if not name.startswith(f"{family}_count"):
                continue
            labels = name[len(family) + len("_count"):].strip("{}")
            buckets = [(float(bound), value) for label, bound, value in (
                (*re.fullmatch(r'(.*?),?le="(.*)"', key[len(family) + len("_bucket{"):-1]).groups(), value)
                for key, value in now.items() if key.startswith(f"{family}_bucket{{")) if label == labels]
            least = most = below = before = 0.0
            for bound, value in buckets:
                least += (value - before) * below
                most += (value - before) * bound if value > before else 0
                if value < before:
                    self.problems.add(f"{name}: fewer up to {bound} than up to {below}")
                below, before = bound, value
            total = now[name.replace("_count", "_sum", 1)]
            if not buckets or before != count or not least * 0.99 <= total <= most * 1.01:
                self.problems.add(f"{name} is {count:g} with a sum of {total:g}, "
                                  f"its buckets have {before:g} of {least:g} to {most:g}")


class Prometheus:
    def __init__(self, program, lab, target):
        self.address = f"{topology.HOST}:{lab.free_port()}"
        path = os.path.join(lab.folder, "prometheus.yml")
        with open(path, "w", encoding="utf-8") as file:
            json.dump({  # Which is YAML, too.
                "global": {"scrape_interval": f"{SCRAPE_SECONDS}s", "evaluation_interval": f"{SCRAPE_SECONDS}s"},
                "rule_files": [os.path.join(CONFIG, "monitoring/prometheus-alerts.yml")],
                "scrape_configs": [{"job_name": "holdfast", "static_configs": [{"targets": [target]}]}]}, file)
        lab.run("prometheus", program, [
            "prometheus", f"--config.file={path}", f"--storage.tsdb.path={lab.folder}/prometheus",
            f"--web.listen-address={self.address}", "--log.level=warn"])
        topology.wait_until("Prometheus", lambda: read(f"http://{self.address}/-/ready"), 30)

    def ask(self, path, **parameters):
        answer = read(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}")
        return json.loads(answer)["data"]

    def samples(self, name):
        """All that were scraped of one figure, the oldest first."""
        return [float(value) for series in self.ask("query", query=f"{name}[10m]")["result"]
                for _, value in series["values"]]

    def rise(self, name):
        samples = self.samples(name)
        return samples[-1] - samples[0]

    def firing(self):
        return {alert["labels"]["alertname"] for alert in self.ask("alerts")["alerts"] if alert["state"] == "firing"}

    def lines(self, target):
        """What a query of the dashboard draws: for each line its name and its numbers."""
        query = target["expr"]
        for name, value in VARIABLES.items():
            query = query.replace(name, value)
        now = time.time()
        if target.get("instant"):
            result = self.ask("query", query=query, time=now)["result"]
        else:
            result = self.ask("query_range", query=query, start=now - 300, end=now, step=SCRAPE_SECONDS)["result"]
        for series in result:
            points = [float(value) for _, value in series.get("values") or [series["value"]]]
            name = re.sub(r"{{(\w+)}}", lambda label: series["metric"].get(label[1], "?"),  # noqa: B023
                          target.get("legendFormat", ""))
            yield name, [point for point in points if point == point]  # Not those that are no number.


def overlaps(panels):
    """Grafana moves what lies upon another panel, and the page looks otherwise than it was made."""
    taken = {}
    for panel in panels:
        place = panel["gridPos"]
        if place["x"] + place["w"] > 24:
            yield f"{panel['title']} is wider than the page"
        for x in range(place["x"], place["x"] + place["w"]):
            for y in range(place["y"], place["y"] + place["h"]):
                if other := taken.get((x, y)):
                    yield f"{panel['title']} lies upon {other}"
                taken[x, y] = panel["title"]


def dashboard_problems(prometheus, seconds):
    with open(os.path.join(CONFIG, "monitoring/grafana-dashboard.json"), encoding="utf-8") as file:
        dashboard = json.load(file)
    yield from sorted(set(overlaps(dashboard["panels"])))
    queries = dashboard["annotations"]["list"] + [
        {**target, "title": panel["title"]} for panel in dashboard["panels"] for target in panel.get("targets", [])]
    shown = {}
    for query in queries:
        lines = [line for line in prometheus.lines(query) if line[1]]
        title = query.get("title") or query["name"]
        if not lines:
            yield f"{title} shows nothing for {query['expr']}"
        shown.setdefault(title, []).extend(lines)
    for title, value in NOW.items():
        if [points for _, points in shown[title]] != [[value]]:
            yield f"{title} shows {shown[title]}, not {value}"
    for title in RISEN:
        if not any(max(points) > 0 for _, points in shown[title]):
            yield f"{title} shows no rise"
    if [name for name, _ in shown["Alerts"]] != ["HoldfastFailover"]:
        yield f"Alerts shows {shown['Alerts']}"
    total = sum(dict(shown["Service interruptions"])["no master"])
    if not is_near(total, seconds):
        yield f"Service interruptions adds up to {total:.2f} s, not {seconds:.2f} s"


def reported(path):
    """How many seconds holdfastd reports of each failover, and of each outage that a busy machine has caused."""
    with resp.Connection(path) as connection:
        reports = [dict(zip(flat[::2], flat[1::2])) for flat in connection.call("HOLDFAST.FAILOVERS")]
    return ([report[b"cut-over-ms"] / 1000 for report in reports if b"cut-over-ms" in report],
            [report[b"duration-ms"] / 1000 for report in reports if report[b"kind"] == b"outage"])


def is_near(length, other):
    return abs(length - other) <= TOLERANCE * other


def run(lab, program):
    """Returns what is wrong, in a line what was seen, and whether the machine had time for it."""
    figures_address = f"{topology.HOST}:{lab.free_port()}"
    lab.settings = [f"metrics.listen={figures_address}"]
    # The outage must be long enough to compare its measurements, and end when the new master is known.
    lab.variation = ["--no-fast-failover", "--no-durability"]
    lab.down_after_milliseconds = DOWN_AFTER_MILLISECONDS
    lab.start()
    load = Load(lab.socket)
    figures = Figures(f"http://{figures_address}/metrics")
    prometheus = Prometheus(program, lab, figures_address)

    def await_scrapes(count):
        topology.wait_until("a scrape", lambda: len(prometheus.samples("up")) >= count, 3 * SCRAPE_SECONDS)

    await_scrapes(2)
    load.longest = 0.0
    lab.kill_master()
    before = len(prometheus.samples("up"))
    lab.adopt_new_master()
    await_scrapes(before + 2)
    topology.wait_until("an alert", prometheus.firing, 3 * SCRAPE_SECONDS)
    seconds = load.longest

    failovers, outages = reported(lab.socket)
    scraped = prometheus.rise("holdfast_unavailable_seconds_total")
    waited = prometheus.rise('holdfast_wait_duration_seconds_count{reason="master"}')
    lengths = f"a client missed {seconds:.2f} s, reported: {failovers}, outages {outages}, scraped: {scraped:.2f} s"
    problems = []
    if not is_near(max(failovers, default=0), seconds) or not is_near(scraped, seconds + sum(outages)):
        problems.append(lengths)
    if (count := prometheus.rise("holdfast_failovers_total")) != 1:
        problems.append(f"{count:g} failovers are counted, not one")
    if waited < APPS + 1:
        problems.append(f"{waited:g} requests are counted that waited, of {APPS + 1} clients")
    if (firing := prometheus.firing()) != {"HoldfastFailover"}:
        problems.append(f"these alerts fire: {', '.join(sorted(firing))}")
    problems += [*dashboard_problems(prometheus, scraped), *sorted(figures.problems), *load.errors]
    seen = f"{lengths}; {waited:g} requests waited; all figures were read {figures.count} times"
    return problems, seen, not outages and seconds <= CALM_SECONDS


def main():
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"  # All clients use the socket.
    for _ in range(TRIES):
        lab = topology.Topology()
        try:
            problems, seen, is_calm = run(lab, sys.argv[1])
        except topology.Missing as missing:
            print(f"SKIPPED Prometheus through a kill: {missing}")
            return 1 if os.environ.get("CI") == "true" else 77
        finally:
            lab.stop()
        if is_calm or not problems:
            break
        print(f"again   Prometheus through a kill, as this machine is busy: {seen}", flush=True)
    for problem in problems:
        print(f"FAIL    Prometheus through a kill: {problem}")
    print(f"{'seen' if problems else 'PASS'}    Prometheus through a kill: {seen}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())

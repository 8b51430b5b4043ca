# SPDX-License-Identifier: Apache-2.0
"""Tests the alerts against real scrapes of the example deployment, through a drill and a crash of the master.

    python3 scrapes.py replay PROMTOOL    checks that the recording pages no one
    python3 scrapes.py record             rewrites the recording (3 minutes; needs a network namespace)

HOLDFAST_DAEMON names the daemon to record. Record again when an alert uses a new metric.
"""
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../Doctor"))
import deployment  # noqa: E402
import resp  # noqa: E402
import topology  # noqa: E402

RULES = os.path.join(topology.PROJECT, "config/monitoring/prometheus-alerts.yml")
RECORDING = os.path.join(HERE, "example-scrapes.txt")
STEP_SECONDS = 5
DRILL_SECONDS, CRASH_SECONDS, END_SECONDS = 20, 100, 180
# The replay repeats the first and the last sample, so that range queries have full windows.
LEAD_SECONDS, TAIL_SECONDS = 900, 300


def scrape(lab):
    """The samples that the rules use."""
    with open(RULES, encoding="utf-8") as file:
        used = set(re.findall(r"holdfast_\w+", file.read()))
    text = topology.ask(lab.socket, "HOLDFAST.METRICS").decode()
    return {name + labels: value for name, labels, value in re.findall(r"^(\w+)(\S*) (\S+)$", text, re.M)
            if name in used}


def holdfast(lab, *arguments):
    program = topology.holdfastd_program().removesuffix("d")
    return [program, *arguments, "--socket", lab.socket]


def record():
    deployment.enter_network()
    lab = deployment.Deployment.as_in_examples()
    lab.start()
    topology.wait_until("a clean doctor report", lambda: not subprocess.run(
        holdfast(lab, "doctor"), capture_output=True, check=False).returncode)
    scrapes, began = [], time.monotonic()
    with resp.Connection(lab.socket, timeout=30) as app:
        for second in range(0, END_SECONDS + 1, STEP_SECONDS):
            while time.monotonic() < began + second:
                app.call("SET", "cart", "x")
                time.sleep(0.02)
            scrapes.append(scrape(lab))
            if second == DRILL_SECONDS:
                drill = subprocess.Popen(holdfast(lab, "drill", "--planned", "--yes"))
            if second == CRASH_SECONDS:
                next(node for node in lab.nodes if node.ask("ROLE")[0] == b"master").process.kill()
    if drill.wait() or scrapes[-1]["holdfast_failovers_total"] != "2":
        sys.exit("the drill and the crash did not give exactly two clean failovers; record again")
    with open(RECORDING, "w", encoding="utf-8") as file:
        for series in sorted(set().union(*scrapes)):
            runs = itertools.groupby(each.get(series, "stale") for each in scrapes)
            print(series, *(f"{value}*{len(list(run))}" for value, run in runs), file=file)


def recorded():
    """Each series with its samples. The file holds them as VALUE*COUNT."""
    with open(RECORDING, encoding="utf-8") as file:
        for series, *runs in map(str.split, file):
            samples = [value for value, count in (run.split("*") for run in runs) for _ in range(int(count))]
            yield series, (samples[:1] * (LEAD_SECONDS // STEP_SECONDS) + samples
                           + samples[-1:] * (TAIL_SECONDS // STEP_SECONDS))


def case(interval, phase):
    """Prometheus scrapes every `interval` seconds, starting `phase` seconds into the recording."""
    end = LEAD_SECONDS + END_SECONDS + TAIL_SECONDS
    return {
        "name": f"scraped every {interval} s from {phase} s on",
        "interval": f"{interval}s",
        "input_series": [
            {"series": series, "values": " ".join(samples[phase // STEP_SECONDS::interval // STEP_SECONDS])}
            for series, samples in recorded()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))',
            "eval_time": f"{end}s",
            "exp_samples": [{"labels": '{alertname="HoldfastFailover"}', "value": 1}]}]}


def replay(promtool):
    cases = [case(interval, phase) for interval in (5, 15, 30, 60) for phase in range(0, min(interval, 15), 5)]
    with tempfile.NamedTemporaryFile("w", suffix=".yml", encoding="utf-8") as file:
        json.dump({"rule_files": [RULES], "evaluation_interval": "15s", "tests": cases}, file)
        file.flush()
        return subprocess.run([promtool, "test", "rules", file.name], check=False).returncode


if __name__ == "__main__":
    if sys.argv[1:] == ["record"]:
        record()
    elif len(sys.argv) == 3 and sys.argv[1] == "replay":
        sys.exit(replay(sys.argv[2]))
    else:
        sys.exit(__doc__)

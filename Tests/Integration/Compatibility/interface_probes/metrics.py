# SPDX-License-Identifier: Apache-2.0
"""Prometheus metrics with their types and labels, and the HTTP pages next to them."""
import re

from .lab import poll

# Labels whose values describe the deployment instead of being chosen from a fixed set.
FREE_LABELS = {"commit", "master", "name", "node", "replica", "sentinel", "version"}
# Metrics that appear only after a sentinel's report or a background sample. Each scrape waits for them.
FROM_SENTINELS = ["holdfast_master_info", "holdfast_replica_behind_bytes", "holdfast_replicas_promotable"]
SAMPLED = ["holdfast_keys_without_ttl", "holdfast_sessions_active"]
PAGES = ["/", "/live", "/metrics", "/ready", "/status.json"]


def _series(page):
    for name, kind in re.findall(r"(?m)^# TYPE (\S+) (\S+)", page):
        yield f"{name}: {kind}"
    for name, text in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? ", page):
        labels = dict(re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', text))
        if name == "holdfast_links":
            # Other connections come and go, and each passes through several states.
            if not labels.get("use", "").startswith("shared"):
                continue
            labels["state"] = "*"
        if "le" in labels:
            yield f"{name}: bucket {labels['le']}"
        shown = (f"{key}={'*' if key in FREE_LABELS | {'le'} else value}" for key, value in sorted(labels.items()))
        yield f"{name}{{{','.join(shown)}}}"


def _scrape(daemon, expected):
    def probe():
        # Shared connections are opened on demand, per database and protocol.
        for protocol in (2, 3):
            with daemon.connect(protocol) as client:
                client.call("GET", "key")
                client.call("SESSION.GET", "0" * 64)
        return daemon.get("/metrics")[2]
    return poll(probe, lambda page: all(re.search(rf"(?m)^{name}\b", page) for name in expected))


def metrics(lab):
    daemon = lab.replicated
    yield from _series(_scrape(daemon, FROM_SENTINELS))
    # A failover can interrupt the first sample, and the next one is minutes away.
    yield from _series(_scrape(lab.standalone, SAMPLED))

    for path in PAGES:
        status, media_type, _ = poll(lambda path=path: daemon.get(path), lambda page: page[0] != 503)
        yield f"GET {path}: {status} {media_type}"
        yield f"GET {path} without a master: {lab.masterless.get(path)[0]}"

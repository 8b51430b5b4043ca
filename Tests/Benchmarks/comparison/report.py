# SPDX-License-Identifier: Apache-2.0
"""Saves each section's raw results as JSON, and turns saved results into tables and charts."""
import json
from pathlib import Path

from . import page
from .cluster_cpu import CLUSTER
from .crashes import CRASHES
from .drivers import DRIVER_COST
from .durability import DELAY, DURABILITY
from .events import GUARDED_EVENTS, ROUTINE_EVENTS
from .failover import CLUSTER_FAILOVER, FAILOVER, SHIPPED
from .footprint import FOOTPRINT
from .host_loss import CLUSTER_HOST_LOSS, SENTINEL_HOST_LOSS
from .replicas import REPLICAS
from .section import Results, paragraph, progress
from .slow_nodes import SLOW_NODES
from .throughput import CPU

SECTIONS = {"events": ROUTINE_EVENTS, "guarded-events": GUARDED_EVENTS, "replicas": REPLICAS,
            "host-loss": SENTINEL_HOST_LOSS, "cluster-host-loss": CLUSTER_HOST_LOSS, "slow-nodes": SLOW_NODES,
            "failover": FAILOVER, "shipped": SHIPPED, "crashes": CRASHES, "cpu": CPU, "durability": DURABILITY,
            "delay": DELAY, "drivers": DRIVER_COST, "cluster-failover": CLUSTER_FAILOVER, "cluster": CLUSTER,
            "footprint": FOOTPRINT}


def save(directory: Path, name: str, results: Results) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    (directory / f"{name}.json").write_text(json.dumps(results, indent=1) + "\n")


def saved_sections(directory: Path) -> list[str]:
    return [name for name in SECTIONS if (directory / f"{name}.json").exists()]


def _load(directory: Path, name: str) -> Results:
    try:
        return json.loads((directory / f"{name}.json").read_text())
    except (OSError, ValueError) as error:
        raise RuntimeError(f"cannot read the results of {name} ({error}); measure that section first") from error


def show(directory: Path, names: list[str], writes_page: bool) -> list[str]:
    """Prints the tables, and draws the charts next to the results. Returns the failures that the results record."""
    saved = {name: _load(directory, name) for name in names}
    parts, charts = {}, {}
    for name, results in saved.items():
        if not results["runs"]:
            continue
        print(f"\n## {name}")
        for part, render in ((f"{name}-headline", SECTIONS[name].headline), (name, SECTIONS[name].markdown)):
            if render:
                parts[part] = f"{render(results)}\n\n{paragraph(results['machine'])}"
                print(f"\n{parts[part]}", flush=True)
        if draw := SECTIONS[name].chart:
            charts[name] = draw(results)
            (directory / f"{name}.svg").write_text(charts[name])
    progress(f"\nThe raw results and the charts are in {directory}.")
    failures = [f"{name}: {failure}" for name, results in saved.items() for failure in results.get("failures", [])]
    if writes_page and failures:
        progress(f"{page.PATH.name} is unchanged, because the results include failures.")
    elif writes_page:
        page.write(parts, charts)
    return failures

# SPDX-License-Identifier: Apache-2.0
"""Saves each section's raw results as JSON, and turns saved results into tables and charts."""
import json
from pathlib import Path

from . import page
from .cluster_cpu import CLUSTER
from .crashes import CRASHES
from .durability import DELAY, DURABILITY
from .events import GUARDED_EVENTS, ROUTINE_EVENTS
from .failover import CLUSTER_FAILOVER, FAILOVER, SHIPPED
from .footprint import FOOTPRINT
from .host_loss import CLUSTER_HOST_LOSS, SENTINEL_HOST_LOSS
from .page_cost import PAGE_COST
from .section import Results, paragraph, progress
from .slow_nodes import SLOW_NODES
from .throughput import CPU

SECTIONS = {"events": ROUTINE_EVENTS, "guarded-events": GUARDED_EVENTS,
            "host-loss": SENTINEL_HOST_LOSS, "cluster-host-loss": CLUSTER_HOST_LOSS, "slow-nodes": SLOW_NODES,
            "failover": FAILOVER, "shipped": SHIPPED, "crashes": CRASHES, "cpu": CPU, "durability": DURABILITY,
            "delay": DELAY, "pages": PAGE_COST, "cluster-failover": CLUSTER_FAILOVER, "cluster": CLUSTER,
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
    machines = {results["machine"] for results in saved.values()}
    if len(machines) > 1:
        raise RuntimeError(f"the results in {directory} come from different machines; name the sections of one")
    parts, charts = {"machine": paragraph(machines.pop())}, {}
    print(parts["machine"])
    for name, results in saved.items():
        if not results["runs"]:
            continue
        parts[name] = SECTIONS[name].markdown(results)
        print(f"\n## {name}\n\n{parts[name]}", flush=True)
        if draw := SECTIONS[name].chart:
            charts[name] = draw(results)
            (directory / f"{name}.svg").write_text(charts[name])
    progress(f"\nThe raw results and the charts are in {directory}.")
    failures = [f"{name}: {failure}" for name, results in saved.items() for failure in results.get("failures", [])]
    if writes_page and failures:
        progress(f"{page.PATH.name} is unchanged, because the results include failures.")
    elif writes_page:
        if page.read("machine") != parts["machine"] and (others := [name for name in SECTIONS if name not in saved]):
            progress(f"The page now describes another machine. Also write these sections: {' '.join(others)}")
        page.write(parts, charts)
    return failures

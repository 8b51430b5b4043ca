# SPDX-License-Identifier: Apache-2.0
"""The section `crashes`: kills the master again and again, and checks the topology and the data each time."""
import collections
import random
import time
from collections.abc import Iterator

import resp
from process_lab import poll
from topology import HOST

from . import server_files
from .lab import Lab, ask, info, keys_on
from .load import Load
from .section import Options, Results, Section, progress, spread, table

DAEMONS = 5
# A daemon stops requesting fast failovers after two master changes in ten minutes, so the daemons are then replaced.
CRASHES_PER_DAEMON = 2
# A reply that arrives later than this after the crash is attributed to the new master. No promotion is this fast.
LAST_REPLY_SECONDS = 0.1
# Written before the first crash. Other keys are deleted once they are checked, to keep full resyncs short.
PERMANENT_KEYS = {f"permanent:{number}" for number in range(100)}


def fast_failovers(lab: Lab) -> int:
    return lab.sentinel_logs().count("Executing user requested FAILOVER")


def crash(lab: Lab, load: Load) -> Results:
    """Kills the master, restarts it as a replica once it has been replaced, and checks the outcome."""
    old, promoted_before, fast_before = lab.master_port, collections.Counter(lab.promotions()), fast_failovers(lab)
    began = time.monotonic()
    lab.kill_master()
    lab.master_process.wait()

    # The dead node returns only after writes have resumed, or it could be the replica that lets them resume.
    load.wait_until_steady(LAST_REPLY_SECONDS)
    poll("a promotion", lambda: len(lab.promotions()) > promoted_before.total(), 0.1)
    lab.adopt_new_master()
    lab.restart_node(old)
    lab.master_port = poll("exactly one master, which all nodes follow and all sentinels name", lab.settled_master, 0.1)
    lab.master_process = lab.ports[lab.master_port]
    poll("a topology that is ready for a failover", lab.is_ready_for_failover, 0.1)
    load.wait_until_steady(0)

    pause, writes = load.pause_since(began), load.take_writes()
    promoted = collections.Counter(lab.promotions()) - promoted_before
    stored = keys_on(lab.master_port)
    lost = [write for write in writes if write.detail not in stored]
    ask(lab.master_port, "UNLINK", *(write.detail for write in writes))
    return {"pause": pause, "errors": len(load.errors_since(began)), "writes": len(writes),
            "lost": len(lost) + len(PERMANENT_KEYS - stored),
            "masters": sum(info(port, "replication")["role"] == "master" for port in lab.ports),
            "promotions": promoted.total(), "is_fast": fast_failovers(lab) > fast_before}


def crashes(lab: Lab, count: int) -> Iterator[Results]:
    lab.start_replicated()
    poll("a topology that is ready for a failover", lab.is_ready_for_failover)
    with resp.Connection((HOST, lab.master_port)) as master:
        master.call("MSET", *(word for key in PERMANENT_KEYS for word in (key, 1)))
    delays = random.Random(0)
    for first in range(0, count, CRASHES_PER_DAEMON):
        daemons = [lab.start_recommended(f"holdfastd{number}") for number in range(DAEMONS)]
        load = Load(lab, "redis-py", DAEMONS, [daemon.socket for daemon in daemons])
        for _ in range(min(CRASHES_PER_DAEMON, count - first)):
            load.wait_until_steady(delays.uniform(0.1, 0.4))
            yield crash(lab, load)
        load.stop()
        for daemon in daemons:
            daemon.process.terminate()
        for daemon in daemons:
            daemon.process.wait(30)


def measure(options: Options) -> Results:
    runs: list[Results] = []
    failures = []
    with Lab(server_files.examples("repl-diskless-sync-delay 0\n")) as lab:
        try:
            for run in crashes(lab, options.crashes):
                runs.append(run)
                progress(f"crash {len(runs)}: pause {run['pause']:.2f} s, {run['errors']} errors"
                         + ("" if run["is_fast"] else ", no fast failover"))
                if run["masters"] != 1 or run["lost"]:
                    raise RuntimeError(f"{run['masters']} masters, and {run['lost']} acknowledged writes lost")
        except (RuntimeError, OSError, resp.ErrorReply) as error:
            failures.append(f"stopped after {len(runs)} of {options.crashes} crashes: {error}")
            for name in ("sentinel1", "sentinel2", "sentinel3", *(f"holdfastd{number}" for number in range(DAEMONS))):
                progress(f"-- {name}\n{lab.log_of(name, 25)}")
    return {"runs": runs, "failures": failures}


def markdown(results: Results) -> str:
    runs = results["runs"]

    def total(key: str) -> str:
        return f"{sum(run[key] for run in runs):,}"

    return table([f"{len(runs)} crashes", "Result"], [
        ["Ended with exactly one master", str(sum(run["masters"] == 1 for run in runs))],
        ["Handled by a fast failover", total("is_fast")],
        ["Promotions", total("promotions")],
        ["Pause", spread((run["pause"] for run in runs), 2, " s")],
        ["Errors", total("errors")],
        ["Acknowledged writes", total("writes")],
        ["Writes lost", total("lost")]])


CRASHES = Section(measure, markdown)

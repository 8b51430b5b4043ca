# SPDX-License-Identifier: Apache-2.0
"""The section `footprint`: the daemon's idle CPU, memory and size, and Redis' memory per session."""
import contextlib
import os
import re
import resource
import secrets
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import cpu
import resp
import topology
from process_lab import Proxy

from . import server_files
from .lab import Lab, ask, info
from .load import VALUE_BYTES
from .section import Options, Results, Section, paragraph, spread, table

ROUNDS = 3
CLIENTS = 5000
# A new daemon polls the sentinels more often at first.
STARTUP_SECONDS = 8
# Just below a power of two, like a million, so that Redis' hash tables are about as full as with a million sessions.
SESSIONS = 4000
BATCH = 100
MEBIBYTE = 1 << 20
SESSION_KINDS: dict[str, Callable[[bytes], tuple[object, ...]]] = {
    "plain key": lambda data: ("SETEX", f"session:{secrets.token_hex(16)}", 7200, data),
    "native session": lambda data: ("SESSION.CREATE", data),
    "native session with its own user": lambda data: ("SESSION.CREATE", data, "USER", secrets.token_hex(4)),
}


def memory_bytes(daemon: Proxy, field: str) -> int:
    status = Path(f"/proc/{daemon.process.pid}/status").read_text()
    return 1024 * int(re.findall(rf"^{field}:\s*(\d+) kB", status, re.MULTILINE)[0])


def bytes_per_client(daemon: Proxy) -> float:
    before = memory_bytes(daemon, "RssAnon")
    with contextlib.ExitStack() as clients:
        for _ in range(CLIENTS):
            clients.enter_context(resp.Connection(daemon.socket)).call("GET", "ready")
        return (memory_bytes(daemon, "RssAnon") - before) / CLIENTS


def measure_daemons(count: int, idle_seconds: float) -> list[Results]:
    with Lab(server_files.minimal(5000)) as lab:
        lab.start_replicated()
        daemons = [lab.start_recommended(f"holdfastd{number}") for number in range(count)]
        time.sleep(STARTUP_SECONDS)
        before = [cpu.process_seconds(daemon.process) for daemon in daemons]
        time.sleep(idle_seconds)
        runs = [{"idle_cores": (cpu.process_seconds(daemon.process) - used) / idle_seconds,
                 "private_bytes": memory_bytes(daemon, "RssAnon"), "resident_bytes": memory_bytes(daemon, "VmRSS")}
                for daemon, used in zip(daemons, before, strict=True)]
        return [{**run, "client_bytes": bytes_per_client(daemon)} for run, daemon in zip(runs, daemons, strict=True)]


def stripped_bytes(lab: Lab) -> int:
    copy = Path(lab.folder, "stripped")
    subprocess.run(["strip", "-o", copy, topology.holdfastd_program()], check=True)
    return copy.stat().st_size


def bytes_per_session(lab: Lab, daemon: Proxy, command: Callable[[bytes], tuple[object, ...]]) -> float:
    """How much memory Redis frees when the sessions are deleted, which leaves out scripts and buffers."""
    with resp.Connection(daemon.socket, timeout=30) as app:
        for _ in range(SESSIONS // BATCH):
            for reply in app.pipeline([command(os.urandom(VALUE_BYTES)) for _ in range(BATCH)]):
                if isinstance(reply, resp.ErrorReply):
                    raise RuntimeError(f"could not create a session: {reply}")
    full = int(info(lab.master_port, "memory")["used_memory"])
    ask(lab.master_port, "FLUSHALL", "SYNC")
    return (full - int(info(lab.master_port, "memory")["used_memory"])) / SESSIONS


def measure(options: Options) -> Results:
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    runs = measure_daemons(options.rounds or ROUNDS, options.idle_seconds)
    # Without replicas and an append-only file, whose buffers would count as used memory.
    with Lab(server_files.examples("min-replicas-to-write 0\nappendonly no\n")) as lab:
        lab.start_single()
        daemon = lab.start_holdfastd()
        sessions = {kind: bytes_per_session(lab, daemon, command) for kind, command in SESSION_KINDS.items()}
        return {"runs": runs, "idle_seconds": options.idle_seconds, "clients": CLIENTS, "sessions": SESSIONS,
                "session_bytes": sessions, "stripped_bytes": stripped_bytes(lab)}


def markdown(results: Results) -> str:
    runs = results["runs"]
    rows = [
        ["Idle CPU, share of a core", spread((100 * run["idle_cores"] for run in runs), 2, "%")],
        ["Private memory, idle", spread((run["private_bytes"] / MEBIBYTE for run in runs), 1, " MiB")],
        ["Resident memory, including code", spread((run["resident_bytes"] / MEBIBYTE for run in runs), 0, " MiB")],
        ["Private memory per client", spread((run["client_bytes"] / 1024 for run in runs), 1, " KiB")],
        ["Stripped `holdfastd`", f"{results['stripped_bytes'] / MEBIBYTE:.0f} MiB"],
        *([f"Redis memory per {kind}", f"{size:,.0f} bytes"] for kind, size in results["session_bytes"].items())]
    return table(["Resource", "Usage"], rows) + "\n\n" + paragraph(
        f"Daemons: {len(runs)}, each idle for {results['idle_seconds']:g} s and then given {results['clients']:,} "
        f"clients. Redis memory is the average of {results['sessions']:,} sessions.")


FOOTPRINT = Section(measure, markdown)

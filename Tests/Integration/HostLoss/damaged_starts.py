# SPDX-License-Identifier: Apache-2.0
"""Starts after a power cut, with one node that cannot load. The rule: two intact copies are enough."""
import time
from collections.abc import Callable
from pathlib import Path

from guarded_starts import Site
from host_checks import expect
from hostlab.lab import SERVER_HOSTS, HostLab
from hostlab.oracle import Symptoms
from hostlab.server import Server

SERVING_SECONDS = 60
# Keeps a stopped node from starting, and returns the file that its guard must name.
Damage = Callable[[HostLab, Server], Path]


def _part(lab: HostLab, node: Server, pattern: str) -> Path:
    return max(lab.directory_of(node).glob(f"appendonlydir/{pattern}"), key=lambda path: path.stat().st_mtime)


def zeros_at_end(lab: HostLab, node: Server) -> Path:
    path = _part(lab, node, "*.incr.aof")
    path.write_bytes(path.read_bytes() + bytes(600))
    return path


def garbage_in_middle(lab: HostLab, node: Server) -> Path:
    path = _part(lab, node, "*.incr.aof")
    path.write_bytes(path.read_bytes().replace(b"*2\r\n", b"????", 1))
    return path


def wrong_checksum(lab: HostLab, node: Server) -> Path:
    path = _part(lab, node, "*.base.rdb")
    path.write_bytes(path.read_bytes()[:-8] + b"????????")
    return path


def unknown_command(lab: HostLab, node: Server) -> Path:
    """The file is well formed, so only the failed starts reveal the damage."""
    path = _part(lab, node, "*.incr.aof")
    path.write_bytes(path.read_bytes() + b"*1\r\n$7\r\nUNKNOWN\r\n")
    return path


def lost_manifest(lab: HostLab, node: Server) -> Path:
    path = _part(lab, node, "*.manifest")
    path.unlink()
    return path


def empty_cluster_state(lab: HostLab, node: Server) -> Path:
    path = next(lab.directory_of(node).glob("nodes*.conf"))
    path.write_bytes(b"")
    # The lab's first start has no guard, whose mark distinguishes this node from a new one.
    with open(lab.conf_of(node), "a", encoding="ascii") as file:
        file.write('proc-title-template "{title} holdfast-guard@0000000001"\n')
    return path


def check(lab: HostLab, settings: list[str], damage: Damage, rank: int) -> Symptoms:
    """`rank` selects a node of the first shard, and is 0 for its master."""
    site, node = Site(lab, settings), lab.shards[0][rank]
    guards, data = site.guards, lab.directory_of(node) / "appendonlydir"
    site.write()
    # The other guards must see the node while it loads, so that it does not pass for a silent one.
    node.configure({"key-load-delay": 100})
    site.cut_power(*SERVER_HOSTS)
    with open(_part(lab, node, "*.incr.aof"), "ab") as file:
        file.write(b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n" * 20_000)
    path = damage(lab, node)
    contents = {each.read_bytes() for each in data.glob("*.[0-9]*")}
    began = time.monotonic()
    guards.start_repeatedly(node)
    guards.start_in_background(*(server for server in site.lab.servers_on(*SERVER_HOSTS) if server is not node))
    guards.until_all_run()
    guards.until("the damaged file's name in the guard's log", lambda: f"{path}" in guards.log_of(node))
    site.write()
    seconds = time.monotonic() - began
    expect(seconds < SERVING_SECONDS, f"writes resumed only after {seconds:.0f} s")
    guards.stop_restarting(node)
    if damage is not empty_cluster_state:
        remaining = [each.read_bytes() for each in lab.directory_of(node).glob("*/*")]
        # Without a manifest, Redis may append to a kept file.
        expect(all(any(new.startswith(old) for new in remaining) for old in contents), "a damaged file was not kept")
        # This is the repair that the guard names.
        data.rename(data.with_suffix(".damaged"))
        guards.start(node)
    return site.symptoms()

# SPDX-License-Identifier: Apache-2.0
"""Hosts that reach each other only through a router, which can drop and delay their packets.

The router and each host are anonymous network namespaces. They have no link to the machine's network, and the kernel
removes them when the lab's processes have ended.
"""
import contextlib
import ctypes
import fcntl
import functools
import os
import shutil
import struct
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

import deployment
import topology

CLONE_NEWNET = 0x4000_0000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x4004_54CA, 0x0001, 0x1000
TUN_DEVICE = "/dev/net/tun"
ROUTER = "10.0.255.254"
RULES = """
add table ip router
add set ip router blocked { type ipv4_addr . ipv4_addr; flags dynamic, timeout; }
add set ip router one_way { type ipv4_addr . ipv4_addr; }
add chain ip router transit { type filter hook forward priority filter; }
add rule ip router transit ip saddr . ip daddr @blocked drop
add rule ip router transit ip daddr . ip saddr @blocked drop
add rule ip router transit ip saddr . ip daddr @one_way drop
add chain ip router lossy { type filter hook forward priority filter; }
"""
_libc = ctypes.CDLL(None, use_errno=True)


@functools.cache
def launcher(needs_tun: bool = False) -> list[str]:
    """The command prefix that gives a program the right to create a Network. Raises topology.Missing."""
    # The mount namespace keeps a lab's small disk private.
    prefix = [*deployment.unshare_command(), "--mount"]
    if not shutil.which("nft"):
        raise topology.Missing("nft is not in PATH; install nftables, or add /usr/sbin to PATH")
    probes = {"nftables": (["nft", "-f", "-"], RULES),
              "veth devices": (["ip", "link", "add", "type", "veth"], "")}
    if needs_tun:
        probes[f"access to {TUN_DEVICE}"] = ["ip", "tuntap", "add", "mode", "tun"], ""
    for feature, (command, text) in probes.items():
        probe = subprocess.run([*prefix, *command], input=text, capture_output=True, text=True, check=False)
        if probe.returncode != 0:
            raise topology.Missing(f"the lab needs {feature} in a network namespace: {probe.stderr.strip()}")
    return prefix


def _check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), f"cannot change the network namespace: {os.strerror(ctypes.get_errno())}")


def _enter_new_namespace() -> int:
    """Moves the calling thread to a new namespace, and returns a descriptor that keeps it alive."""
    _check(_libc.unshare(CLONE_NEWNET))
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def _ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def _nft(commands: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=commands + "\n", text=True, check=True)


class Network:
    """Moves the calling thread to the router for good. Only that thread may use the network's methods."""

    def __init__(self) -> None:
        self._router = _enter_new_namespace()
        self._namespaces: dict[str, int] = {}
        # Reverse path filtering would drop the packets that come back from the forwarder.
        for name, value in {"ip_forward": 1, "conf/all/rp_filter": 0, "conf/default/rp_filter": 0}.items():
            Path("/proc/sys/net/ipv4", name).write_text(str(value))
        _ip("link set lo up", f"address add {ROUTER}/32 dev lo")
        _nft(RULES)

    def add_host(self, host: str) -> None:
        link = f"host{len(self._namespaces)}"
        self._namespaces[host] = _enter_new_namespace()
        with self.inside(host):
            _ip(f"link add eth0 type veth peer name {link} netns /proc/{os.getpid()}/fd/{self._router}",
                "link set lo up", "link set eth0 up", f"address add {host}/32 dev eth0",
                f"route add default via {ROUTER} dev eth0 onlink")
        _ip(f"link set {link} up", f"route add {host}/32 dev {link}")

    @contextlib.contextmanager
    def inside(self, host: str) -> Iterator[None]:
        """Processes and sockets that the block creates belong to this host."""
        _check(_libc.setns(self._namespaces[host], CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_libc.setns(self._router, CLONE_NEWNET))

    def cut(self, hosts: list[str], others: Iterable[str] | None = None, seconds: float | None = None) -> None:
        """Drops all packets between `hosts` and `others`, by default all other hosts, without any ICMP error.

        The kernel ends a cut that has a duration, so a busy machine cannot prolong it.
        """
        others = [host for host in (self._namespaces if others is None else others) if host not in hosts]
        expiry = "" if seconds is None else f"timeout {seconds * 1000:.0f}ms"
        elements = ", ".join(f"{host} . {other} {expiry}" for host in hosts for other in others)
        _nft(f"add element ip router blocked {{ {elements} }}")

    def cut_one_way(self, source: str, destination: str) -> None:
        """Drops the packets of only one direction."""
        _nft(f"add element ip router one_way {{ {source} . {destination} }}")

    def heal(self) -> None:
        """Ends all cuts."""
        _nft("flush set ip router blocked\nflush set ip router one_way")

    def drop_packets(self, percent: int, match: str = "") -> None:
        """Drops this share of the packets between hosts, or of those that the nftables expression matches."""
        # A delayed packet passes the router twice.
        _nft(f'add rule ip router lossy iifname != "detour" {match} numgen random mod 100 <= {percent - 1} drop')

    def reset_connections(self, host: str, port: int) -> None:
        """Resets the connections of other hosts to this port, until `end_drops`."""
        _nft(f"add rule ip router lossy ip daddr {host} tcp dport {port} reject with tcp reset")

    def cut_at_announcement(self, host: str, epoch: int) -> None:
        """Cuts the host off from each host to which it sends a cluster message with this configuration epoch."""
        # After a TCP header of 32 bytes, the message has its signature at byte 0 and that epoch at byte 24.
        _nft(f"add rule ip router lossy ip saddr {host} meta l4proto tcp @th,256,32 0x{b'RCmb'.hex()} "
             f"@th,448,64 {epoch} add @blocked {{ ip saddr . ip daddr }} drop")

    def end_drops(self) -> None:
        _nft("flush chain ip router lossy")

    def divert(self) -> int:
        """Routes all packets between hosts to a TUN device. Returns its descriptor, which forwarder.py must serve."""
        device = os.open(TUN_DEVICE, os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"detour", IFF_TUN | IFF_NO_PI))
        _ip("link set detour txqueuelen 10000 up", "route add default dev detour table 100",
            "rule add priority 10 iif detour lookup main", "rule add priority 20 iif lo lookup main",
            "rule add priority 30 lookup 100")
        return device

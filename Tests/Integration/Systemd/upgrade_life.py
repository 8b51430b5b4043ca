# SPDX-License-Identifier: Apache-2.0
"""The part of the upgrade test that runs inside the box, as root."""
import os
import re
import subprocess
import sys
from pathlib import Path

import resp
from cluster_topology import ClusterTopology
from manager import SERVICE, main_pid, output, show, state
from topology import HOST, MASTER_NAME, Topology, wait_until
from upgrade_load import Load, connect, expect

HERE = os.path.dirname(os.path.abspath(__file__))
CONFIGURATION = "/etc/holdfast/holdfastd.yaml"
# What each earlier release rejects.
NEW_SETTINGS = {"1.1.0": ("failover:\n  sessionLeaseMilliseconds: 5000", "failover:\n  avoidSlowNodes: true",
                          "failover:\n  spreadMasters: true"),
                "1.2.0": ("sentinel:\n  knowsRenamedCommands: true", "failover:\n  onLostSubscription: close")}


def start_sentinel():
    servers = Topology()
    # A busy machine must not cause a failover.
    servers.down_after_milliseconds = 30_000
    servers.start_replicated()
    addresses = ", ".join(f"{HOST}:{port}" for port in servers.sentinels)
    return servers, f"sentinel:\n  addresses: [{addresses}]\n  master: {MASTER_NAME}\n"


def start_cluster():
    servers = ClusterTopology()
    servers.start_replicated()
    return servers, f"cluster:\n  addresses: [{servers.seeds}]\n"


def upgrade_under_load(configuration):
    """Returns the number of rounds that the apps completed."""
    output("dpkg", "-i", f"{HERE}/old.deb", seconds=120)
    with open(CONFIGURATION, "w", encoding="ascii") as file:
        file.write(configuration)
    with connect() as holder, connect() as blocked:
        live, revoked = (holder.call("SESSION.CREATE", "data", "USER", user)[0] for user in ("kept", "revoked"))
        holder.call("SESSION.LOGOUTALL", "revoked")
        token = holder.call("SESSION.LOCK", live, "TTL", 300_000, "SCOPE", "CONNECTION")[0]
        blocked.send(resp.encode("BLPOP", "late-jobs", 0))
        old_pid, old_version = main_pid(), output("holdfastd", "--version")

        with Load() as load:
            load.wait_for_progress()
            # The option answers dpkg's question about the configuration, as the manual says to.
            output("dpkg", "--force-confold", "-i", f"{HERE}/new.deb", seconds=120)
            wait_until("the new daemon", lambda: state() == ("active", "running") and main_pid() != old_pid, 60)
            load.wait_for_progress()

        assert os.path.samefile(f"/proc/{main_pid()}/exe", "/usr/bin/holdfastd"), "the old binary still runs"
        assert output("holdfastd", "--version") != old_version, "both packages have the same daemon"
        expect(show("NRestarts"), "0")
        expect(holder.call("SESSION.SET", live, "changed", "TOKEN", token), 2)
        expect(holder.call("SESSION.GET", revoked), None)
        holder.call("RPUSH", "late-jobs", "job")
        expect(blocked.reply(), [b"late-jobs", b"job"])
    with open(CONFIGURATION, encoding="ascii") as file:
        expect(file.read(), configuration)
    output("holdfast", "status")
    assert not load.failures, list(load.failures.values())
    return sum(load.rounds.values())


def downgrade_under_load():
    """Follows guides/downgrade.md, beginning with settings that the older release does not know."""
    check, install = re.findall(r"(?s)```sh\n(.*?)```", Path(HERE, "downgrade.md").read_text("utf-8"))

    def follow(block):
        # The empty line keeps the configuration if dpkg asks.
        return subprocess.run(["bash", "-ec", f'sudo() {{ "$@"; }}\n{block}'], input=b"\n", cwd=HERE, timeout=120,
                              env={**os.environ, "package": "old.deb"}, capture_output=True, check=False).returncode

    file = Path(CONFIGURATION)
    configuration, new_pid = file.read_text("ascii"), main_pid()
    for setting in NEW_SETTINGS[output("dpkg-deb", "-f", f"{HERE}/old.deb", "Version").strip()]:
        section = setting.splitlines()[0]
        file.write_text(configuration.replace(section, setting) if section in configuration
                        else f"{configuration}{setting}\n", "ascii")
        expect(follow(check), 78)
    file.write_text(configuration, "ascii")
    expect(follow(check), 0)
    with connect() as client, Load() as load:
        session = client.call("SESSION.CREATE", "data", "USER", "kept")[0]
        load.wait_for_progress()
        expect(follow(install), 0)
        wait_until("the older daemon", lambda: state() == ("active", "running") and main_pid() != new_pid, 60)
        load.wait_for_progress()
        expect(client.call("SESSION.GET", session)[0], b"data")
    output("holdfast", "status")
    assert not load.failures, list(load.failures.values())


def empty(servers):
    """The apps count from 1."""
    for port in servers.ports:
        with resp.Connection((HOST, port), timeout=30) as node:
            if node.call("ROLE")[0] == b"master":
                node.call("FLUSHALL")


def main():
    failures = 0
    for name, start in (("Sentinel", start_sentinel), ("a cluster", start_cluster)):
        servers, backend = start()
        for mode in ("async", "replicated"):
            what = f"an upgrade under load on {name}, with {mode} durability"
            try:
                # On a busy machine, replicas can take longer than the default timeout.
                rounds = upgrade_under_load(f"{backend}durability:\n  mode: {mode}\n  timeoutMilliseconds: 4000\n")
                print(f"ok    {what}: no failed request in {rounds} rounds", flush=True)
                what = f"a downgrade under load on {name}, with {mode} durability"
                empty(servers)
                downgrade_under_load()
                print(f"ok    {what}", flush=True)
            except (AssertionError, OSError, RuntimeError, resp.ErrorReply) as error:
                failures += 1
                print(f"FAIL  {what}: {error!r}")
                print(output("journalctl", "--no-pager", "-n", "40", "-u", SERVICE, check=False), flush=True)
            output("dpkg", "--purge", "holdfast", seconds=120)
            empty(servers)
        servers.stop()
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: Apache-2.0
"""The part of the upgrade test that runs inside the box, as root."""
import os
import sys
from pathlib import Path

import resp
from cluster_topology import ClusterTopology
from manager import SERVICE, main_pid, output, show, state
from topology import HOST, MASTER_NAME, Topology, ask, short_sentinel_timers, wait_until
from upgrade_load import Load, connect, expect
from upgrade_shop import FRAMEWORKS, Shop

HERE = os.path.dirname(os.path.abspath(__file__))
CONFIGURATION = "/etc/holdfast/holdfastd.yaml"
# Its init recorded an opt-out by writing nothing, so its files get the newer defaults.
LAST_WITH_OLD_DEFAULTS = "1.3.0"


class SentinelTopology(Topology):
    """Three sentinels and a master with any number of replicas."""

    def start_with(self, replicas):
        # A busy machine must not cause a failover.
        self.down_after_milliseconds = 30_000
        self.master_process, self.master_port = self._redis("master")
        for number in range(replicas):
            self._redis(f"replica{number}", ["--replicaof", HOST, str(self.master_port)])
        wait_until("online replicas",
                   lambda: ask(self.master_address(), "INFO", "replication").count(b"state=online") == replicas)
        for number in range(3):
            self._sentinel(f"sentinel{number}")

        def is_ready(port):
            known = ask((HOST, port), "SENTINEL", "REPLICAS", MASTER_NAME)
            return (sum(b"ok" in replica for replica in known) == replicas
                    and len(ask((HOST, port), "SENTINEL", "SENTINELS", MASTER_NAME)) == 2)
        with short_sentinel_timers(self.sentinels):
            wait_until("sentinels that know all servers", lambda: all(map(is_ready, self.sentinels)), 60)


def start_sentinel(replicas):
    """Returns the servers, their addresses, and a configuration with only those."""
    servers = SentinelTopology()
    servers.start_with(replicas)
    addresses = [f"{HOST}:{port}" for port in servers.sentinels]
    return servers, addresses, f"sentinel:\n  addresses: [{', '.join(addresses)}]\n  master: {MASTER_NAME}\n"


def start_cluster(replicas):
    servers = ClusterTopology()
    servers.replicas_per_shard = replicas
    servers.start_replicated()
    return servers, servers.seeds.split(","), f"cluster:\n  addresses: [{servers.seeds}]\n"


def old_release():
    return output("dpkg-deb", "-f", f"{HERE}/old.deb", "Version").strip()


def configurations(backend):
    """The files to upgrade with, by name. None stands for the file that the old release's init writes."""
    if tuple(map(int, old_release().split("."))) >= (1, 3):
        return {"init's file": None, "only addresses": backend}
    # On a busy machine, replicas can take longer than those releases' default timeout.
    return {f"{mode} durability": f"{backend}durability:\n  mode: {mode}\n  timeoutMilliseconds: 4000\n"
            for mode in ("async", "replicated")}


def install_old(configuration, addresses):
    output("dpkg", "-i", f"{HERE}/old.deb", seconds=120)
    if configuration is None:
        # These nodes never restart by themselves, which init has wanted to know since 2.0.0.
        options = [] if old_release() == LAST_WITH_OLD_DEFAULTS else ["--safe-restarts"]
        output("holdfast", "init", *options, *addresses)
    else:
        Path(CONFIGURATION).write_text(configuration, "utf-8")


def expect_serving(replicas):
    """Without a replica, status exits with 1 because no failover is possible."""
    text = output("holdfast", "status", check=replicas > 0)
    assert text.startswith("SERVING"), text


def upgrade_under_load(replicas):
    """Returns the number of rounds that the apps completed."""
    configuration = Path(CONFIGURATION).read_text("utf-8")
    with connect() as holder, connect() as blocked:
        live, revoked = (holder.call("SESSION.CREATE", "data", "USER", user)[0] for user in ("kept", "revoked"))
        holder.call("SESSION.LOGOUTALL", "revoked")
        token = holder.call("SESSION.LOCK", live, "TTL", 300_000, "SCOPE", "CONNECTION")[0]
        blocked.send(resp.encode("BLPOP", "late-jobs", 0))
        old_pid, old_digest = main_pid(), output("md5sum", "/usr/bin/holdfastd")

        with Load() as load:
            load.wait_for_progress()
            # The option answers dpkg's question about the configuration, as the manual says to.
            text = output("dpkg", "--force-confold", "-i", f"{HERE}/new.deb", seconds=120)
            wait_until("the new daemon", lambda: state() == ("active", "running") and main_pid() != old_pid, 60)
            load.wait_for_progress()

        assert "accepts the settings and the servers" in text, text
        assert os.path.samefile(f"/proc/{main_pid()}/exe", "/usr/bin/holdfastd"), "the old binary still runs"
        assert output("md5sum", "/usr/bin/holdfastd") != old_digest, "both packages have the same daemon"
        expect(show("NRestarts"), "0")
        expect(holder.call("SESSION.SET", live, "changed", "TOKEN", token), 2)
        expect(holder.call("SESSION.GET", revoked), None)
        holder.call("RPUSH", "late-jobs", "job")
        expect(blocked.reply(), [b"late-jobs", b"job"])
    expect(Path(CONFIGURATION).read_text("utf-8"), configuration)
    expect_serving(replicas)
    assert not load.failures, list(load.failures.values())
    return sum(load.rounds.values())


def upgrade_with_unnamed_app(servers, replicas, framework):
    """Follows the changelog's steps from 1.3.0: first the daemon, and then the driver. Returns what was checked."""
    with Shop(servers, framework) as shop, Load(shop.visitors(), pause=0.02) as visitors:
        visitors.wait_for_progress()
        rounds = upgrade_under_load(replicas)
        visitors.wait_for_progress()
        for process in (0, 1):
            shop.deploy(process, "-")
            visitors.wait_for_progress()
        assert not visitors.failures, (list(visitors.failures.values()), shop.log())
        additions = 2 * sum(visitors.rounds.values())

        # The control: the visitors must notice the logout that a new name causes.
        shop.deploy(0, "shop")
        visitors.wait_for_progress()
        expect(["was logged out" in text for text in visitors.failures.values()], [True] * len(visitors.rounds))
    return (f"no failed request in {rounds} rounds; an unnamed {framework} app kept its logins and {additions} "
            "additions with '-', and a new name logged its users out")


def refuse_under_load():
    """The old package's own script must not restart a daemon whose file has a mistake."""
    file = Path(CONFIGURATION)
    configuration = file.read_text("utf-8")
    with Load() as load:
        load.wait_for_progress()
        pid = main_pid()
        file.write_text(f"{configuration}pool:\n  wrkers: 1\n", "utf-8")
        text = output("dpkg", "--force-confold", "-i", f"{HERE}/new.deb", seconds=120, check=False)
        file.write_text(configuration, "utf-8")
        load.wait_for_progress()
    assert "The upgrade is stopped" in text and main_pid() == pid, text
    expect(output("dpkg-query", "-W", "-f", "${Version} ${db:Status-Status}", "holdfast"), f"{old_release()} installed")
    assert not load.failures, list(load.failures.values())
    wait_until("a unit that can be restarted", lambda: show("RefuseManualStart") == "no")


def empty(servers):
    """The apps count from 1."""
    for port in servers.ports:
        with resp.Connection((HOST, port), timeout=30) as node:
            if node.call("ROLE")[0] == b"master":
                node.call("FLUSHALL")


def count_failures(name, start, replicas):
    failures = 0
    servers, addresses, backend = start(replicas)
    for (file, configuration), framework in zip(configurations(backend).items(), FRAMEWORKS, strict=True):
        case = f"under load on {name}, with {replicas} replica(s) and {file}"
        what = f"an upgrade {case}"
        try:
            install_old(configuration, addresses)
            if replicas == 2:
                refuse_under_load()
                print(f"ok    a refused upgrade {case}: no failed request", flush=True)
                empty(servers)
            if old_release() == LAST_WITH_OLD_DEFAULTS:
                result = upgrade_with_unnamed_app(servers, replicas, framework)
            else:
                result = f"no failed request in {upgrade_under_load(replicas)} rounds"
            print(f"ok    {what}: {result}", flush=True)
        except (AssertionError, OSError, RuntimeError, resp.ErrorReply) as error:
            failures += 1
            print(f"FAIL  {what}: {error!r}")
            print(output("journalctl", "--no-pager", "-n", "40", "-u", SERVICE, check=False), flush=True)
        output("dpkg", "--purge", "holdfast", seconds=120)
        empty(servers)
    servers.stop()
    return failures


def main():
    replica_counts = (2, 1, 0) if old_release() == LAST_WITH_OLD_DEFAULTS else (2,)
    failures = sum(count_failures(name, start, replicas) for replicas in replica_counts
                   for name, start in (("Sentinel", start_sentinel), ("a cluster", start_cluster)))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

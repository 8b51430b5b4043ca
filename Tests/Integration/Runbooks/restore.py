# SPDX-License-Identifier: Apache-2.0
"""Restores a backup while clients keep presenting sessions that were revoked after it was taken."""
import contextlib
import json
import re
import secrets
import threading
from pathlib import Path

from hostlab.cluster_lab import _slots
from hostlab.server import STOP_SECONDS
from hostlab.workload import REPLY_SECONDS

import apps
import resp
from operator_steps import expect
from pages import BACKUP
from process_lab import poll

PREFIX = "PHPREDIS_SESSION:"
# Enough keys to reach every shard.
KEPT = {f"cart:{number}": b"%d" % number for number in range(40)}
PLAIN_SESSIONS = [f"{PREFIX}{number}" for number in range(10)]
# An id can be adopted only once, so the visitors leave this one to the check before the logout.
SPARE = "another adopted session"


def adoption(session_id):
    """What a driver's fallback sends for a session that it has found in the old store."""
    return "SESSION.CREATE", "x", "ID", session_id, "USER", "fay", "IFNOTREVOKED"


class Data:
    """What apps store before the backup, and revoke after it."""

    def __init__(self, lab, socket):
        self.socket = socket
        self.database = 0 if lab.is_cluster else 2
        for key, value in KEPT.items():
            self.call("SET", key, value, "EX", 5000)
        for key in [*PLAIN_SESSIONS, "attached"]:
            self.call("SET", key, "user=ann", "EX", 5000)
        self.call("SESSION.ATTACH", "ann", "attached")
        owners = {"destroyed": ["USER", "bob"], "user logout": ["USER", "ann"], "regenerated": [], "global logout": []}
        self.sessions = {name: self.call("SESSION.CREATE", "x", *owner)[0] for name, owner in owners.items()}
        self.probes = {**{name: ("SESSION.GET", session) for name, session in self.sessions.items()},
                       **{key: ("GET", key) for key in [*PLAIN_SESSIONS, "attached"]}}

    def call(self, *command, socket=None):
        with resp.Connection(socket or self.socket, REPLY_SECONDS, self.database) as connection:
            return connection.call(*command)

    def revoke(self):
        """The last logout leaves the daemons with a global epoch that the backup does not have."""
        for name in ("adopted", SPARE):
            self.probes[name] = adoption(secrets.token_hex(16))
            self.call("SESSION.DESTROY", self.call(*self.probes[name])[0])
        self.call("SESSION.DESTROY", self.sessions["destroyed"])
        self.call("SESSION.LOGOUTALL", "ann")
        self.call("SESSION.REGENERATE", self.sessions["regenerated"], "USER", "eve")
        self.call("DEL", *PLAIN_SESSIONS)
        self.call("SESSION.LOGOUTALL", "*")
        self.call("SET", "after the backup", 1)
        self.call("DEL", *KEPT)

    def replies(self, socket, omitting=None):
        probes = {name: command for name, command in self.probes.items() if name != omitting}
        with resp.Connection(socket, REPLY_SECONDS) as connection:
            _, *replies = connection.pipeline([("SELECT", self.database), *probes.values()])
        return dict(zip(probes, replies, strict=True))

    def accepted(self, socket, omitting=None):
        return {name for name, reply in self.replies(socket, omitting).items() if isinstance(reply, bytes | list)}

    def expect_revoked(self, socket):
        """Unlike `accepted`, this does not take an outage for a refusal."""
        expect("sessions that were not refused", {
            name: reply for name, reply in self.replies(socket).items()
            if reply is not None and not str(reply).startswith(("NOSESSION", "IDTAKEN"))}, {})


class Visitors:
    """Clients that present all revoked sessions to some daemons, again and again."""

    def __init__(self, data):
        self.data = data
        self.accepted = set()
        self._stopping = threading.Event()
        self._threads = []

    def visit(self, socket):
        def keep_visiting():
            while not self._stopping.wait(0.1):
                with contextlib.suppress(OSError):
                    self.accepted.update(self.data.accepted(socket, omitting=SPARE))

        self._threads.append(threading.Thread(target=keep_visiting, daemon=True))
        self._threads[-1].start()

    def stop(self):
        self._stopping.set()
        for thread in self._threads:
            thread.join()


def back_up(lab):
    """Returns each shard's snapshot."""
    backup = Path(lab.folder, "backup")
    if not lab.is_cluster:
        lab.terminal.run(BACKUP.back_up_master, lab.app_host, node=lab.master().address, file=backup)
        return [backup]
    lab.terminal.run(BACKUP.back_up_cluster, lab.app_host, node=lab.master().address, backup=backup)
    masters = {node["slots"][0][0]: node["name"] for node in json.loads((backup / "nodes.json").read_text())
               if node["slots"]}
    return [next(backup.glob(f"*{masters[_slots(shard)[0]]}.rdb")) for shard in range(len(lab.shards))]


def load_snapshots(lab, snapshots, locks_out=True):
    """Steps 1 to 4."""
    blocks = {"appendonly\nyes\n": BACKUP.install_snapshot, "appendonly\nno\n": BACKUP.install_dump}
    install = {node: blocks[lab.on_node(node, BACKUP.check_persistence, node=node.address)] for node in lab.nodes}
    for sentinel in lab.sentinels:
        lab.on_sentinel(sentinel, BACKUP.stop_sentinel)
    # Masters come first, so a cluster may fail over meanwhile.
    for node in lab.nodes:
        if locks_out:
            expect("the lockout", lab.on_node(node, BACKUP.stop_and_lock_out), "disabled\n")
        else:
            lab.systemctl("stop", node)
    for shard, snapshot in zip(lab.shards, snapshots, strict=True):
        for node in shard:
            lab.on_node(node, install[node] + BACKUP.override_guard, file=snapshot)
    for node in reversed(lab.nodes):
        lab.on_node(node, BACKUP.start_node)
    for sentinel in lab.sentinels:
        lab.on_sentinel(sentinel, BACKUP.start_sentinel)
    for shard, snapshot in enumerate(snapshots):
        output = lab.terminal.run(BACKUP.count_keys, lab.app_host, node=lab.master(shard).address, file=snapshot)
        read, expired, loaded = map(int, re.findall(r"\d+", output))
        expect("the keys that the master loaded", expired + loaded, read)


def log_out_and_let_in(lab, data):
    """Steps 5 to 7."""
    with temporary_daemon(lab) as socket:
        poll("a daemon that Redis has turned away", lambda: any(node.ask("ACL", "LOG") for node in lab.nodes))
        expect("the sessions that the backup brings back", data.accepted(socket, omitting="adopted"),
               set(data.probes) - {"adopted", "encrypted"})
        lab.terminal.run(BACKUP.delete_plain_sessions, lab.app_host, socket=socket, db=data.database, prefix=PREFIX)
        # A repetition finds no session, and exits with 1.
        poll("a confirmed logout", lambda: lab.terminal.attempt(BACKUP.log_out_everybody, lab.app_host, socket=socket)[
            1].endswith(("will survive a failover.\n", "No session found.\n")), 0.5, 45)
    for node in lab.nodes:
        expect("step 7", lab.terminal.run(BACKUP.let_in, lab.app_host, node=node.address), "OK\nOK\n")


def check(lab, uses_aof=True):
    """`uses_aof` applies to the first shard only, so a cluster covers both forms of step 3 in one run."""
    running = lab.start_app()
    without_aof = [] if uses_aof else lab.shards[0]
    for node in without_aof:
        node.configure({"appendonly": "no"})
    data = Data(lab, running.daemon.socket)
    # This host is down from before the backup until the restore, and loses its encryption key.
    stopped = apps.App(lab, [f"sessions.encryptionKeyFiles={lab.write('lost-key', secrets.token_hex(32))}"])
    data.probes["encrypted"] = "SESSION.GET", data.call("SESSION.CREATE", "x", socket=stopped.daemon.socket)[0]
    stopped.daemon.process.terminate()
    stopped.daemon.process.wait(STOP_SECONDS)
    snapshots = back_up(lab)
    data.revoke()
    data.expect_revoked(running.daemon.socket)
    visitors = Visitors(data)
    visitors.visit(running.daemon.socket)

    load_snapshots(lab, snapshots)
    with lab.network.inside(stopped.host), lab.state_of(stopped.name):
        command = lab.daemon_command(stopped.name)
        lab.run(stopped.name, command[0], command)
    visitors.visit(stopped.daemon.socket)
    log_out_and_let_in(lab, data)

    new = apps.App(lab, ())
    for app in (running, stopped, new):
        lab.terminal.repeat("holdfast status", app.host, HOLDFAST_SOCKET=app.daemon.socket)
        data.expect_revoked(app.daemon.socket)
    visitors.stop()
    expect("revoked sessions that were accepted", visitors.accepted, set())
    expect_restored(lab, data)
    for app, other in ((running, stopped), (stopped, new), (new, running)):
        session = data.call("SESSION.CREATE", "new", "USER", "ann", socket=app.daemon.socket)[0]
        expect("a new login", data.call("SESSION.GET", session, socket=other.daemon.socket)[0], b"new")
    for node in without_aof:
        node.configure({"appendonly": "yes"})
    lab.spread_masters()
    lab.wait_until_healthy()


@contextlib.contextmanager
def temporary_daemon(lab):
    """Step 5."""
    socket = lab.socket_of("temporary")
    config = lab.write("temporary.yaml", re.sub(r"(?m)^listen:\n( .*\n)*", "", lab.read(lab.app_host, lab.config)))
    daemon = lab.terminal.start("temporary", f"exec {BACKUP.temporary_daemon}", lab.app_host, config=config,
                                socket=socket, admin_password_file=lab.password_file)
    replicas = [node for index, shard in enumerate(lab.shards) for node in shard if node is not lab.master(index)]
    lab.terminal.repeat(BACKUP.temporary_status, lab.app_host,
                        lambda status: all(lab.lists_as_replicating(status, node) for node in replicas), socket=socket)
    yield socket
    daemon.terminate()
    expect("the temporary daemon's exit status", daemon.wait(STOP_SECONDS), 0)


def expect_restored(lab, data):
    expect("the restored values", data.call("MGET", *KEPT), list(KEPT.values()))
    expect("keys without their TTL", [key for key in KEPT if not 4000 < data.call("TTL", key) <= 5000], [])
    for index, shard in enumerate(lab.shards):
        for node in shard:
            expect(f"the apps' keys on {node.name}", app_keys(node, data), app_keys(lab.master(index), data))
            saved = lab.read(node.host, lab.conf_of(node))
            expect(f"the saved user on {node.name}", "\nuser holdfast on " in saved, True)
    expect("the apps' keys", set().union(*(app_keys(node, data) for node in lab.nodes)), set(KEPT))


def app_keys(node, data):
    with node.connect() as connection:
        _, keys = connection.pipeline([("SELECT", data.database), ("KEYS", "*")])
    return {key.decode() for key in keys} & {*KEPT, *PLAIN_SESSIONS, "attached", "after the backup"}


def check_without_lockout(lab):
    """Shows that step 2's lockout is necessary, and that `check` would notice an accepted session."""
    app = lab.start_app()
    data = Data(lab, app.daemon.socket)
    snapshots = back_up(lab)
    data.revoke()
    data.expect_revoked(app.daemon.socket)
    visitors = Visitors(data)
    visitors.visit(app.daemon.socket)
    load_snapshots(lab, snapshots, locks_out=False)
    poll("all revoked sessions to come back", lambda: visitors.accepted == set(data.probes) - {SPARE})
    visitors.stop()

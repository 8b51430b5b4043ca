# SPDX-License-Identifier: Apache-2.0
"""Follows the guide for moving from Sentinel to a cluster on real servers, and checks the result through holdfastd.

Every block runs as written, with local addresses and paths. Only `systemctl` is replaced, by starting and stopping the
daemon directly. Holdfast logs in as the user of the example files.
"""
import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import resp
import topology
from cluster_topology import ClusterTopology
from topology import HOST, ask, wait_until

PAGE = "Sources/Documentation/guides/cluster-migration.md"
LANGUAGES = ["sh", "sh", "sh", "sh", "sh", "yaml", "sh", "sh", "sh"]
COMMAND_SECONDS = 60
# RESTORE gets the remaining TTL, so an expiry moves by the time that the key is in transit.
DRIFT_MILLISECONDS = 20_000
SETTINGS = ('rewrites:\n  tombstonePrefixes: ["app:"]\n  tombstoneSeconds: 600\nsessions:\n  prefix: "hf-1:"\n'
            "  confirmationMilliseconds: 5000\n"
            "redis:\n  username: holdfast\n  passwordFile: FOLDER/redis.password\n")
ADMIN_PASSWORD = "admin-secret"
SESSION_ID = "0123456789abcdefghij"
LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"
# Enough names to use every bit of a slot number, and each form of hash tag.
DELETED = [f"app:deleted{number}" for number in range(40)] + ["app:{tag}x", "app:{}{x}", "app:}{é", "app:{{x}}"]
# Apps' keys by database. The last two are named like Holdfast's own.
PLAIN = [(0, "cart"), (2, "cache"), (15, b"binary \xff\0\n"), (1, "hf-1:user:app:keys"), (2, "hf-1:user:ann:about")]
# Several batches, and a value that exceeds one.
BULK = {b"large": bytes(range(256)) * 40_000, **{b"bulk:%d" % number: b"%d" % number * 100 for number in range(2000)}}
# The user, the database and the key.
ATTACHED = [("ann", 0, "app:ann0"), ("ann", 2, "app:ann2"), ("{bob}", 1, "app:bob"), ("a:b", 2, "app:ab")]


class Failure(Exception):
    pass


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"{what}: expected {expected!r}, got {actual!r}")


def example_rules() -> list[str]:
    """The ACL of Holdfast's user in the example files."""
    def find(name: str, pattern: str) -> list[str]:
        with open(os.path.join(topology.PROJECT, "config", name), encoding="utf-8") as file:
            return re.findall(pattern, file.read(), re.MULTILINE)[0].split()
    return find("redis.conf.example", "^#user holdfast (.*)") + find("redis-cluster.conf.example", r"(\+asking .*)")


def commands(block: str) -> list[str]:
    """A command continues on the next line after a backslash or `&&`."""
    return re.split(r"(?<![\\&])\n", block.strip())


def info(port: int, field: str) -> str:
    return re.findall(rf"(?m)^{field}:(\S*)", ask((HOST, port), "INFO").decode())[0]


class Site:
    """A Sentinel deployment, an empty cluster whose first master has a replica, and one host's daemon."""

    def __init__(self, lab: topology.Topology, cluster: ClusterTopology) -> None:
        self.lab = lab
        self.daemon: subprocess.Popen[bytes] | None = None
        # The only failover is the one that the test asks for. The cluster keeps Redis' default.
        lab.down_after_milliseconds, cluster.down_after_milliseconds = 60_000, 15_000
        cluster.start_masters()
        self.servers, self.nodes = cluster.ports, [shard.master for shard in cluster.shards]
        (self.replica,) = cluster.add_replicas(cluster.shards[:1])
        lab.start_replicated()
        cluster.wait_until_redundant()
        for port in [*lab.ports, *self.servers]:
            ask((HOST, port), "ACL", "SETUSER", "holdfast", *example_rules())
            ask((HOST, port), "ACL", "SETUSER", "admin", "on", f">{ADMIN_PASSWORD}", "~*", "+@all")
        # The lab itself needs the default user, so only the guide's commands require a login.
        for port in lab.ports:
            ask((HOST, port), "ACL", "SETUSER", "default", "-config|get", "-config|set", "-scan")
        os.mkdir(self.path("state"), 0o700)
        self.program = os.path.abspath(topology.holdfastd_program())
        self.environment = {
            **topology.without_server_variable(os.environ), "HOLDFAST_SOCKET": lab.socket,
            "REDISCLI_AUTH": ADMIN_PASSWORD,
            "PATH": os.pathsep.join([os.path.dirname(self.program), os.environ["PATH"]])}
        self.save("redis.password", "CHANGE-ME")
        self.save("admin.password", ADMIN_PASSWORD)

    def path(self, name: str) -> str:
        return os.path.join(self.lab.folder, name)

    def local(self, text: str) -> str:
        names = {
            "$node": f"{HOST}:{self.lab.master_port}", "/var/lib/holdfast": self.path("state"), "sudo ": "",
            "FOLDER": self.lab.folder, "cluster migrate": "cluster migrate --config source.yaml",
            **{f"10.0.1.{number}:6379": f"{HOST}:{port}" for number, port in enumerate(self.nodes, 1)}}
        for name, value in names.items():
            text = text.replace(name, value)
        expect("example addresses without a local one", re.findall(r"\b10\.\d+\.\d+\.\d+", text), [])
        return text

    def save(self, name: str, text: str) -> None:
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(self.local(text))

    def configure(self, section: str = "") -> None:
        seeds = ", ".join(f"{HOST}:{port}" for port in self.lab.sentinels)
        sentinel = f"sentinel:\n  addresses: [{seeds}]\n  master: {topology.MASTER_NAME}\n"
        self.save("source.yaml", sentinel + SETTINGS)
        self.save("holdfastd.yaml", (section or sentinel) + SETTINGS)

    def start(self) -> None:
        self.daemon = self.lab.run(
            "holdfastd", self.program, ["holdfastd", "--config", "holdfastd.yaml", "--listen", self.lab.socket],
            env={**os.environ, "STATE_DIRECTORY": self.path("state")})
        wait_until("a read through holdfastd", lambda: ask(self.lab.socket, "DBSIZE") >= 0)

    def stop(self) -> None:
        if self.daemon:
            self.daemon.terminate()
            expect("holdfastd's exit status", self.daemon.wait(COMMAND_SECONDS), 0)

    def shell(self, command: str) -> tuple[int, str]:
        done = subprocess.run(["bash", "-c", command], cwd=self.lab.folder, env=self.environment, text=True,
                              errors="replace", input=ADMIN_PASSWORD + "\n", stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=COMMAND_SECONDS, check=False)
        return done.returncode, done.stdout

    def follow(self, block: str) -> str:
        """Runs a block's commands, which must succeed, and returns the output of the last one."""
        output = ""
        for command in commands(self.local(block)):
            if found := re.fullmatch(r"systemctl (start|stop) holdfastd.socket holdfastd.service", command):
                getattr(self, found[1])()
                continue
            status, output = self.shell(command)
            expect(f"the exit status of `{command}`, which printed {output!r}", status, 0)
        return output

    @contextlib.contextmanager
    def unchanged(self, *ports: int) -> Iterator[None]:
        before = [info(port, "rdb_changes_since_last_save") for port in ports]
        yield
        expect("the number of changes", [info(port, "rdb_changes_since_last_save") for port in ports], before)

    def expect_refusal(self, command: str, *reasons: str, status: int = 1) -> None:
        """The command must fail with these texts, without a change to the cluster and without revealing a secret."""
        with self.unchanged(*self.nodes):
            actual, output = self.shell(self.local(command))
        expect(f"the exit status after {output!r}", actual, status)
        expect(f"reasons missing in {output!r}", [reason for reason in reasons if reason not in output], [])
        expect(f"a secret in {output!r}", SESSION_ID[:8] in output or ADMIN_PASSWORD in output, False)

    def hold(self, command: str, meanwhile: Callable[[subprocess.Popen[bytes]], object]) -> tuple[int, str]:
        """Runs a copy that cannot finish before `meanwhile` has, because the cluster's replica is frozen."""
        self.save("copy.log", "")
        self.servers[self.replica].send_signal(signal.SIGSTOP)
        try:
            process = self.lab.run("copy", "bash", ["bash", "-c", f"exec {self.local(command)}"], env=self.environment)
            meanwhile(process)
        finally:
            self.servers[self.replica].send_signal(signal.SIGCONT)
        return process.wait(COMMAND_SECONDS), self.lab.log_of("copy", 100)

    def wait_for_copy(self) -> None:
        wait_until("a copy that waits for the replica", lambda: info(self.nodes[0], "blocked_clients") == "1",
                   COMMAND_SECONDS)

    def cluster_keys(self) -> set[bytes]:
        return {key for port in self.nodes for key in ask((HOST, port), "KEYS", "*")}

    def call(self, *command: object, database: int = 0, direct: bool = False) -> Any:
        """Sends a command through holdfastd, or directly to the old master. Returns the text of an error."""
        address = (HOST, self.lab.master_port) if direct else self.lab.socket
        with resp.Connection(address, COMMAND_SECONDS, database) as connection:
            reply = connection.pipeline([command])[0]
        return str(reply) if isinstance(reply, resp.ErrorReply) else reply

    def wait_for_confirmations(self) -> None:
        def is_confirmed() -> bool:
            with open(self.path("state/denials"), encoding="ascii") as file:
                return len(file.readlines()) == 1
        wait_until("confirmed revocations", is_confirmed)


class Data:
    """What users and apps store before the move, and what must be true of it afterward."""

    def __init__(self, site: Site) -> None:
        self.call = call = site.call
        self.revoked: dict[str, bytes] = {}
        self.revoke_by_epochs()
        self.live = {self.create(f"data{number}", "USER", f"user{number % 7}"): f"data{number}" for number in range(30)}
        self.live[self.create("visitor")] = "visitor"
        self.ann = self.create("ann", "USER", "ann", "IP", "192.0.2.1")
        old = self.revoked["a regenerated id"] = self.create("login")
        self.live[call("SESSION.REGENERATE", old, "USER", "carol", "LOGIN")[0]] = "login"
        self.revoked["a session that EXCEPT did not spare"] = self.create("x", "USER", "dave")
        spared = self.create("spared", "USER", "dave")
        self.live[spared] = "spared"
        call("SESSION.LOGOUTALL", "dave", "EXCEPT", spared)
        self.named = call("SESSION.IN", "shop", "SESSION.CREATE", "named", "USER", "ann")[0]
        self.token = call("SESSION.LOCK", self.ann, "TTL", 600_000, "SCOPE", "PROCESS")[0]
        for database, key in PLAIN:
            call("SET", key, "plain", *(["EX", 5000] if database else []), database=database)
        for user, database, key in ATTACHED:
            call("SET", key, "attached", "EX", 4000, database=database)
            expect("ATTACH", call("SESSION.ATTACH", user, key, "META", '{"a":1}', database=database), b"OK")
        # Key format 1 kept attached keys in the session index, which an upgrade may or may not have renamed.
        for index, key in [("hf-1:user:{eve}:sessions", "app:eve"), ("hf-1:user:fay:sessions", "app:fay")]:
            call("SET", key, "attached", "EX", 4000, database=2)
            call("ZADD", index, 2**42, f"k2:{key}", database=1, direct=True)
        for key in DELETED:
            call("DEL", key, database=2)
        call("MSET", *(part for pair in BULK.items() for part in pair), database=4, direct=True)
        expect("FUNCTION LOAD", call("FUNCTION", "LOAD", LIBRARY, direct=True), b"shop")

    def create(self, data: str, *options: object) -> bytes:
        return self.call("SESSION.CREATE", data, *options)[0]

    def revoke_by_epochs(self) -> None:
        """Leaves sessions without tombstones, as an interrupted logout does, so that only the epochs revoke them."""
        for user, options in [("*", []), ("mallory", ["USER", "mallory"])]:
            self.revoked[f"a session after LOGOUTALL {user}"] = self.create("x", *options)
            keys = self.call("KEYS", "hf-1:session:*", database=1, direct=True)
            dumps = {key: self.call("DUMP", key, database=1, direct=True) for key in keys}
            self.call("SESSION.LOGOUTALL", user)
            for key, dump in dumps.items():
                expect("RESTORE", self.call("RESTORE", key, 3_600_000, dump, "REPLACE", database=1, direct=True), b"OK")

    def destroy_one(self) -> None:
        session = self.revoked["a session destroyed after an earlier copy"] = next(iter(self.live))
        expect("DESTROY", self.call("SESSION.DESTROY", session)[0], 1)
        del self.live[session]

    def observe(self) -> dict[str, Any]:
        """Replies that the move must not change."""
        def rows(user: str) -> list[Any]:
            # Attached keys get new handles, and are the only rows with META here.
            return sorted((b"" if meta else handle, created, ip or b"", meta or b"")
                          for handle, created, _, _, ip, meta in self.call("SESSION.LIST", user)[1])
        users = ["ann", "{bob}", "a:b", "carol", "dave", "mallory", *(f"user{number}" for number in range(7))]
        return {**{f"the sessions of {user}": rows(user) for user in users},
                "active sessions": self.call("SESSION.STATS", "ACTIVE"),
                "logins": self.call("SESSION.STATS", "LOGINS", *[self.login_day] * 2)}

    def record(self) -> None:
        self.login_day = self.call("KEYS", "hf-1:stats:logins:*", database=1, direct=True)[0][-10:]
        self.before = self.observe()
        expect("ann's sessions", len(self.before["the sessions of ann"]), 3)
        own = [(1, key) for pattern in ("hf-1:session*", "hf-1:user:{*}:epoch")
               for key in self.call("KEYS", pattern, database=1, direct=True)]
        self.expiries = {key: self.call("PEXPIRETIME", key, database=database, direct=True)
                         for database, key in PLAIN + own + [entry[1:] for entry in ATTACHED]}

    def check_sessions(self) -> None:
        for session, data in self.live.items():
            expect("a live session", (self.call("SESSION.GET", session, "NOTOUCH") or [None])[0], data.encode())
        for what, session in self.revoked.items():
            expect(what, self.call("SESSION.GET", session), None)

    def check_move(self) -> None:
        call = self.call
        for key, before in self.expiries.items():
            after = call("PEXPIRETIME", key)
            is_kept = after == before if before < 0 else abs(after - before) < DRIFT_MILLISECONDS
            expect(f"the expiry of {key!r} is kept ({before}, then {after})", is_kept, True)
        self.check_sessions()
        for what, reply in self.observe().items():
            expect(what, reply, self.before[what])
        for database, key in PLAIN:
            expect(f"the key {key!r}", call("GET", key, database=database), b"plain")
        expect("a function", call("FCALL", "answer", 1, "cart"), 42)
        small = list(BULK)[1:]
        expect("the bulk keys are equal", call("MGET", *small) == [BULK[key] for key in small], True)
        expect("the large value", [call("STRLEN", "large"), call("GETRANGE", "large", -300, -1)],
               [len(BULK[b"large"]), BULK[b"large"][-300:]])
        for key in DELETED:
            call("SET", key, "late", "EX", 600, database=2)
            expect(f"a late write to {key}", call("GET", key, database=2), None)
        call("SET", "unmigrated", "x", "EX", 600)
        reply = call("SESSION.IMPORT", "unmigrated", "IFNOTREVOKED", "USER", "zoe")
        expect("an import after LOGOUTALL *", reply[:5], "NOKEY")
        expect("a held lock", call("SESSION.LOCK", self.ann)[:8], "LOCKBUSY")
        expect("a write under that lock", call("SESSION.SET", self.ann, "new", "TOKEN", self.token), 2)

        for user, keys in [("ann", ["app:ann0", "app:ann2"]), ("{bob}", ["app:bob"]), ("eve", ["app:eve"]),
                           ("fay", ["app:fay"])]:
            expect(f"{keys} before the logout", call("EXISTS", *keys), len(keys))
            expect(f"the reply to {user}'s logout", call("SESSION.LOGOUTALL", user)[1:], [b"confirmed"])
            expect(f"{keys} after the logout", call("EXISTS", *keys), 0)
        expect("ann's session after the logout", call("SESSION.GET", self.ann), None)
        expect("her namesake's session", call("SESSION.IN", "shop", "SESSION.GET", self.named)[0], b"named")
        expect("her namesake's logout", call("SESSION.IN", "shop", "SESSION.LOGOUTALL", "ann"), [1, b"confirmed"])
        expect("the state of LOGOUTALL *", call("SESSION.LOGOUTALL", "*")[1], b"confirmed")
        expect("an attached key after LOGOUTALL *", call("GET", "app:ab"), None)
        expect("sessions after LOGOUTALL *", [call("SESSION.GET", each) for each in self.live], [None] * len(self.live))


def check_conflicts(site: Site, dry_run: str, copy: str, list_shared: str) -> None:
    conflicts = [(3, "cart"), (0, f"sess:{SESSION_ID}"), (3, f"sess:{SESSION_ID}"), (0, "hf-1:user:{a:b}:keys"),
                 (1, "hf-1:user:{}x}:epoch")]
    for database, key in conflicts:
        site.call("SET", key, "x", database=database, direct=True)
    for command in (dry_run, copy):
        site.expect_refusal(command, "databases 0 and 3: 1 key named 'cart'", "databases 0 and 3: 1 key named 'sess:*'",
                            "databases 0 and 1: 1 key named 'hf-1:user:a:b:*'", "begins with }")
    expect("the shared keys", site.follow(list_shared).split(), ["cart", f"sess:{SESSION_ID}"])
    for database, key in conflicts:
        site.call("DEL", key, database=database, direct=True)


def check_refusals(site: Site, copy: str, empty: str) -> None:
    site.expect_refusal(f"HOLDFAST_SESSIONS_PREFIX=other {copy}", "key format 2")
    site.expect_refusal(f"{copy} --config missing.yaml", "missing.yaml", status=78)
    site.expect_refusal(f"{copy} --cluster-set redis.unknown=1", "--cluster-set expects", status=64)
    site.expect_refusal(copy.replace("10.0.1.1:6379", f"redis://:{ADMIN_PASSWORD}@10.0.1.1:6379"), status=64)
    site.expect_refusal(copy.replace("admin.password", "redis.password"), "WRONGPASS", "--cluster-password-file")
    # The key "b" is in the first master's slots.
    ask((HOST, site.nodes[0]), "SET", "b", "foreign")
    ask((HOST, site.nodes[1]), "FUNCTION", "LOAD", LIBRARY.replace("42", "43"))
    site.expect_refusal(copy, "holds keys that no recent migration wrote", "different function library 'shop'")
    ask((HOST, site.nodes[1]), "FUNCTION", "DELETE", "shop")
    site.follow(empty)


def check_interruptions(site: Site, copy: str) -> None:
    """Each run starts from what the one before has left."""
    def kill(process: subprocess.Popen[bytes]) -> None:
        wait_until("a first key", lambda: len(site.cluster_keys()) > len(site.nodes), COMMAND_SECONDS)
        process.kill()
    expect("an interrupted copy", site.hold(copy, kill)[0], -signal.SIGKILL)

    def write(_: object) -> None:
        site.wait_for_copy()
        site.call("EVAL", "redis.call('SET', KEYS[1], 'x', 'EX', 600)", 1, "expiring", direct=True)
    status, output = site.hold(copy, write)
    expect(f"a write during the copy, which printed {output!r}", (status, "being written to" in output), (1, True))

    def expire(_: object) -> None:
        site.wait_for_copy()
        wait_until("an expiry", lambda: not site.call("EXISTS", "expiring", direct=True))
        wait_until("progress", lambda: re.search(r"(?m)^[A-Z][ -~]+\.\.\. \(\d+ s\)$", site.lab.log_of("copy", 100)))
    site.call("PEXPIRE", "expiring", 1500, direct=True)
    status, output = site.hold(copy, expire)
    expect(f"an expiry during the copy, which printed {output!r}", status, 0)


def check_other_source(site: Site, copy: str) -> None:
    """A single Redis with TLS must not replace the copy of another source."""
    tls = topology.TLS(site.lab.free_port(), site.lab.folder)
    site.lab.run("other", topology.server_program(), [
        "redis-server", "--bind", HOST, "--port", "0", "--unixsocket", "other.sock", "--dbfilename", "other.rdb",
        "--save", "", "--tls-port", str(tls.port), "--tls-cert-file", tls.certificate, "--tls-key-file", tls.key,
        "--tls-auth-clients", "no"])
    wait_until("another Redis", lambda: ask(site.path("other.sock"), "PING"))
    site.save("other.yaml", f"redis:\n  address: {HOST}:{tls.port}\n  tls:\n    enabled: true\n"
              f"    caFile: {tls.certificate}\n")
    site.expect_refusal(f"{copy} --config other.yaml --cluster-set redis.tls.enabled=false", "another source")


def check_failover(site: Site, copy: str) -> None:
    def fail_over(_: object) -> None:
        site.wait_for_copy()
        site.lab.command_failover()
        site.lab.adopt_new_master()
        wait_until("the end of the failover", lambda: not any(
            "failover_in_progress" in str(ask((HOST, port), "SENTINEL", "MASTERS")) for port in site.lab.sentinels))
    status, output = site.hold(copy, fail_over)
    expect(f"a failover during the copy, which printed {output!r}", (status, "failed over" in output), (1, True))


def migrate(site: Site, blocks: list[str]) -> None:
    upgrade, dry_run, list_shared, stop, reject_and_copy, section, start, empty, roll_back = blocks
    dry_run, copy = dry_run.strip(), reject_and_copy.splitlines()[-1].strip()
    site.configure()
    site.start()
    site.follow(upgrade)
    data = Data(site)

    def stop_daemon() -> None:
        site.wait_for_confirmations()
        expect("the denials file", site.follow(stop), "holdfast-denials 2\n")

    def follow_copy() -> None:
        with site.unchanged(site.lab.master_port):
            expect("the copy is reported as complete", "The copy is complete" in site.follow(reject_and_copy), True)
        expect("a write to the old master", site.call("SET", "late", 1, direct=True)[:10], "NOREPLICAS")
        expect("the replica's bulk keys", *(set(ask((HOST, port), "KEYS", "bulk:*"))
                                            for port in (site.replica, site.nodes[0])))

    with site.unchanged(*site.nodes):
        output = site.follow(dry_run)
    expect(f"the count in {output!r}", f"database 4: {len(BULK)} keys" in output, True)
    for port in site.nodes:
        ask((HOST, port), "ACL", "SETUSER", "holdfast", "-restore")
    site.expect_refusal(dry_run.split(" --cluster-username")[0], "rejected RESTORE", "--cluster-username")
    site.expect_refusal(copy, "holdfastd is connected to the source")
    stop_daemon()
    check_conflicts(site, dry_run, copy, list_shared)
    # The copy must not start while the old master still accepts writes.
    site.expect_refusal(f"export REDISCLI_AUTH=wrong\n{reject_and_copy}", "NOPERM")
    check_refusals(site, copy, empty)
    check_interruptions(site, copy)
    check_other_source(site, copy)

    # A cluster that apps have used is protected, even if they only deleted a key.
    site.configure(section)
    site.follow(start)
    status, output = site.shell(site.local(copy))
    expect(f"a cluster in use, which printed {output!r}", (status, "connected to the cluster" in output), (1, True))
    expect("DEL", site.call("DEL", "cart"), 1)
    site.stop()
    site.expect_refusal(copy, "has been written to")
    site.follow(empty)

    site.call("SET", "deleted between copies", "x", direct=True)
    follow_copy()
    site.configure()
    site.follow(roll_back)
    site.call("DEL", "deleted between copies")
    data.destroy_one()
    data.record()
    for session in data.live:
        expect("a session after the rollback", bool(site.call("SESSION.GET", session, "NOTOUCH")), True)

    stop_daemon()
    check_failover(site, copy)
    follow_copy()
    expect("a key that was deleted between copies", b"deleted between copies" in site.cluster_keys(), False)
    site.configure(section)
    site.follow(start)
    # Nothing can come from the old deployment.
    for process in site.lab.ports.values():
        process.kill()
    data.check_move()


def failures(steps: list[tuple[int, str, str]], lab: topology.Topology,
             cluster: ClusterTopology) -> list[tuple[int, str]]:
    """Takes each block's line, language and text. Returns the line and the text of the first failure, if any."""
    try:
        expect("the page's blocks", [language for _, language, _ in steps], LANGUAGES)
        migrate(Site(lab, cluster), [text for _, _, text in steps])
    except (Failure, RuntimeError, subprocess.TimeoutExpired) as failure:
        return [(1, str(failure))]
    finally:
        lab.stop()
        cluster.stop()
    return []

# SPDX-License-Identifier: Apache-2.0
"""Follows the guide for moving from Sentinel to a cluster on real servers, and checks the result through holdfastd.

Every block runs as written, with local addresses and paths. Only `systemctl` is replaced, by starting and stopping the
daemon directly.
"""
import os
import re
import signal
import subprocess
from typing import Any

import resp
import topology
from topology import HOST, ask, wait_until

PAGE = "Sources/Documentation/guides/cluster-migration.md"
LANGUAGES = ["sh", "lua", "sh", "sh", "sh", "sh", "sh", "yaml", "sh", "sh"]
COMMAND_SECONDS = 60
# MIGRATE sends the remaining TTL, so an expiry moves by the time that the key is in transit.
DRIFT_MILLISECONDS = 20_000
SETTINGS = 'rewrites:\n  tombstonePrefixes: ["app:"]\n  tombstoneSeconds: 600\nsessions:\n  prefix: "hf-1:"\n'
# Enough names to use every bit of a slot number, and each form of hash tag.
DELETED = [f"app:deleted{number}" for number in range(40)] + ["app:{tag}x", "app:{}{x}", "app:}{é", "app:{{x}}"]
# Apps' keys by database. The last two are named like Holdfast's own.
PLAIN = [(0, "cart"), (2, "cache"), (15, b"binary \xff\n"), (1, "hf-1:user:app:keys"), (2, "hf-1:user:app:about")]
# The user, the database and the key.
ATTACHED = [("ann", 0, "app:ann0"), ("ann", 2, "app:ann2"), ("{bob}", 1, "app:bob"), ("a:b", 2, "app:ab")]


class Failure(Exception):
    pass


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"{what}: expected {expected!r}, got {actual!r}")


class Site:
    """A Sentinel deployment, an empty cluster, and one host's daemon."""

    def __init__(self, lab: topology.Topology) -> None:
        self.lab = lab
        self.daemon: subprocess.Popen[bytes] | None = None
        self.nodes = self.start_cluster()
        lab.start_replicated()
        self.master = (HOST, lab.master_port)
        wait_until("a cluster", lambda: all(
            b"cluster_state:ok" in ask((HOST, port), "CLUSTER", "INFO") for port in self.nodes))
        os.mkdir(self.path("bin"))
        os.mkdir(self.path("state"), 0o700)
        os.symlink(os.path.abspath(topology.server_program()), self.path("bin/redis-server"))
        self.program = os.path.abspath(topology.holdfastd_program())
        self.environment = {
            **topology.without_server_variable(os.environ), "HOLDFAST_SOCKET": lab.socket, "TMPDIR": lab.folder,
            "PATH": os.pathsep.join([self.path("bin"), os.path.dirname(self.program), os.environ["PATH"]])}
        self.names = {
            "10.0.0.1:6379": f"{HOST}:{lab.master_port}", "PORT=6399": f"PORT={lab.free_port()}",
            "PREFIX=''": "PREFIX='hf-1:'", "/var/lib/holdfast": self.path("state"), "sudo ": "",
            **{f"10.0.1.{number}:6379": f"{HOST}:{port}" for number, port in enumerate(self.nodes, 1)}}

    def start_cluster(self) -> list[int]:
        buses = {self.lab.free_port(): self.lab.free_port() for _ in range(3)}
        for number, (port, bus) in enumerate(buses.items()):
            self.lab.run(f"node{number}", topology.server_program(), [
                "redis-server", "--bind", HOST, "--port", str(port), "--save", "", "--cluster-enabled", "yes",
                "--cluster-port", str(bus), "--cluster-config-file", f"nodes{number}.conf"])
            wait_until("a cluster node", lambda port=port: ask((HOST, port), "PING"))
            ask((HOST, port), "CLUSTER", "SET-CONFIG-EPOCH", number + 1)
            ask((HOST, port), "CLUSTER", "ADDSLOTS", *range(number * 16384 // 3, (number + 1) * 16384 // 3))
            for other in list(buses)[:number]:
                ask((HOST, port), "CLUSTER", "MEET", HOST, other, buses[other])
        return list(buses)

    def path(self, name: str) -> str:
        return os.path.join(self.lab.folder, name)

    def local(self, text: str) -> str:
        for name, value in self.names.items():
            text = text.replace(name, value)
        expect("example addresses without a local one", re.findall(r"\b10\.\d+\.\d+\.\d+", text), [])
        return text

    def save(self, name: str, text: str) -> None:
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(self.local(text))

    def configure(self, section: str = "") -> None:
        seeds = ", ".join(f"{HOST}:{port}" for port in self.lab.sentinels)
        section = section or f"sentinel:\n  addresses: [{seeds}]\n  master: {topology.MASTER_NAME}\n"
        self.save("holdfastd.yaml", section + SETTINGS)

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
        with subprocess.Popen(["bash", "-c", command], cwd=self.lab.folder, env=self.environment, text=True,
                              errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, start_new_session=True) as process:
            try:
                output = process.communicate(timeout=COMMAND_SECONDS)[0]
            except BaseException:
                # The group includes the guide's temporary Redis.
                os.killpg(process.pid, signal.SIGKILL)
                raise
        return process.returncode, output

    def follow(self, block: str) -> str:
        """Runs a block's commands, which must succeed, and returns the output of the last one."""
        output = ""
        for command in self.local(block).splitlines():
            if found := re.fullmatch(r"systemctl (start|stop) holdfastd.socket holdfastd.service", command):
                getattr(self, found[1])()
                continue
            status, output = self.shell(command)
            expect(f"the exit status of `{command}`, which printed {output!r}", status, 0)
        return output

    def expect_refusal(self, reason: str) -> None:
        status, output = self.shell("sh copy.sh")
        expect(f"a refusal with '{reason}' in {output!r}", status != 0 and reason in output, True)

    def call(self, *command: object, database: int = 0, direct: bool = False) -> Any:
        """Sends a command through holdfastd, or directly to the old master. Returns the text of an error."""
        with resp.Connection(self.master if direct else self.lab.socket, COMMAND_SECONDS, database) as connection:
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
        expect("the state of LOGOUTALL *", call("SESSION.LOGOUTALL", "*")[1], b"confirmed")
        expect("an attached key after LOGOUTALL *", call("GET", "app:ab"), None)
        expect("sessions after LOGOUTALL *", [call("SESSION.GET", each) for each in self.live], [None] * len(self.live))


def migrate(site: Site, blocks: list[str]) -> None:
    script, lua, upgrade, rehearse, empty, stop, copy, section, start, roll_back = blocks
    site.save("copy.sh", script)
    site.save("convert.lua", lua)
    site.configure()
    site.start()
    site.follow(upgrade)
    data = Data(site)

    site.follow(rehearse)
    site.expect_refusal("not empty")
    for key, database, reason in [("cart", 3, "collides"), ("hf-1:user:{}x}:epoch", 1, "begins with }"),
                                  ("zero\0byte", 0, "not copied")]:
        site.follow(empty)
        site.call("SET", key, "x", database=database, direct=True)
        site.expect_refusal(reason)
        site.call("DEL", key, database=database, direct=True)

    def move() -> None:
        site.follow(empty)
        site.wait_for_confirmations()
        expect("the denials file", site.follow(stop), "holdfast-denials 2\n")
        expect("the copy is reported as complete", "The copy is complete." in site.follow(copy), True)
        expect("a write to the old master", site.call("SET", "late", 1, direct=True)[:10], "NOREPLICAS")
        site.configure(section)
        site.follow(start)

    move()
    site.stop()
    site.configure()
    site.follow(roll_back)
    data.destroy_one()
    data.record()
    for session in data.live:
        expect("a session after the rollback", bool(site.call("SESSION.GET", session, "NOTOUCH")), True)

    move()
    # Nothing can come from the old deployment.
    site.lab.kill_master()
    data.check_move()


def failures(steps: list[tuple[int, str, str]]) -> list[tuple[int, str]]:
    """Takes each block's line, language and text. Returns the line and the text of the first failure, if any."""
    lab = topology.Topology()
    try:
        expect("the page's blocks", [language for _, language, _ in steps], LANGUAGES)
        migrate(Site(lab), [text for _, _, text in steps])
    except (Failure, RuntimeError, subprocess.TimeoutExpired) as failure:
        return [(1, str(failure))]
    finally:
        lab.stop()
    return []

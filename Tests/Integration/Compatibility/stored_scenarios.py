# SPDX-License-Identifier: Apache-2.0
"""What a release is made to store, and the queries that read it back. Add to it when a release stores something new."""

import time

from stored_lab import wait_until

INSIDE, OUTSIDE = "192.0.2.7", "198.51.100.7"
LOCK_MILLISECONDS = 300_000
COMPRESSIBLE = '{"cart":7}' * 120
BINARY_USER = "\xff\x00 a:b}*"


class Stock:
    """Writes data through a daemon and collects the queries about it."""

    def __init__(self, ask):
        self.ask = ask
        self.today = time.strftime("%Y-%m-%d", time.gmtime())
        self.reads, self.writes = [], []  # Reads run first, so that no write changes their replies.
        self.sessions, self.attached = [], []

    def offers(self, command, word):
        """Whether the release has an option, according to its help."""
        return word in self.ask("SESSION.HELP", command)

    def watch(self, session):
        self.sessions.append(session)
        details = ["FULL", "REASON"] if self.offers("GET", "FULL") else []
        self.reads.append(["SESSION.GET", session, "NOTOUCH", "IP", INSIDE, *details])
        if details:
            self.reads.append(["SESSION.GET", session, "NOTOUCH"])  # This form runs no script.
        return session

    def create(self, data, *options):
        return self.watch(self.ask("SESSION.CREATE", data, *options)["id"])

    def regenerate(self, session, *options):
        return self.watch(self.ask("SESSION.REGENERATE", session, *options)["id"])

    def attach(self, user, key, *options):
        self.ask("SET", key, "framework data", "EX", 3600)
        self.ask("SESSION.ATTACH", user, key, *options)
        self.attached.append(key)
        return key

    def handles(self, user):
        return [row["handle"] for row in self.ask("SESSION.LIST", user)["rows"]]

    def watch_user(self, user):
        self.reads += [["SESSION.LIST", user], ["SESSION.STATS", "USER", user]]


def attached_keys(stock):
    """A site that has only its framework's sessions."""
    details = ["IP", INSIDE, "META", '{"ua":"x"}'] if stock.offers("ATTACH", "META") else []
    killed = stock.attach("fay", "fw:killed")
    (handle,) = stock.handles("fay")
    logged_out = stock.attach("fay", "fw:logged-out", *details)
    stock.attach("gus", "fw:left")
    stock.watch_user("fay")
    stock.writes += [["SESSION.KILL", "fay", handle], ["EXISTS", killed], ["EXISTS", logged_out]]
    stock.writes += [["SESSION.LOGOUTALL", "fay"], ["EXISTS", logged_out]]


def users(stock):
    for user in ("ann", BINARY_USER):
        session = stock.create("d", "USER", user, "IP", INSIDE, "META", '{"ua":"y"}')
        key = stock.attach(user, f"fw:{len(stock.attached)}")
        stock.watch_user(user)
        stock.writes += [["SESSION.CREATE", "x", "USER", user, "LIMIT", 1, "REJECT"]]
        stock.writes += [["SESSION.CREATE", "x", "USER", user, "LIMIT", 2, "REJECT"]]
        stock.writes += [["SESSION.LOGOUTALL", user], ["SESSION.GET", session], ["EXISTS", key]]


def _data(stock):
    for data in ("a", "", "\x00\x01\r\n\xff", "\x00hfe", COMPRESSIBLE):
        stock.writes.append(["SESSION.SET", stock.create(data), data + "!", "VERSION", 1])
    written = stock.create("0")
    for data in [*range(1, 10), 9, COMPRESSIBLE]:
        stock.ask("SESSION.SET", written, data)
    stock.writes += [["SESSION.SET", written, "x", "VERSION", version] for version in (10, 11)]
    for idle, absolute in ((1000, 5000), (5000, 2000)):
        stock.writes.append(["SESSION.TOUCH", stock.create("t", "IDLE", idle, "ABSOLUTE", absolute)])
    for mode in ("ENFORCE", "REPORT"):
        bound = stock.create("b", "BIND", "192.0.0.0/22", mode)
        stock.reads.append(["SESSION.GET", bound, "NOTOUCH", "IP", OUTSIDE])
    if stock.offers("CREATE", "ID id"):
        given = stock.create("g", "ID", "chosen-by-the-framework")
        stock.ask("SESSION.TOUCH", given, "IDLE", 3000, "ABSOLUTE", 9000)
        stock.writes += [["SESSION.CREATE", "x", "ID", given], ["SESSION.TOUCH", given]]


def _ends(stock):
    graced = stock.create("g", "USER", "gil")
    successor = stock.regenerate(graced, "GRACE", 600_000)
    stock.writes += [["SESSION.DESTROY", graced], ["SESSION.GET", successor]]
    ended = [stock.create("x"), stock.create("x"), *(stock.create("x", "USER", user) for user in ("kim", "eve", "out"))]
    stock.regenerate(ended[0], "USER", "lou")
    stock.ask("SESSION.DESTROY", ended[1])
    stock.ask("SESSION.KILL", "kim", *stock.handles("kim"))
    stock.create("evictor", "USER", "eve", "LIMIT", 1, "EVICT")
    stock.ask("SESSION.LOGOUTALL", "out", "EXCEPT", stock.create("spared", "USER", "out"))
    stock.writes += [["SESSION.SET", session, "late"] for session in ended]
    for user in ("gil", "lou", "out"):
        stock.watch_user(user)
    stock.ask("SET", "sess_1", "d")
    stock.ask("DEL", "sess_1")
    stock.writes += [["SET", "sess_1", "late"], ["GET", "sess_1"]]


def _locks(stock):
    freed = stock.create("unlocked")
    stock.ask("SESSION.UNLOCK", freed, stock.ask("SESSION.LOCK", freed)["token"])
    stock.writes.append(["SESSION.LOCK", freed])
    for is_regenerated in (False, True):
        first = session = stock.create("locked")
        token = stock.ask("SESSION.LOCK", first, "TTL", LOCK_MILLISECONDS)["token"]
        if is_regenerated:
            session = stock.regenerate(first, "GRACE", 600_000)
        stock.writes += [["SESSION.LOCK", first], ["SESSION.SET", session, "e", "TOKEN", token]]
        stock.writes += [["SESSION.EXTEND", first, token, LOCK_MILLISECONDS], ["SESSION.UNLOCK", first, token]]
        stock.writes += [["SESSION.SET", session, "f", "TOKEN", token]]


def _statistics(stock):
    address = ["IP", OUTSIDE] if stock.offers("LOGIN", "IP") else []
    for user, outcome in (("ann", "OK"), ("ann", "OK"), ("ann", "FAIL"), ("new", "OK"), ("nobody", "FAIL")):
        stock.ask("SESSION.LOGIN", user, outcome, *address)
    stock.reads += [["SESSION.STATS", "LOGINS", stock.today, stock.today], ["SESSION.STATS", "ACTIVE"]]
    if stock.offers("STATS", "FAILURES"):
        stock.reads.append(["SESSION.STATS", "FAILURES", stock.today])
    stock.writes.append(["SESSION.LOGIN", "ann", "OK"])


def _import_unless_revoked(stock, user):
    key = f"previous-store:{user}"
    stock.ask("SET", key, "d", "EX", 3600)
    stock.writes += [["SESSION.IMPORT", key, "USER", user, "IFNOTREVOKED"], ["EXISTS", key]]


def logout_markers(stock):
    """A user's marker refuses only that user's imports. In `everything`, the global marker would hide it."""
    stock.create("ended", "USER", "out")
    stock.ask("SESSION.LOGOUTALL", "out")
    stock.ask("SESSION.LOGOUTALL", "without-sessions")
    for user in ("out", "without-sessions", "never-out"):
        _import_unless_revoked(stock, user)


def adoption_markers(stock):
    """An id from another store is adopted only once. An expired session has no tombstone, so its marker must refuse."""

    def adoption(state, *options):
        return ["SESSION.CREATE", "d", "ID", f"previous-store-{state}", "USER", "ada", "IFNOTREVOKED", *options]

    expired = stock.ask(*adoption("expired", "IDLE", 1))["id"]
    stock.watch(stock.ask(*adoption("live"))["id"])
    stock.ask("SESSION.DESTROY", stock.watch(stock.ask(*adoption("destroyed"))["id"]))
    wait_until("an expired session", lambda: stock.ask("SESSION.GET", expired, "NOTOUCH") is None)
    stock.watch_user("ada")
    stock.writes += [adoption(state) for state in ("expired", "live", "destroyed", "never-adopted")]


def _scoped(selector, *command):
    is_scoped = command[0].startswith("SESSION.") and command[0] != "SESSION.HELP"
    return ["SESSION.IN", selector, *command] if is_scoped else list(command)


def namespaces(stock):
    """Two apps have the same users, so a key that lacks its namespace changes the other app's replies."""
    stock.ask("SESSION.DESTROY", stock.create("unnamed", "USER", "una"))
    stock.create("escaped", "USER", "__holdfast__:shop:ann")
    stock.watch_user("__holdfast__:shop:ann")
    last_reads = []
    for name in ("shop", "blog"):
        app = Stock(lambda *command, name=name: stock.ask(*_scoped(name, *command)))
        app.attached = stock.attached
        app.regenerate(app.create("named", "USER", "una"), "GRACE", 0)
        app.attach("una", f"fw:{name}")
        app.watch_user("una")
        for part in (users, _locks, _statistics, adoption_markers, logout_markers):
            part(app)
        stock.reads += [_scoped(name, *command) for command in app.reads]
        stock.writes += [_scoped(name, *command) for command in app.writes]
        last_reads += [_scoped(name, "SESSION.GET", each) for each in app.sessions]
    stock.writes += [["SESSION.LOGOUTALL", "*"], *last_reads]


def everything(stock):
    if stock.offers("LOGOUTALL", "| *"):
        stock.create("ended by the global epoch")
        stock.ask("SESSION.LOGOUTALL", "*")
    if stock.offers("IMPORT", "IFNOTREVOKED"):
        _import_unless_revoked(stock, "never-out")
    for part in (_data, users, attached_keys, _ends, _locks, _statistics):
        part(stock)


def encrypted(stock):
    """Needs a daemon with an encryption key."""
    for data in ("", "secret", COMPRESSIBLE):
        session = stock.create(data)
        stock.writes.append(["SESSION.SET", session, data])  # Equal data must encrypt to equal bytes.


def revocations(stock):
    """Creates sessions and a key to revoke. Returns them, and the commands that revoke them."""
    options = ([], [], ["USER", "pia"], ["USER", "pat"], ["USER", "ned"])
    sessions = [stock.ask("SESSION.CREATE", "revoked", *each)["id"] for each in options]
    key = stock.attach("pat", "fw:revoked")
    # A release without EXCEPT KEY does not record the spared session in its state file.
    spared = ["EXCEPT", stock.create("spared", "USER", "pat")] if stock.offers("LOGOUTALL", "KEY key") else []
    named_key = "fw:revoked-in-shop"
    stock.ask("SET", named_key, "framework data", "EX", 3600)
    stock.ask(*_scoped("shop", "SESSION.ATTACH", "nan", named_key))
    commands = [
        ["SESSION.DESTROY", sessions[0]],
        ["SESSION.REGENERATE", sessions[1], "USER", "pam"],
        ["SESSION.KILL", "pia", *stock.handles("pia")],
        ["SESSION.LOGOUTALL", "pat", *spared],
        _scoped("shop", "SESSION.LOGOUTALL", "nan"),
        ["SESSION.LOGOUTALL", "ned"],
    ]
    return {"sessions": sessions, "keys": [key, named_key]}, commands


def needs_cluster(scenario):
    return scenario.startswith("cluster-")


TOMBSTONES = ["repairs.tombstonePrefixes=sess_", "repairs.tombstoneSeconds=300"]
# The name of a fixture's scenario, with the function that writes it and the daemon's settings.
SCENARIOS = {
    "full": (everything, TOMBSTONES),
    "framework": (attached_keys, []),
    "plain": (users, ["sessions.idStorage=plain", "sessions.prefix=sh[o]p*:"]),
    "logouts": (logout_markers, []),
    "adoptions": (adoption_markers, []),
    "namespaces": (namespaces, []),
    # The client that is handed over has selected a database.
    "cluster-full": (everything, [*TOMBSTONES, "cluster.databases=fold"]),
    "cluster-logouts": (logout_markers, ["sessions.prefix=shop:"]),
    "cluster-adoptions": (adoption_markers, ["sessions.prefix=shop:"]),
    "cluster-namespaces": (namespaces, []),
}

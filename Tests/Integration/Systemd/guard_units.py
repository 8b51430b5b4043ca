# SPDX-License-Identifier: Apache-2.0
"""Runs inside the box: `guard install` and `guard check` on broken hosts, and under other packages' units."""
import contextlib
import subprocess
from pathlib import Path

import resp
from topology import HOST, wait_until

UNITS = Path("/etc/systemd/system")
DROP_IN = UNITS / "redis-server.service.d/redis-guard.conf"
CONF = Path("/etc/redis/redis.conf")
CLUSTER_PORTS = (7000, 7001, 7002, 7003)
# Like Redis' own Debian packages, it passes no --supervised, and like their older versions, it has a stop command.
# As in the RPMs, options come from a file. Its sentinel starts later, as with many custom units.
OTHER_UNIT = """[Unit]
Before=valkey-sentinel.service
[Service]
Type=notify
User=nobody
EnvironmentFile=-/etc/valkey/%i.env
ExecStart=/usr/bin/valkey-server /etc/valkey/valkey-%i.conf $OPTIONS
ExecStop=/bin/kill -s TERM $MAINPID
RuntimeDirectory=valkey-%i
ReadOnlyDirectories=/
ReadWriteDirectories=/etc/valkey \\
  /var/lib/valkey/%i
"""


def expect(script, text="", code=0):
    done = subprocess.run(["sh", "-ec", script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=90, check=False)
    if done.returncode != code or text not in done.stdout:
        raise RuntimeError(f"expected {code} and '{text}' from {script}, but got {done.returncode}:\n{done.stdout}")
    return done.stdout


@contextlib.contextmanager
def appended(path, text):
    before = path.read_text()
    path.write_text(f"{before}\n{text}\n")
    yield
    path.write_text(before)


def check_refusals():
    expect("holdfast guard check", "not installed", 1)
    expect("holdfast guard install", "--output /etc/redis/holdfast.yaml", 1)
    expect("holdfast guard install missing", "Check its name", 1)
    expect("holdfast guard install redis-sentinel", "Name the node's unit", 1)


def check_broken_hosts(lab):
    def finds(text, options="--offline"):
        expect(f"holdfast guard check {options}", text, 1)

    process = expect("systemctl show -P MainPID redis-server")
    expect("chgrp holdfastd /etc/redis/password")
    finds("the group redis")
    expect(f"chgrp redis /etc/redis/password; chmod 440 {CONF}")
    finds(f"cannot write {CONF}")
    expect(f"chmod 640 {CONF}; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=redis "
           "-keyout /etc/redis/key -out /etc/redis/cert")
    with appended(CONF, "port 0\ntls-port 6379\ntls-cert-file /etc/redis/cert\ntls-key-file /etc/redis/key"):
        finds("tls-key-file")
        expect("chown redis /etc/redis/key")
        finds("turns on TLS")
    with appended(CONF, "port 6400"):
        finds("list neither", "")
    denials = [(f"-{name}", "+@all", f"Grant +{name}") for name in ("replicaof", "config|get", "pexpiretime")]
    for rule, undo, text in [*denials, ("off", "on", "rejects the username")]:
        with resp.Connection((HOST, 6380), timeout=5) as admin:
            admin.pipeline([("AUTH", lab.password), ("ACL", "SETUSER", "default", rule)])
            finds(text, "")
            admin.call("ACL", "SETUSER", "default", undo)
    with appended(DROP_IN, f"ReadOnlyPaths={CONF}"):
        finds("daemon-reload")
        expect("systemctl daemon-reload")
        finds("ReadWritePaths=")
        expect("holdfast guard install", "custom ReadOnlyPaths=", 1)
    with appended(DROP_IN, "PermissionsStartOnly=true"):
        expect("systemctl daemon-reload")
        finds("as Redis' user")
    expect(f"sed -i '/^ExecPaths/d; /^ExecStartPre/s/$/ --wait forever/' {DROP_IN}; systemctl daemon-reload")
    finds("cannot run in the unit's sandbox")
    expect(f"holdfast guard install; grep 'yaml --wait forever' {DROP_IN}; holdfast guard check")
    expect("test -d /run/redis; systemctl show -P MainPID redis-server", process)
    expect("ls /run /run/systemd/system | grep holdfast-guard", code=1)
    print("ok guard check finds each broken precondition, and leaves the node running")


def check_full_node(port, login, conf, settings):
    with resp.Connection((HOST, port), timeout=5) as admin:
        admin.pipeline([*login, ("CONFIG", "SET", "maxclients", 1)])
        expect(f"holdfast guard stop {conf} --config {settings} --timeout 1h", f":{port} does not answer", 1)
        admin.call("CONFIG", "SET", "maxclients", 1000)


def ask(port, *command):
    with resp.Connection((HOST, port), timeout=5) as connection:
        return connection.call(*command)


def start_cluster():
    """Three masters, and a replica of the first, whose name does not resolve."""
    (UNITS / "valkey-server@.service").write_text(OTHER_UNIT)
    expect("mkdir -p /etc/valkey; ln -sf redis-server /usr/bin/valkey-server")
    roles = ["master - 0 0 1 connected 0-99", "master - 0 0 2 connected 100-199", "master - 0 0 3 connected 200-16383",
             f"slave {CLUSTER_PORTS[0]:040} 0 0 1 connected"]
    for port in CLUSTER_PORTS:
        directory = Path(f"/var/lib/valkey/{port}")
        directory.mkdir(parents=True)
        (directory / "nodes.conf").write_text("".join(
            f"{each:040} {HOST}:{each}@1{each} {'myself,' * (each == port)}{role}\n"
            for each, role in zip(CLUSTER_PORTS, roles, strict=True)) + "vars currentEpoch 3 lastVoteEpoch 0\n")
        Path(f"/etc/valkey/valkey-{port}.conf").write_text(
            f"port {port}\ndir {directory}\nsupervised auto\ncluster-enabled yes\nrepl-diskless-sync-delay 0\n"
            "cluster-preferred-endpoint-type hostname\n"
            f"cluster-announce-hostname {'gone.invalid' if port == CLUSTER_PORTS[0] else 'localhost'}\n")
        expect(f"chown -R nobody /etc/valkey {directory}; systemctl start valkey-server@{port}")
    Path("/etc/valkey/holdfast.yaml").write_text(f"cluster:\n  addresses: [{HOST}:7001]\n")
    wait_until("the replica's sync", lambda: ask(7003, "ROLE")[3] == b"connected", 30)
    wait_until("the cluster", lambda: all(b"state:ok" in ask(port, "CLUSTER", "INFO") for port in CLUSTER_PORTS), 30)


def check_other_units():
    start_cluster()
    unit, conf = "valkey-server@7000", Path("/etc/valkey/valkey-7000.conf")
    with appended(conf, "supervised no"):
        expect(f"holdfast guard install {unit}", "supervised auto", 1)
    Path("/etc/valkey/7000.env").write_text("OPTIONS=--appendonly yes\n")
    expect(f"holdfast guard install {unit}", "cannot see --appendonly", 1)
    expect(f"rm /etc/valkey/7000.env; test ! -e {UNITS}/{unit}.service.d")
    expect("holdfast guard install", "replaces the stop command /bin/kill")
    drop_in = UNITS / f"{unit}.service.d/redis-guard.conf"
    expect(f"sed -i '/^ExecStop=$/d' {drop_in}; systemctl daemon-reload; holdfast guard check {unit}",
           "stops Redis before the handover", 1)
    expect(f"holdfast guard install {unit}; holdfast guard check", "valkey-server@7003.service: The guard works")
    check_full_node(7001, [], "/etc/valkey/valkey-7001.conf", "/etc/valkey/holdfast.yaml")
    expect(f"systemctl restart {unit}; journalctl --sync; journalctl -u {unit} -o cat", "Handed over")
    print("ok a cluster's instance unit with its own stop command hands over, without DNS")

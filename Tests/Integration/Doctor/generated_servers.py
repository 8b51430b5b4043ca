# SPDX-License-Identifier: Apache-2.0
"""Checks that generated servers give apps what plain Redis does, and that the printed fixes repair older ones.

    generated_servers.py [NAME ...]     the cases whose name contains NAME, such as "sentinel: current"
"""
import json
import os
import re
import subprocess
import sys
import time
import traceback
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "Drivers"))
import app_access
import generated
import resp
import topology
from cluster_topology import ask
from process_lab import poll
from topology import HOST

# No file for both Redis and Valkey can name these, so doctor prints their grant.
VALKEY_ONLY = {"COMMANDLOG|GET", "COMMANDLOG|LEN"}
ADVICE = ("app-commands-denied", "allowed-command-denied", "blocking-frees")
FIXED_CODES = (*ADVICE, "sentinel-channel-open")


def expect(what, found, expected):
    assert found == expected, f"{what}: expected {expected!r}, found {found!r}"


def server_version():
    return subprocess.check_output(["redis-server", "--version"], executable=topology.server_program(), text=True)


def is_redis_6():
    return " v=6." in server_version()


def has_atomic_migration():
    return tuple(map(int, re.findall(r" v=(\d+)\.(\d+)", server_version())[0])) >= (8, 4)


def edit(lab, pattern, replacement):
    for path in lab.files.of_servers("*.conf"):
        path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.M))


def holdfast(*words):
    done = subprocess.run([topology.holdfastd_program().removesuffix("d"), *words], text=True, timeout=90,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                          env=topology.without_server_variable(os.environ), check=False)
    return done.stdout


def findings(lab):
    rows = json.loads(holdfast("doctor", "--json", "--socket", lab.socket))
    # These servers passed earlier releases' doctor, and scripts check its exit code.
    expect("findings with an exit code", [row for row in rows if row["code"] in ADVICE and row["exit-code"]], [])
    return [(row["code"], row["advice"]) for row in rows if row["code"] in FIXED_CODES]


def shell(lab, command, text=""):
    """Runs a redis-cli command line as the administrator. Every reply must be OK."""
    output = subprocess.check_output(
        command.replace("redis-cli", "redis-cli --user admin"), shell=True, input=text, text=True, timeout=60,
        env={**os.environ, "REDISCLI_AUTH": lab.files.password("admin")})
    expect(f"{command} {text}", set(output.split()), {"OK"})


def follow_doctor(lab):
    """Types the printed commands into redis-cli on every node. Returns the findings' codes."""
    found, screen = findings(lab), holdfast("doctor", "--socket", lab.socket)
    for _, advice in found:
        commands = re.search("Run (.*) on every node", advice)[1].split(", ")
        expect("commands that are not on one line", [each for each in commands if each not in screen], [])
        commands += re.findall("CONFIG REWRITE", advice)
        for port in lab.ports:
            shell(lab, f"redis-cli -h {HOST} -p {port}", "\n".join([*commands, ""]))
    expect("findings after the fix", findings(lab), [])
    return {code for code, _ in found}


def denied(lab):
    return app_access.denied_commands(lab.socket, (HOST, min(lab.ports))) | app_access.denied_channels(lab.socket)


def expect_background_free(lab, *command):
    def freed():
        return sum(int(re.search(rb"lazyfreed_objects:(\d+)", ask(port, "INFO", "memory"))[1]) for port in lab.ports)

    with resp.Connection(lab.socket, timeout=30.0) as app:
        app.call("SADD", "tags", *(f"tag{number}" for number in range(1000)))
        before = freed()
        app.call(*command)
    poll(f"a background free after {command}, on the master and both replicas", lambda: freed() >= before + 3, 0.05, 20)


def current(lab):
    lab.start()
    expect("denied", denied(lab) - VALKEY_ONLY, {"PSUBSCRIBE"} if is_redis_6() else set())
    app_access.expect_confined_scripts(lab.socket, bool(lab.sentinels))
    for command in (("DEL", "tags"), ("SET", "tags", "", "PXAT", 1), ("PEXPIRE", "tags", 1)):
        expect_background_free(lab, *command)
    expect("findings", [each for each in findings(lab) if "holdfast +commandlog|get +commandlog|len on" not in each[1]],
           [])

    lab.command += ["--set", "commands.allow=FLUSHDB", "--set", "commands.keyspaceEvents=true"]
    lab.restart_holdfastd()
    if is_redis_6():
        poll("the grants", lambda: "+config|set +flushdb" in holdfast("doctor", "--json", "--socket", lab.socket))
        return
    poll("both grants", lambda: [code for code, _ in findings(lab)].count("allowed-command-denied") == 2)
    follow_doctor(lab)
    expect_background_free(lab, "FLUSHDB")
    with resp.Connection(lab.socket, timeout=30.0) as app:
        app.call("CONFIG", "SET", "notify-keyspace-events", "Egx")


def upgraded(lab):
    *settings, user = (Path(__file__).parent / "Fixtures/redis-1.1.0.conf").read_text().splitlines()
    edit(lab, r"^[a-z-]*lazy.*\n", "")
    edit(lab, r"^(user holdfast on \S+) ~\*.* allchannels\)?", "\n".join([*settings, r"\1 " + user.split(" ", 4)[4]]))
    lab.start()
    assert denied(lab) >= {"PSUBSCRIBE", "PUBLISH", "KEYS", "SORT_RO", "RESTORE"}, "the control is not denied"
    follow_doctor(lab)
    expect("denied", {name for name in denied(lab) if not name.endswith("|HELP")}, set())
    app_access.expect_confined_scripts(lab.socket, bool(lab.sentinels))
    expect_background_free(lab, "DEL", "tags")
    if lab.sentinels:
        # This was the way to get Celery running on those servers.
        for port in lab.ports:
            ask(port, "ACL", "SETUSER", "holdfast", "clearselectors", "allchannels")
        expect("findings", follow_doctor(lab), {"sentinel-channel-open"})
        expect("denied", app_access.denied_channels(lab.socket), set())
        app_access.expect_confined_scripts(lab.socket, True)


def jobs_after_restart(lab, name):
    """Starts a standalone server from a copy of the configuration and the data of the master that has the jobs."""
    port = next(port for port in lab.ports if ask(port, "ROLE")[0] == b"master" and ask(port, "KEYS", "jobs"))
    path = re.search(r"config_file:(\S+)", ask(port, "INFO", "server").decode())[1]
    copy, address = f"{lab.folder}/{name}", (HOST, lab.free_port())
    poll("a written file", lambda: b"aof_buffer_length:0" in ask(port, "INFO", "persistence"))
    subprocess.run(["cp", "-r", ask(port, "CONFIG", "GET", "dir")[1], copy], check=True)
    topology.logins[address] = topology.logins[HOST, port]
    lab.run(name, topology.server_program(),
            ["redis-server", path, "--dir", copy, "--port", str(address[1]), "--cluster-enabled", "no"])
    return poll("the loaded data", lambda: [topology.ask(address, "LLEN", "jobs")])[0]


def default_user(lab):
    """The verdict of init, status and doctor must match what this server version does."""
    def init():
        path = Path(lab.folder, "init.yaml")
        path.unlink(missing_ok=True)
        logins = [word for role in (["redis", "sentinel"] if lab.sentinels else ["redis"]) for word in (
            f"--{role}-username", "holdfast", f"--{role}-password-file", lab.files.of_app(f"{role}.password"))]
        output = holdfast("init", *(f"{HOST}:{port}" for port in lab.sentinels or lab.ports), "--output", path, *logins)
        return output, path.exists()

    def warns(command):
        return "ACL SETUSER default off ~* &* +@all" in holdfast(command, "--json", "--socket", lab.socket)

    edit(lab, "^user default .*", "user default off")
    lab.start()
    with resp.Connection(lab.socket, timeout=30.0) as app:
        for number in range(20):
            app.call("RPUSH", "jobs", number)
        app.pipeline([("MULTI",), ("RPUSH", "jobs", 20), ("RPUSH", "jobs", 21), ("EXEC",)])
    count = jobs_after_restart(lab, "before")
    is_affected = count < 22
    expect("the jobs from outside a transaction", min(count, 20), 20)
    output, is_written = init()
    expect("init accepts the servers", is_written, not is_affected)
    expect("doctor warns", warns("doctor"), is_affected)
    poll(f"status warns: {is_affected}", lambda: warns("status") == is_affected)
    for command in re.findall("redis-cli -h .*", output):
        shell(lab, command)
    expect("jobs after the fix", jobs_after_restart(lab, "after"), 22)
    expect("init accepts the servers after the fix", init()[1], True)
    poll("a status without the warning", lambda: not warns("status"), 1.0)


def slot_migration(lab):
    """Moves a slot atomically while an app writes to it. That needs Redis 8.4 or Valkey 9."""
    lab.start()
    slot = ask(min(lab.ports), "CLUSTER", "KEYSLOT", "cart")
    source, target = (next(shard.master for shard in lab.shards if (slot in shard.slots) == owns)
                      for owns in (True, False))
    with resp.Connection(lab.socket, timeout=30.0) as app:
        counts = [app.call("INCR", "cart")]
        app.call("XGROUP", "CREATE", "{cart}:events", "workers", 0, "MKSTREAM")
        if b"valkey_version" in ask(source, "INFO", "server"):
            ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", lab.node_ids[target])
        else:
            ask(target, "CLUSTER", "MIGRATION", "IMPORT", slot, slot)

        def has_moved():
            counts.append(app.call("EVAL", "redis.call('expire', KEYS[1], 600) return redis.call('incr', KEYS[1])",
                                   1, "cart"))
            return ask(source, "CLUSTER", "COUNTKEYSINSLOT", slot) == 0

        poll("the migration", has_moved, 0.005, 30)
        expect("the counter", [*counts, app.call("INCR", "cart")], list(range(1, len(counts) + 2)))
        expect("the stream's groups", len(app.call("XINFO", "GROUPS", "{cart}:events")), 1)


def quiet_openssl(lab):
    """Uses the newer OpenSSL that conda-forge installs beside a server."""
    os.environ["PATH"] = f"{Path(topology.server_program()).parent}:{os.environ['PATH']}"
    output = holdfast("generate", *generated.HOSTS, "--tls", "--output", f"{lab.folder}/tls")
    assert output.startswith("Wrote "), output


def passes(name, check):
    began = time.monotonic()
    lab = generated.deployment(name.startswith("cluster"))
    try:
        if is_redis_6():
            edit(lab, r" \(\+subscribe .*\)|^sentinel master-reboot.*", "")
        check(lab)
    except (AssertionError, RuntimeError, OSError, resp.ErrorReply, subprocess.SubprocessError):
        print(f"FAILED  {name}\n{traceback.format_exc()}", flush=True)
        return False
    finally:
        for process in lab.processes:
            process.kill()
        lab.stop()
    print(f"passed  {name:44}  {time.monotonic() - began:4.1f} s", flush=True)
    return True


def main(names):
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"
    cases = {f"{kind}: {check.__name__}": check for kind in ("sentinel", "cluster")
             for check in (current, upgraded, default_user)}
    if has_atomic_migration():
        cases |= {"cluster: slot_migration": slot_migration, "sentinel: quiet_openssl": quiet_openssl}
    results = [passes(case, check) for case, check in cases.items() if not names or any(name in case for name in names)]
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

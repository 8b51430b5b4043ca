# SPDX-License-Identifier: Apache-2.0
"""A master, two replicas, three sentinels and a holdfastd in front of them. Apps use the subclasses in generated.py.

The daemon has the settings that `holdfast init` recommends, unless `variation` turns features off.

With plain=True a single Redis on a Unix socket instead: what passes there and fails through holdfastd is
holdfastd's fault. Beside its socket, the server listens with TLS on a port, for whoever has only TCP; not so with
HOLDFAST_DRIVERS_TCP=0, or where holdfastd does not know the setting. Everything listens on loopback or in a
temporary folder, and ends with this process, whatever ends it. Run by itself, it prints the
socket's path and waits:  python3 topology.py [--plain]
"""
import atexit
import contextlib
import ctypes
import fcntl
import os
import random
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

import recommended
import resp

HOST = "127.0.0.1"
MASTER_NAME = "mymaster"
PROJECT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))
# down-after-milliseconds and cluster-node-timeout in config/*.conf.example.
SERVER_TIMEOUT_MILLISECONDS = 5000
IS_LONG_TIER = os.environ.get("HOLDFAST_LONG") == "1"
PR_SET_PDEATHSIG = 1
_libc = ctypes.CDLL(None)
_port_claims = []  # Open until this process ends: see Topology.free_port.
logins = {}  # The user and password for each address whose server requires them.


class Missing(Exception):
    """Something that this machine lacks; the text says what to do."""


def server_program():
    """Debian's redis-tools carries the server under another name: it looks at argv[0]."""
    named = os.environ.get("HOLDFAST_REDIS_SERVER")
    for candidate in [named] if named else ["redis-server", "valkey-server", "redis-check-rdb",
                                            "valkey-check-rdb"]:
        if found := shutil.which(candidate):
            return found
    raise Missing("no redis-server found: install redis-tools, or set HOLDFAST_REDIS_SERVER")


def without_server_variable(environment):
    """holdfastd and holdfast would reject HOLDFAST_REDIS_SERVER as an unknown setting."""
    return {name: value for name, value in environment.items() if name != "HOLDFAST_REDIS_SERVER"}


def holdfastd_program():
    """The absolute path of HOLDFAST_DAEMON, or else of the newest build, or else of the holdfastd in PATH."""
    if named := os.environ.get("HOLDFAST_DAEMON"):
        if not os.access(named, os.X_OK):
            raise Missing(f"HOLDFAST_DAEMON is {named}, which is not an executable")
        return os.path.abspath(named)
    builds = [os.path.join(PROJECT, ".build", kind, "holdfastd") for kind in ("debug", "release")]
    found = max(filter(shutil.which, builds), key=os.path.getmtime, default=shutil.which("holdfastd"))
    if not found:
        raise Missing("no holdfastd found: run swift build, install Holdfast, or set HOLDFAST_DAEMON")
    return os.path.abspath(found)


def wait_until(what, condition, seconds=20.0):
    """Polls until the condition holds and returns its value; trouble with a socket counts as not yet."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except (OSError, resp.ErrorReply) as error:
            last = error
        time.sleep(0.02)
    raise RuntimeError(f"not within {seconds:g} s: {what}" + (f" ({last})" if last else ""))


def connect(address, **options):
    return resp.Connection(address, login=logins.get(address), **options)


def ask(address, *command):
    with connect(address, timeout=2.0) as connection:
        return connection.call(*command)


@contextlib.contextmanager
def short_sentinel_timers(ports):
    """Makes the sentinels poll and announce more often, for a block that only waits for them.

    Restores the timers afterwards, so that failovers run as in production. Does nothing on Redis 6.2, which has no
    SENTINEL DEBUG.
    """
    def set_timers(info, publish):
        for port in ports:
            with contextlib.suppress(resp.ErrorReply), connect((HOST, port), timeout=20.0) as connection:
                connection.call("SENTINEL", "DEBUG", "info-period", info, "publish-period", publish)
    set_timers(1000, 500)
    yield
    set_timers(10000, 2000)


def _die_with_parent():
    _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class TLS:
    """A port, and in a folder a certificate that signs itself, its key, and a password."""
    def __init__(self, port, folder, days=2, hosts=(HOST,)):
        self.port = port
        self.certificate, self.key, self.password = (
            os.path.join(folder, name) for name in ("tls.crt", "tls.key", "tls.password"))
        with open(os.open(self.password, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
            file.write(secrets.token_urlsafe(24) + "\n")
        try:
            subprocess.run(
                ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                 "-days", str(days), "-subj", "/CN=localhost", "-keyout", self.key,
                 "-addext", "subjectAltName=" + ",".join(f"IP:{host}" for host in hosts),
                 "-out", self.certificate], stdin=subprocess.DEVNULL, capture_output=True, check=True)
        except FileNotFoundError as error:
            raise Missing("no openssl found: install openssl") from error

    def environment(self):
        return {"DRIVER_TLS_PORT": str(self.port), "DRIVER_TLS_CERTIFICATE": self.certificate,
                "DRIVER_TLS_PASSWORD": self.password}


class Manager:
    """What systemd does with the connections that a service leaves while it restarts."""
    HIGH = 700  # Above the numbers that the service gets them as.

    def __init__(self, folder):
        self.path = os.path.join(folder, "notify.sock")
        self.kept = []  # (descriptor, name)
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        while True:
            try:
                text, descriptors, _, _ = socket.recv_fds(self.socket, 4096, 253)
            except OSError:
                return  # The topology has ended.
            values = dict(line.split("=", 1) for line in text.decode().splitlines())
            if "FDSTORE" in values:
                self.kept += [(fcntl.fcntl(each, fcntl.F_DUPFD_CLOEXEC, self.HIGH), values["FDNAME"])
                              for each in descriptors]
            for each in descriptors:  # BARRIER=1 waits for that.
                os.close(each)

    def take(self):
        """Those that the next process gets. It has them alone from then on."""
        taken, self.kept = self.kept, []
        return taken


class Topology:
    def __init__(self, plain=False):
        self.plain = plain
        self.folder = tempfile.mkdtemp(prefix="holdfast-drivers-")
        self.socket = os.path.join(self.folder, "s.sock")
        self.processes = []
        self.ports = {}  # of Redis nodes: port to process
        self.sentinels = []
        self.front = None  # the process behind the socket
        self.listener = None  # the socket itself, where it is holdfastd's: it outlives the process
        self.manager = Manager(self.folder)
        self.keeps_connections = True  # False: a restart closes them, as in a container
        self.command = []  # how holdfastd is started
        self.settings = []  # key=value, for holdfastd; start() adds the recommended ones
        self.variation = []  # options of `holdfast init`, such as --no-durability
        self.down_after_milliseconds = SERVER_TIMEOUT_MILLISECONDS
        self.tls = None  # where TLS is spoken: its port and files, or None
        atexit.register(self.stop)
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, lambda received, _: sys.exit(128 + received))

    def start(self):
        if os.environ.get("HOLDFAST_DRIVERS_TCP") != "0":
            self.tls = TLS(self.free_port(), self.folder)
        try:
            if self.plain:
                self.front, _ = self._redis("redis", ["--unixsocket", self.socket, *self._tls_of_redis()])
            else:
                self.start_replicated()
                self.settings = [*self.recommended_settings(), *self.settings]
                self._start_holdfastd()
            wait_until("a PONG from the socket", lambda: ask(self.socket, "PING") == b"PONG")
            wait_until("a write through the socket", lambda: ask(self.socket, "SET", "ready", 1, "EX", 60))
        except RuntimeError as error:
            raise RuntimeError(f"{error}\n{self.log_of('holdfastd') if self.front else ''}") from error

    def recommended_settings(self):
        """What `holdfast init` turns on for the running servers, as key=value."""
        seeds = [(HOST, port) for port in self.sentinels or self.ports]
        return recommended.settings(holdfastd_program(), seeds, self.variation)

    def environment(self):
        """What the clients' programs are told besides the socket."""
        return {"DRIVER_SERVER_PID": str(self.front.pid), "DRIVER_PLAIN": "1" if self.plain else "",
                **(self.tls.environment() if self.tls else {})}

    def ended(self):
        """How the server ended by itself; empty where it did not."""
        status = self.front.poll()
        return "" if status is None else f"status {status}:\n{self.log_of('redis' if self.plain else 'holdfastd')}"

    def _tls_of_redis(self):
        # Any password is right for Redis' default user as long as it has none; so is the one that holdfastd wants.
        return ["--tls-port", str(self.tls.port), "--tls-cert-file", self.tls.certificate, "--tls-key-file",
                self.tls.key, "--tls-ca-cert-file", self.tls.certificate, "--tls-auth-clients", "no"
                ] if self.tls else []

    def start_replicated(self):
        self.master_process, self.master_port = self._redis("master")
        for number in (1, 2):
            self._redis(f"replica{number}", ["--replicaof", HOST, str(self.master_port)])
        self.wait_until_replicated()
        for number in (1, 2, 3):
            self._sentinel(f"sentinel{number}")
        self.wait_until_redundant()

    def wait_until_redundant(self):
        """Waits until either replica could be promoted. It does not wait for the replication of any write."""
        # With its default timers, Sentinel takes ten seconds to make a former master a replica.
        with short_sentinel_timers(self.sentinels):
            self.wait_until_replicated(90.0)
            wait_until("sentinels that know each other and both replicas", lambda: all(
                self._knows(port) for port in self.sentinels), 60.0)

    def replica_ports(self):
        """The replicas of the master that kill_master affects."""
        return [port for port in self.ports if port != self.master_port]

    def wait_until_replicated(self, seconds=20.0):
        wait_until("two replicas online", lambda: sum(
            b"state=online" in line
            for line in ask((HOST, self.master_port), "INFO", "replication").splitlines()) == 2, seconds)

    def _knows(self, port):
        flat = ask((HOST, port), "SENTINEL", "MASTER", MASTER_NAME)
        about = dict(zip(flat[::2], flat[1::2]))
        if (about[b"num-slaves"], about[b"num-other-sentinels"]) != (b"2", b"2"):
            return False
        # A failover needs connections to all of them, and a first INFO reply from each replica.
        others = [dict(zip(flat[::2], flat[1::2])) for kind in ("REPLICAS", "SENTINELS")
                  for flat in ask((HOST, port), "SENTINEL", kind, MASTER_NAME)]
        return all(other[b"flags"] in (b"slave", b"sentinel") and other.get(b"master-link-status", b"ok") == b"ok"
                   for other in others)

    def backend_options(self):
        """The options that tell holdfastd where to find Redis."""
        return ["--sentinels", ",".join(f"{HOST}:{port}" for port in self.sentinels), "--master", MASTER_NAME]

    def _start_holdfastd(self):
        program = holdfastd_program()
        command = [program, "--listen", self.socket, *self.backend_options(),
                   *(word for setting in self.settings for word in ("--set", setting))]
        more = self._tls_of_holdfastd()
        if more and subprocess.run([*command, *more, "--check-config"], stdin=subprocess.DEVNULL,
                                   env=without_server_variable(os.environ),
                                   capture_output=True, check=False).returncode != 0:
            self.tls, more = None, []
        self.command = [program, *command[1:], *more]
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(self.socket)
        self.listener.listen(4096)
        self._serve()

    def _serve(self):
        """Starts holdfastd as systemd does: the socket is descriptor 3, then come the connections that the process before
        has left, and the variables name the process itself."""
        listener = fcntl.fcntl(self.listener.fileno(), fcntl.F_DUPFD_CLOEXEC, Manager.HIGH)
        given = [(listener, "holdfastd.socket"), *self.manager.take()]
        moves = "".join(f"exec {place}<&{number} {number}<&-; " for place, (number, _) in enumerate(given, 3))
        names = ":".join(name for _, name in given)
        script = f"{moves}LISTEN_FDS={len(given)} LISTEN_FDNAMES='{names}' LISTEN_PID=$$ exec -a holdfastd \"$@\""
        self.front = self.run(
            "holdfastd", shutil.which("bash"), ["bash", "-c", script, "bash", *self.command],
            pass_fds=[number for number, _ in given],
            env={**os.environ, "NOTIFY_SOCKET": self.manager.path,
                 "FDSTORE": "1024" if self.keeps_connections else "0"})
        for number, _ in given:
            os.close(number)

    def restart_holdfastd(self):
        """As `systemctl restart` does: whoever connects meanwhile waits in the socket. Returns the seconds it took."""
        began = time.monotonic()
        self.front.terminate()
        if status := self.front.wait(30):
            raise RuntimeError(f"holdfastd ended with status {status}:\n{self.log_of('holdfastd')}")
        self._serve()
        wait_until("a PONG from the new holdfastd", lambda: ask(self.socket, "PING") == b"PONG")
        return time.monotonic() - began

    def _tls_of_holdfastd(self):
        return [word for key, value in (
            ("address", f"{HOST}:{self.tls.port}"), ("passwordFile", self.tls.password), ("tls", "true"),
            ("certificateFile", self.tls.certificate), ("keyFile", self.tls.key),
        ) for word in ("--set", f"tcp.{key}={value}")] if self.tls else []

    def _redis(self, name, options=()):
        return self._on_free_port(name, lambda port: [
            "redis-server", "--bind", HOST, "--port", str(port), "--dir", self.folder, "--save", "",
            "--dbfilename", f"{name}.rdb", "--repl-diskless-sync-delay", "0", *options], self.ports)

    def sentinel_settings(self):
        return (f"sentinel down-after-milliseconds {MASTER_NAME} {self.down_after_milliseconds}\n"
                f"sentinel failover-timeout {MASTER_NAME} 5000\n"
                f"sentinel parallel-syncs {MASTER_NAME} 1\n")

    def _sentinel(self, name, quorum=2, settings=None):
        def command(port):
            path = os.path.join(self.folder, f"{name}.conf")
            with open(path, "w", encoding="utf-8") as file:
                file.write(f"sentinel monitor {MASTER_NAME} {HOST} {self.master_port} {quorum}\n"
                           f"{settings or self.sentinel_settings()}\n"
                           f"bind {HOST}\nport {port}\ndir {self.folder}\n")
            return ["redis-sentinel", path, "--sentinel"]
        _, port = self._on_free_port(name, command, {})
        self.sentinels.append(port)
        return port

    def _on_free_port(self, name, command, started):
        """Tries another port where someone was quicker to take it."""
        for _ in range(5):
            port = self.free_port()
            process = self.run(name, server_program(), command(port))

            def settled():
                if process.poll() is not None:
                    return "ended"
                about = ask((HOST, port), "INFO", "server")
                return f"process_id:{process.pid}\r\n".encode() in about and "up"
            if wait_until(f"{name} on port {port}", settled) == "up":
                started[port] = process
                return process, port
        raise RuntimeError(f"{name} does not start: {self.log_of(name)}")

    def free_port(self):
        """A port below the ephemeral range that no other topology on this machine uses or will be given.

        An abstract socket claims the port until this process ends. Without it, a concurrent suite could take a port
        that is not bound yet, or that of a killed master, which this topology's sentinels would then reconfigure.
        """
        while True:
            port = random.randrange(15000, 32000)
            claim = socket.socket(socket.AF_UNIX)
            with socket.socket() as probe:
                try:
                    claim.bind(f"\0holdfast-test-port-{port}")
                    probe.bind((HOST, port))
                except OSError:
                    claim.close()
                    continue
            _port_claims.append(claim)
            return port

    def run(self, name, executable, argv, **options):
        options["env"] = without_server_variable(options.get("env", os.environ))
        with open(os.path.join(self.folder, f"{name}.log"), "ab") as log:
            process = subprocess.Popen(argv, executable=executable, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, cwd=self.folder,
                                       preexec_fn=_die_with_parent, **options)
        self.processes.append(process)
        return process

    def log_of(self, name, lines=15):
        """The end of a log, or what stands around a crash in it."""
        path = os.path.join(self.folder, f"{name}.log")
        with open(path, encoding="utf-8", errors="replace") as log:
            text = log.readlines()
        crashes = [n for n, line in enumerate(text) if "Fatal error" in line or "Program crashed" in line]
        return "".join(text[max(0, crashes[0] - lines):crashes[0] + 4 * lines] if crashes else text[-lines:])

    def history(self):
        """What the sentinels and holdfastd logged about who is the master."""
        words = ("+odown", "-odown", "promoted", "+switch-master")
        lines = []
        for number in (1, 2, 3):
            with open(os.path.join(self.folder, f"sentinel{number}.log"), encoding="utf-8") as log:
                lines += [f"sentinel{number}: {line}" for line in log if any(word in line for word in words)]
        return "".join(lines) + self.log_of("holdfastd", 40)

    def kill_master(self):
        """SIGKILL, as a crash is; returns at once."""
        (self.front if self.plain else self.master_process).kill()

    def command_failover(self):
        """A planned one, by the first sentinel that is ready for it."""
        wait_until("a planned failover", lambda: ask(
            (HOST, self.sentinels[0]), "SENTINEL", "FAILOVER", MASTER_NAME) == b"OK")

    def adopt_new_master(self):
        """Waits for it; the next kill is its own."""
        _, self.master_port = self.wait_for_new_master()
        self.master_process = self.ports[self.master_port]

    def restart_node(self, port):
        """Starts a Redis that was killed again, as a replica."""
        command = [*self.ports[port].args, "--replicaof", HOST, str(self.master_port)]
        self.ports[port] = self.run(f"redis{port}", server_program(), command)

    def named_masters(self):
        """The addresses that the sentinels name as master."""
        return {tuple(ask((HOST, port), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME)) for port in self.sentinels}

    def wait_for_new_master(self):
        """The address of the promoted replica, once every sentinel names it and it says so itself."""
        def agreed():
            named = self.named_masters()
            port = int(next(iter(named))[1])
            is_new = len(named) == 1 and port != self.master_port
            return port if is_new and ask((HOST, port), "ROLE")[0] == b"master" else None
        return HOST, wait_until("a new master", agreed, 60.0)

    def master_address(self):
        """Where to look at the data without holdfastd in between."""
        return self.socket if self.plain else (HOST, self.master_port)

    def stop(self):
        for process in reversed(self.processes):
            if process.poll() is None:
                process.terminate()
        deadline = time.monotonic() + 8.0
        for process in self.processes:
            try:
                process.wait(max(0.0, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.processes = []
        if self.listener:
            self.listener.close()
        self.manager.socket.close()
        shutil.rmtree(self.folder, ignore_errors=True)


if __name__ == "__main__":
    topology = Topology(plain="--plain" in sys.argv[1:])
    topology.start()
    print(topology.socket, flush=True)
    signal.pause()

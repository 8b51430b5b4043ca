# SPDX-License-Identifier: Apache-2.0
"""The processes of the stored-data test: Redis on loopback, and daemons started the way systemd starts them."""

import fcntl
import os
import shutil
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "Drivers"))

import resp  # noqa: E402
import topology  # noqa: E402

wait_until = topology.wait_until
Missing = topology.Missing
current_daemon = topology.holdfastd_program

TIMEOUT_SECONDS = 30.0
ENCRYPTION_KEY = "0123456789abcdef" * 4


class Client(resp.Connection):
    """A connection that also reads RESP3. Text is Latin-1, so that any bytes fit in a string."""

    databases = (0, 1)

    def __init__(self, address, protocol=3):
        super().__init__(address, timeout=TIMEOUT_SECONDS)
        if protocol == 3:
            self("HELLO", 3)

    @classmethod
    def on(cls, connected):
        """Wraps a socket that is already connected."""
        client = cls.__new__(cls)
        client.socket, client.pending = connected, b""
        connected.settimeout(TIMEOUT_SECONDS)
        return client

    def __call__(self, *arguments):
        """Sends a command and returns its reply. An error reply raises resp.ErrorReply."""
        return self.call(*(each.encode("latin-1") if isinstance(each, str) else each for each in arguments))

    def attempt(self, *arguments):
        """Like a call, but returns an error as {"error": its code}. NOSESSION keeps its reason."""
        try:
            return self(*arguments)
        except resp.ErrorReply as error:
            code, second = (str(error).split() + [""])[:2]
            return {"error": f"{code} {second[:-1]}" if code == "NOSESSION" and second.endswith(":") else code}

    def reply(self):
        line = self._line()
        kind, rest = chr(line[0]), line[1:].decode("latin-1")
        if kind == "_" or rest == "-1" and kind in "$*":
            return None
        if kind in "$=":
            return self._bytes(int(rest)).decode("latin-1")
        if kind in "*~":
            return [self.reply() for _ in range(int(rest))]
        if kind == "%":
            return {self.reply(): self.reply() for _ in range(int(rest))}
        return {":": int, "-": resp.ErrorReply}.get(kind, str)(rest)


def _current_name(setting):
    """The fixtures record the section `rewrites` under the name that every release until 1.3 accepted."""
    return setting.replace("repairs.", "rewrites.", 1)


class Daemon:
    """A running holdfastd. `kept` lists the (descriptor, name) pairs that a previous process left."""

    def __init__(self, lab, program, settings, state=None, kept=()):
        lab.daemon_count += 1
        self.name = f"holdfastd{lab.daemon_count}"
        self.path = os.path.join(lab.folder, f"{self.name}.sock")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(self.path)
            listener.listen(64)
            given = [
                (fcntl.fcntl(number, fcntl.F_DUPFD_CLOEXEC, topology.Manager.HIGH), name)
                for number, name in [(listener.fileno(), "holdfastd.socket"), *kept]
            ]
        moves = "".join(f"exec {target}<&{number} {number}<&-; " for target, (number, _) in enumerate(given, 3))
        environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith(("HOLDFAST_", "STATE_"))},
            "LISTEN_FDS": str(len(given)),
            "LISTEN_FDNAMES": ":".join(name for _, name in given),
            "NOTIFY_SOCKET": lab.processes.manager.path,
            "FDSTORE": "1024" if state else "0",
            **({"STATE_DIRECTORY": state} if state else {}),
        }
        command = [program, "--config", lab.write("empty.yaml", ""), "--listen", self.path]
        command += lab.backend_options()
        command += [word for setting in settings for word in ("--set", _current_name(setting))]
        self.process = lab.processes.run(
            self.name,
            shutil.which("bash"),
            ["bash", "-c", f'{moves}LISTEN_PID=$$ exec "$@"', "bash", *command],
            pass_fds=[number for number, _ in given],
            env=environment,
        )
        for number, _ in given:
            os.close(number)
        try:
            self.ask = Client(self.path)
            wait_until("a ready daemon", lambda: self.ask("HOLDFAST.PING") == "READY", TIMEOUT_SECONDS)
        except (OSError, RuntimeError) as error:
            raise RuntimeError(f"holdfastd did not start: {lab.processes.log_of(self.name)}") from error

    def stop(self):
        self.ask.close()
        self.process.terminate()
        self.process.wait(TIMEOUT_SECONDS)


class Lab:
    """One Redis and a temporary directory. Every process ends with this one."""

    def __init__(self):
        self.processes = topology.Topology(plain=True)
        self.folder = self.processes.folder
        self.daemon_count = 0
        self.key_setting = "sessions.encryptionKeyFiles=" + self.write("session-key", ENCRYPTION_KEY)
        self.start_servers()

    def start_servers(self):
        self.port = self.processes.free_port()
        self.server = self.start_redis(self.port)

    def backend_options(self):
        return ["--redis", f"{topology.HOST}:{self.port}"]

    def start_redis(self, port, *options):
        command = ["redis-server", "--bind", topology.HOST, "--port", str(port), "--save", ""]
        command += ["--dbfilename", f"{port}.rdb", "--repl-diskless-sync-delay", "0", *options]
        process = self.processes.run(f"redis{port}", topology.server_program(), command)
        own = f"process_id:{process.pid}\r\n".encode()
        wait_until(f"Redis on port {port}", lambda: own in topology.ask((topology.HOST, port), "INFO", "server"))
        return process

    def restart_server(self, daemon):
        """Gives the daemon an outage to report."""
        self.server.kill()
        self.server.wait()
        wait_until("a daemon without a master", lambda: daemon.ask.attempt("HOLDFAST.PING") != "READY")
        self.server = self.start_redis(self.port)
        wait_until("a daemon with a master", lambda: daemon.ask("HOLDFAST.PING") == "READY")

    def start_replicas(self):
        """Gives every master a replica, and returns the replicas' processes."""
        replica = self.start_redis(self.processes.free_port(), "--replicaof", topology.HOST, str(self.port))
        with self.redis() as redis:
            wait_until("an online replica", lambda: "state=online" in redis("INFO", "replication"))
        return [replica]

    def remove_replicas(self, replicas):
        for replica in replicas:
            replica.kill()
            replica.wait()

    def redis(self):
        return Client((topology.HOST, self.port), protocol=2)

    def path(self, name):
        return os.path.join(self.folder, name)

    def write(self, name, text):
        """Writes a private file in the lab's directory and returns its path."""
        path = self.path(name)
        with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "wb") as file:
            file.write(text.encode("latin-1"))
        return path

    def portable_state(self, files):
        """Returns state files in the form that `state_directory` of another lab accepts."""
        return files

    def state_directory(self, files):
        """Creates a state directory with these files and returns its path."""
        path = os.path.join(self.folder, "state")
        shutil.rmtree(path, ignore_errors=True)
        os.mkdir(path, 0o700)
        for name, text in files.items():
            self.write(os.path.join(path, name), text)
        return path


def read_state_files(directory):
    """The contents of a state directory by file name, without the lock file and unfinished writes."""
    files = {}
    for name in sorted(os.listdir(directory)):
        if name != "lock" and not name.endswith(".new"):
            with open(os.path.join(directory, name), "rb") as file:
                files[name] = file.read().decode("latin-1")
    return files


def wait_for_revocations(directory):
    """Waits until the daemon has confirmed every pending revocation: only the file's header is left."""
    wait_until(
        "an empty denials file",
        lambda: read_state_files(directory).get("denials", "").count("\n") <= 1,
        TIMEOUT_SECONDS,
    )

# SPDX-License-Identifier: Apache-2.0
"""Install, refuse an upgrade, upgrade under load, remove and purge, inside the box, as root: the Debian package, the
RPM, then systemd/install."""
import contextlib
import os
import subprocess
import sys
import threading
from dataclasses import dataclass
from pathlib import Path

import resp
import topology
from manager import SERVICE, SOCKET, DropIn, main_pid, output, show, state, systemctl
from topology import HOST, IS_LONG_TIER, wait_until

PATH = "/run/holdfast/holdfast.sock"
HERE = os.path.dirname(os.path.abspath(__file__))
SHOP, SHOP_PORT = "holdfastd@shop.service", 6380
SHOP_FILE, SHOP_SETTINGS = Path("/etc/holdfast/shop.yaml"), "pool:\n  workers: 1\n"
CHECK_UPGRADE = ("/usr/share/holdfast/check-upgrade", "/usr/bin/holdfastd")
ACCEPTED = "accepts the settings and the servers"
failed = 0


@dataclass
class Format:
    name: str
    install: tuple  # an upgrade too
    purge: tuple
    starts_socket: bool  # Fedora leaves that to the administrator
    left: set  # what it leaves to the administrator when it is taken away


# Where there is no RPM but ours, none of its dependencies can be found. A refused RPM is installed all the same, so
# the next upgrade replaces it.
FORMATS = [
    Format("deb", ("dpkg", "-i"), ("dpkg", "--purge"), True, set()),
    Format("rpm", ("rpm", "--force-debian", "--nodeps", "--replacepkgs", "-U"), ("rpm", "--force-debian", "-e"), False,
           {"/var/lib/holdfast", "/run/holdfast"}),
]


def check(what, is_so, detail=""):
    global failed
    failed += 0 if is_so else 1
    print(f"{'ok   ' if is_so else 'FAIL '} {what}{'' if is_so else f': {detail}'}", flush=True)


def redis(port, *options):
    folder = "/tmp/redis"
    os.makedirs(folder, exist_ok=True)
    server = subprocess.Popen(
        ["redis-server", "--port", str(port), "--bind", HOST, "--save", "", "--dir", folder, *options],
        executable=topology.server_program(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def listens():
        with resp.Connection((HOST, port)):
            return True
    wait_until("Redis", listens)
    return server


def install(package):
    text = output(*package.install, f"{HERE}/first.{package.name}", seconds=90)
    check(f"{package.name} installed: no upgrade is checked", "Checking" not in text, text)
    if not package.starts_socket:
        systemctl("enable", "--now", SOCKET)
    socket = show("ActiveState", SOCKET), show("UnitFileState", SOCKET)
    check(f"{package.name} installed: the socket is enabled and listens", socket == ("active", "enabled"), socket)
    check(f"{package.name} installed: the service waits for its first client", state()[0] == "inactive", state())
    mode = os.stat("/etc/holdfast").st_mode & 0o777
    check(f"{package.name} installed: the settings are not for everybody", mode == 0o750, oct(mode))
    with resp.Connection(PATH, timeout=30) as connection:
        check(f"{package.name} installed: the first client is served", connection.call("SET", "first", "1") == b"OK")
    for page in ("holdfastd.8", "holdfast.1", "holdfastd.yaml.5"):
        path = f"/usr/share/man/man{page[-1]}/{page}.gz"
        check(f"{package.name} installed: {page}", os.path.exists(path))
    for path, start in (("bash-completion/completions/holdfast", "# SPDX"),
                        ("zsh/vendor-completions/_holdfast", "#compdef holdfast"),
                        ("fish/vendor_completions.d/holdfast.fish", "# SPDX")):
        with open(f"/usr/share/{path}", encoding="utf-8") as file:
            script = file.read()
        check(f"{package.name} installed: {path}", script.startswith(start) and "switchover" in script, script[:80])


@contextlib.contextmanager
def shop_instance():
    """Runs holdfastd@shop, which needs its unit's arguments, environment and credential to reach its own Redis."""
    server = redis(SHOP_PORT, "--requirepass", "secret")
    Path("/run/shop-password").write_text("secret", "ascii")
    SHOP_FILE.write_text(SHOP_SETTINGS, "ascii")
    try:
        with DropIn(f"Environment=HOLDFAST_REDIS_ADDRESS={HOST}:{SHOP_PORT}",
                    "LoadCredential=redis-password:/run/shop-password", unit=SHOP):
            systemctl("start", SHOP)
            yield server
    finally:
        systemctl("stop", "holdfastd@shop.socket", SHOP)
        SHOP_FILE.unlink()
        server.kill()
        server.wait()


def refuse_upgrade(package):
    """The instance's file has a mistake that its daemon has not read, so a restart of either version would fail."""
    def processes():
        return main_pid(), show("MainPID", SHOP)

    name = f"{package.name} with a refused upgrade"
    with shop_instance() as server:
        before = processes()
        SHOP_FILE.write_text(SHOP_SETTINGS.replace("workers", "wrkers"), "ascii")
        result = subprocess.run([*package.install, f"{HERE}/upgrade.{package.name}"], stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, timeout=90, check=False)
        text = result.stdout + result.stderr
        check(f"{name}: the output names the unit and the fix",
              f"cannot replace {SHOP}" in text and "pool.workers" in text and f"cannot replace {SERVICE}" not in text,
              text)
        check(f"{name}: no daemon is restarted", processes() == before, text)
        for path in (PATH, "/run/holdfast/shop.sock"):
            with resp.Connection(path, timeout=30) as connection:
                check(f"{name}: {path} is served", connection.call("SET", "refused", "1") == b"OK")
        if package.name == "deb":
            after = output("dpkg-query", "-W", "-f", "${Version} ${db:Status-Status}", "holdfast")
            installed = output("dpkg-deb", "-W", "--showformat", "${Version} installed", f"{HERE}/first.deb")
            check(f"{name}: dpkg fails, and the old version stays installed",
                  result.returncode != 0 and after == installed
                  and os.path.samefile(f"/proc/{main_pid()}/exe", "/usr/bin/holdfastd"), after)
            wait_until("a unit that can be restarted", lambda: show("RefuseManualStart") == "no")
        else:
            check(f"{name}: the output says that the files are new", "no daemon was restarted" in text, text)

        SHOP_FILE.write_text(SHOP_SETTINGS, "ascii")
        text = output(*CHECK_UPGRADE)
        check(f"{package.name} after the fix: both daemons pass", text.count(ACCEPTED) == 2, text)
        if IS_LONG_TIER:
            server.kill()
            text = output(*CHECK_UPGRADE)
            check(f"{package.name} without Redis: the check only warns", f"{SHOP} were not checked" in text, text)


def upgrade(package):
    """New connections all the while: none may be refused, no request may fail."""
    over, trouble, served = threading.Event(), [], [0] * 4

    def client(index):
        while not over.wait(0.02):
            try:
                with resp.Connection(PATH, timeout=45) as connection:
                    connection.call("SET", f"crowd{index}", served[index])
                served[index] += 1
            except (OSError, resp.ErrorReply) as error:
                trouble.append(repr(error))
    threads = [threading.Thread(target=client, args=(index,), daemon=True) for index in range(len(served))]
    for thread in threads:
        thread.start()
    wait_until("a crowd that is served", lambda: min(served) > 5)
    pid = main_pid()
    text = output(*package.install, f"{HERE}/upgrade.{package.name}", seconds=90)
    check(f"{package.name} upgraded: the check's result is shown", ACCEPTED in text, text)
    wait_until("the new daemon", lambda: state() == ("active", "running") and main_pid() != pid)
    reached = list(served)
    wait_until("a crowd that is served again", lambda: all(now > then + 5 for now, then in zip(served, reached)))
    over.set()
    for thread in threads:
        thread.join(50)
    check(f"{package.name} upgraded under load: no connection is refused, no request fails ({sum(served)} served)",
          not trouble, trouble[:3])


def purge(package):
    output(*package.purge, "holdfast", seconds=90)
    states = show("ActiveState", SOCKET), state()[0]
    check(f"{package.name} purged: nothing runs", states == ("inactive", "inactive"), states)
    left = output("find", "/etc", "/usr", "/var", "/run", "-name", "*holdfast*", "-not", "-path", "/proc/*",
                  "-not", "-path", "/run/user/*", seconds=90, check=False).split()
    ours = {"/etc/systemd/system/holdfastd.service.d"} | package.left
    # The kernel does away with a stopped unit's invocation links a moment later.
    left = [path for path in left if path not in ours and not path.startswith("/run/systemd/")]
    check(f"{package.name} purged: nothing is left behind", not left, left)


def from_source():
    """The manual's commands after systemd/build, on a system without the packages' users."""
    for user in ("userdel holdfastd", "groupdel holdfast-clients", "groupdel holdfast-admin"):
        output(*user.split())
    for variables in ([], ["PREFIX=/usr/local"]):
        command = ["env", *variables, "/opt/holdfast-source/systemd/install"]
        name = " ".join([*variables, "systemd/install"])
        output(*command, seconds=90)
        systemctl("enable", "--now", SOCKET)
        with resp.Connection(PATH, timeout=30) as connection:
            check(f"{name}: the first client is served", connection.call("SET", "first", "1") == b"OK")
        systemctl("enable", SERVICE)
        systemctl("reload", SERVICE)
        output(*command, "--uninstall")
        states = show("ActiveState", SOCKET), state()[0]
        check(f"{name} --uninstall: nothing runs", states == ("inactive", "inactive"), states)
        left = output("find", "/etc/systemd", "/usr", "-name", "*holdfast*", "-not", "-name", "*.service.d").split()
        check(f"{name} --uninstall: nothing is left behind", not left, left)
        check(f"{name} --uninstall: the configuration is kept", os.path.exists("/etc/holdfast/holdfastd.yaml"))


def main():
    redis(6379)
    for package in FORMATS:
        for step in (install, refuse_upgrade, upgrade, purge):
            try:
                step(package)
            except Exception as error:  # one step's trouble is not the next one's
                check(f"{package.name} {step.__name__}", False, repr(error))
    try:
        from_source()
    except Exception as error:
        check("systemd/install", False, repr(error))
    if failed:
        print(output("journalctl", "--no-pager", "-n", "40", "-u", SERVICE, check=False))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

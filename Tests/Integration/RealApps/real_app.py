# SPDX-License-Identifier: Apache-2.0
"""What the scenario needs from an app. Each file in `adapters` subclasses RealApp as `Adapter`."""
import os
import re
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import manual
import topology
from browser import Failure
from process_lab import poll

HERE = Path(__file__).resolve().parent
FIXTURES = HERE / "fixtures"
USERS = ("alice", "bertram", "carol")
PASSWORD = "correct-horse-battery-staple"
SLOW_SECONDS = 900


def printed_block(page: str, heading: str, index: int = 0) -> str:
    return manual.Section(page, heading).code_blocks(manual.SOCKET)[index]


def printed_inline(page: str, heading: str, start: str) -> str:
    """The inline code that begins with `start`, as a line."""
    found = re.search(f"`({re.escape(start)}[^`]*)`", manual.Section(page, heading).text())
    if not found:
        raise Failure(f"the section '{heading}' of {page} has no code that begins with {start}")
    return found[1] + "\n"


class RealApp:
    namespace: str
    # Shows the login form to a guest.
    login_page: str
    # Its response contains the name of the user who is logged in.
    profile: str
    # Each page's path, and a CSS selector that matches once it has its content. The first is the busiest page.
    pages: dict[str, str]
    # Paths that the browser requests all at once.
    parallel_requests: list[str]

    def __init__(self, name: str, deployment: topology.Topology) -> None:
        self.name, self.deployment = name, deployment
        self.installed = Path(topology.PROJECT, ".build-real-apps", name.partition("_")[0])
        # The working directory. It holds the driver, and the database that both servers share.
        self.directory = Path(deployment.folder, name)
        self.directory.mkdir()
        self._servers: dict[str, subprocess.Popen[bytes]] = {}

    def files(self, port: int) -> dict[str, str]:
        """The configuration with the stock session store, by absolute path."""
        raise NotImplementedError

    def setup(self) -> dict[str, str]:
        """The manual's lines that move the app to Holdfast, by the file that they are appended to."""
        raise NotImplementedError

    def prepare(self) -> None:
        """Creates the database, with USERS and some content."""
        raise NotImplementedError

    def command(self, port: int) -> list[str]:
        raise NotImplementedError

    def environment(self) -> dict[str, str]:
        return {"PATH": f"{self.installed}/bin:{os.environ['PATH']}",
                "PYTHONPATH": f"/etc/app:{self.directory}:{self.directory}/site"}

    def log_in(self, visitor, user: str) -> None:
        visitor.submit_login(self.login_page, user, PASSWORD)

    def user_id(self, user: str) -> str:
        return str(USERS.index(user) + 1)

    def log_out_everywhere(self, user: str, socket: str) -> None:
        """An operator cannot add a route to these apps, but has this command."""
        program = Path(topology.holdfastd_program()).with_name("holdfast")
        self.execute(str(program), "sessions", "logout", self.user_id(user), "--namespace", self.namespace,
                     "--socket", socket)

    def configure(self, stock_port: int, holdfast_port: int, socket: str) -> None:
        """Writes each server's files. A link puts the daemon's socket at the path that the manual prints."""
        for store, files in (("stock", self.files(stock_port)), ("holdfast", self.files(holdfast_port)),
                             ("holdfast", self.setup())):
            for name, text in files.items():
                with self.path_in(store, name).open("a") as file:
                    file.write(text)
        self.path_in("holdfast", manual.SOCKET).symlink_to(socket)

    def path_in(self, store: str, name: str) -> Path:
        path = self.directory / store / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def execute(self, *command: str, store: str = "stock") -> None:
        process = self.spawn("command", store, *command)
        if status := process.wait(SLOW_SECONDS):
            raise Failure(f"{' '.join(command)} exited with status {status}")

    def spawn(self, name: str, store: str, *command: str) -> subprocess.Popen[bytes]:
        overlay = [str(HERE / "overlay"), str(self.directory / store), str(self.installed), "--"]
        environment = {key: value for key, value in os.environ.items() if not key.startswith("HOLDFAST_")}
        self._servers[name] = self.deployment.run(
            name, overlay[0], [*overlay, "env", "-C", str(self.directory), *command],
            env={**environment, "HOME": str(self.directory), **self.environment()})
        return self._servers[name]

    def serve(self, store: str, port: int) -> None:
        self.spawn(store, store, *self.command(port))

    def wait_until_ready(self, store: str, port: int) -> None:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def is_ready() -> bool:
            if (status := self._servers[store].poll()) is not None:
                raise Failure(f"the {store} server exited with status {status}")
            try:
                opener.open(f"http://{topology.HOST}:{port}{self.login_page}", timeout=120).close()
            except urllib.error.HTTPError as error:
                raise Failure(f"the {store} server's login page has status {error.code}") from error
            return True
        poll(f"the {store} server", is_ready, seconds=SLOW_SECONDS)

    def logs(self) -> str:
        return "".join(f"--- {name}\n{self.deployment.log_of(name, 30)}" for name in self._servers)

    def stop(self) -> None:
        for process in self._servers.values():
            process.kill()
            process.wait()

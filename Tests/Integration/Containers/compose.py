# SPDX-License-Identifier: Apache-2.0
"""Runs compose.yaml, unchanged, with Docker Compose on Podman's API."""
import os
import shutil
import subprocess
import time

import podman
import servers
import yaml
from deployment import Deployment, passed
from process_lab import poll

FILE = podman.SHIPPED / "compose.yaml"
COMPOSE = podman.TOOLS / "bin/docker-compose"
API = podman.RUN / "podman.sock"


class Project(Deployment):
    def __init__(self, lab):
        super().__init__("shop", lab, "shop-app-1", "shop-holdfast-1")
        # The secret's path is relative to the project's directory.
        shutil.chown(lab.write("redis-password", servers.PASSWORD), 2000)
        self.command = [COMPOSE, "--project-name", self.name, "--file", FILE, "--project-directory", lab.folder]
        os.environ["DOCKER_HOST"] = f"unix://{API}"

    def compose(self, *arguments):
        done = subprocess.run([*self.command, *arguments], capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stderr

    def start(self):
        self.servers.run("api", podman.PROGRAM, [podman.PROGRAM, "system", "service", "--time=0", f"unix://{API}"])
        poll("Podman's API", API.exists)
        up = self.servers.run("compose", COMPOSE, [*self.command, "up", "--detach", "--no-build", "--pull=never"])
        deadline = time.monotonic() + 90
        while up.poll() is None and time.monotonic() < deadline:
            # Podman needs systemd to schedule health checks.
            podman.attempt("healthcheck", "run", self.sidecar)
            time.sleep(1)
        assert up.poll() == 0, self.servers.log_of("compose")
        assert podman.inspect(self.sidecar)["State"]["Health"]["Status"] == "healthy"
        passed("the app starts once the sidecar is healthy")


def main():
    print("== compose.yaml")
    variables = yaml.safe_load(FILE.read_text())["services"]["holdfast"]["environment"]
    podman.set_up(servers.hosts_file(variables["HOLDFAST_SENTINEL_ADDRESSES"]))
    with servers.Servers() as lab:
        lab.start()
        project = Project(lab)
        with project.cleaning_up():
            project.start()
            project.check_access()
            project.check_locks()
            project.check_failover()
            project.check_sidecar_crash()
            project.check_stop(lambda: project.compose("stop"))
            project.compose("down", "--volumes")
            assert podman.call("ps", "--all", "--quiet") == ""


if __name__ == "__main__":
    main()

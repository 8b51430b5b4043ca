# SPDX-License-Identifier: Apache-2.0
"""Podman with its own configuration and storage. Use it only inside the namespaces that `run` creates."""
import json
import os
import shutil
import subprocess
from pathlib import Path

import topology

PROJECT = Path(topology.PROJECT)
SHIPPED = PROJECT / "systemd/container"
STATE = PROJECT / ".build/containers"
TOOLS = STATE / "tools"
PROGRAM = TOOLS / "bin/podman"
# A private tmpfs, so Podman starts each time as it would after a reboot.
RUN = Path("/run/holdfast-test")

CONFIGURATION = {
    "CONTAINERS_CONF": f"""
        [containers]
        base_hosts_file = "{RUN}/hosts"
        # Podman's default limits need CAP_SYS_RESOURCE, which root may lack in a sandbox.
        default_ulimits = ["nofile=8192:8192", "nproc=4096:4096"]
        log_driver = "k8s-file"
        seccomp_profile = "{TOOLS}/share/containers/seccomp.json"
        [network]
        firewall_driver = "none"
        network_backend = "netavark"
        network_config_dir = "{RUN}/networks"
        [engine]
        cgroup_manager = "cgroupfs"
        conmon_path = ["{TOOLS}/bin/conmon"]
        events_logger = "file"
        helper_binaries_dir = ["{TOOLS}/lib/podman", "/usr/lib/podman", "/usr/bin"]
        lock_type = "file"
        pull_policy = "never"
        runtime = "runc"
        [engine.runtimes]
        runc = ["{TOOLS}/bin/runc"]
        """,
    "CONTAINERS_STORAGE_CONF": f"""
        [storage]
        driver = "overlay"
        graphroot = "{STATE}/storage"
        runroot = "{RUN}/storage"
        """,
    # If an image is missing, fail instead of downloading it.
    "CONTAINERS_REGISTRIES_CONF": """
        [[registry]]
        location = "docker.io"
        blocked = true
        """,
}


def set_up(hosts=""):
    """Configures Podman and removes what an interrupted run left. `hosts` becomes the containers' /etc/hosts."""
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
    RUN.mkdir()
    (RUN / "hosts").write_text(hosts)
    for variable, text in CONFIGURATION.items():
        (RUN / variable).write_text(text)
        os.environ[variable] = str(RUN / variable)
    # The warning would be mixed into the containers' logs.
    os.environ["PODMAN_IGNORE_CGROUPSV1_WARNING"] = "1"
    # Podman looks for its signature policy only in /etc and in the home directory.
    os.environ["HOME"] = str(RUN)
    (RUN / ".config/containers").mkdir(parents=True)
    shutil.copy(TOOLS / "etc/containers/policy.json", RUN / ".config/containers")
    remove_containers()


def remove_containers():
    for kind in ("pod", "container"):
        call(kind, "rm", "--all", "--force", "--time", 0)
    call("volume", "rm", "--all", "--force")
    call("secret", "rm", "--all")


def attempt(*arguments, seconds=120):
    return subprocess.run([PROGRAM, *map(str, arguments)], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=seconds, check=False)


def call(*arguments, seconds=120):
    done = attempt(*arguments, seconds=seconds)
    assert done.returncode == 0, f"podman {' '.join(map(str, arguments))}:\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
    return done.stdout.strip()


def inspect(name):
    return json.loads(call("inspect", name))[0]


def log_of(container):
    done = attempt("logs", container)
    return done.stdout + done.stderr

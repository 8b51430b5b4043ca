# SPDX-License-Identifier: Apache-2.0
"""Builds the shipped Dockerfile, and an app for the deployments, on a base image made with debootstrap."""
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import podman
import topology

HERE = Path(__file__).parent
DOCKERFILE = podman.SHIPPED / "Dockerfile"
SWIFT_IMAGE, BASE_IMAGE = re.findall(r"^FROM (\S+:\S+)", DOCKERFILE.read_text(), re.MULTILINE)


def output(*command):
    return subprocess.run(command, cwd=podman.PROJECT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def build(tag, dockerfile, context, *options):
    print(f"== Building {tag}")
    podman.call("build", "--pull=never", "--network=host", "--layers", "-t", tag, "-f", dockerfile, *options, context,
                seconds=7200)


def import_base():
    name = f"docker.io/library/{BASE_IMAGE}"
    if podman.attempt("image", "exists", name).returncode != 0:
        with tempfile.NamedTemporaryFile(suffix=".tar") as archive:
            output("tar", "-C", podman.STATE / "debian-12", "--exclude=*.deb", "-cf", archive.name, ".")
            podman.call("import", archive.name, name)


def prebuilt_options(directory):
    """Debug binaries link the Swift runtime dynamically, and find it in their own directory."""
    daemon = Path(topology.holdfastd_program())
    for program in (daemon, daemon.with_name("holdfast")):
        for file in (program, *re.findall(r"=> (\S*/swift/linux/\S+)", output("ldd", program))):
            shutil.copy2(file, directory)
    return ["--build-context", f"binaries={directory}"]


def compile_options():
    """Replaces the Swift image with one that expects this host's toolchain in /opt/swift."""
    build(f"docker.io/library/{SWIFT_IMAGE}", HERE / "Dockerfile", HERE.parent, "--target", "swift")
    return ["--volume", f"{Path(shutil.which('swift')).resolve().parents[2]}:/opt/swift:ro"]


def main():
    version, commit = output("systemd/version"), output("git", "rev-parse", "HEAD")
    image = f"holdfast:{version}"
    podman.set_up()
    import_base()
    build("your-app", HERE / "Dockerfile", HERE.parent, "--target", "app")
    is_compiled = "--compile" in sys.argv
    with tempfile.TemporaryDirectory() as directory:
        build(image, DOCKERFILE, podman.PROJECT, *(compile_options() if is_compiled else prebuilt_options(directory)),
              "--build-arg", f"BUILD_VERSION={version}", "--build-arg", f"BUILD_COMMIT={commit}")
    podman.call("image", "prune", "--force")

    labels = podman.inspect(image)["Labels"]
    assert labels["org.opencontainers.image.version"] == version, labels
    assert labels["org.opencontainers.image.revision"] == commit, labels
    printed = podman.call("run", "--rm", "--network=none", image, "--version")
    assert version in printed and (commit[:12] in printed or not is_compiled), printed
    for file in podman.SHIPPED.iterdir():
        assert set(re.findall(r"holdfast:\d[\w.-]*", file.read_text())) <= {image}, f"{file.name} must name {image}"
    print("ok    the image runs, and has its version and commit as labels")


if __name__ == "__main__":
    main()

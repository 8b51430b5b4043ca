# SPDX-License-Identifier: Apache-2.0
"""What the guides' names stand for on this machine: sockets, ports, files of settings and secrets."""
import os
import re
import shutil

import topology


class Here:
    def __init__(self, lab):
        """Starts the topology as the drivers' tests do, but with a TCP listener without TLS, as in the guides."""
        self.files = topology.TLS(lab.free_port(), lab.folder)
        with open(self.files.password, encoding="ascii") as file:
            self.password = file.read()
        lab.settings = [f"tcp.address={topology.HOST}:{self.files.port}", f"tcp.passwordFile={self.files.password}"]
        os.environ["HOLDFAST_DRIVERS_TCP"] = "0"
        lab.start()
        self.etc = os.path.join(lab.folder, "etc")
        self.programs = os.path.dirname(os.path.abspath(topology.holdfastd_program()))
        self.environment = {**topology.without_server_variable(os.environ), "HOLDFAST_SOCKET": lab.socket,
                            "PATH": self.programs + os.pathsep + os.environ["PATH"]}
        for name in ("holdfast", "redis-cli"):
            if not shutil.which(name, path=self.environment["PATH"]):
                raise topology.Missing(f"no {name} found: swift build --product holdfast, or install redis-tools")
        os.mkdir(self.etc)
        with open(os.path.join(topology.PROJECT, "config/holdfastd.yaml"), encoding="utf-8") as file:
            settings = file.read().replace("#addresses:", "addresses:").replace("#master:", "master:")
        with open(os.path.join(self.etc, "holdfastd.yaml"), "w", encoding="utf-8") as file:
            file.write(settings)
        sentinels = " ".join(f"{topology.HOST}:{port}" for port in lab.sentinels)
        self.init = f"holdfast init {sentinels} --force --output {self.etc}/init.yaml --listen {self.etc}/init.sock"
        for role in ("redis", "sentinel"):
            password = shutil.copy(lab.files.of_app(f"{role}.password"), self.etc)
            self.init += f" --{role}-username holdfast --{role}-password-file {password}"
        # For local development, the manual assumes a Redis without a password.
        _, local_port = lab._redis("local")
        del lab.ports[local_port]
        self.names = {
            "holdfast config check": f"holdfast config check {self.etc}/holdfastd.yaml",
            "/run/holdfast/holdfast.sock": lab.socket,
            "/tmp/holdfast.sock": os.path.join(lab.folder, "first.sock"),
            "127.0.0.1:6379": f"{topology.HOST}:{local_port}",
            "127.0.0.1 -p 6390": f"{topology.HOST} -p {self.files.port}",
            "uid=www-data": f"uid={os.getuid()}",
            "gid=reporting": f"gid={os.getgid()}",
        }

    def text(self, text):
        # Example addresses must never be contacted, nor the host's configuration replaced.
        text = re.sub(r"holdfast init( +[\w.]+:2?6379)*( +--output +/etc/\S+)?", lambda _: self.init, text)
        for name, here in self.names.items():
            text = text.replace(name, here)
        return re.sub(r"/etc/holdfast/([\w.-]+)", lambda found: self.file(found[1]), text)

    def file(self, name):
        """A file of the kind that the name tells."""
        path = os.path.join(self.etc, name)
        if not os.path.exists(path):
            kinds = {".pem": self.files.certificate, ".key": self.files.key}
            shutil.copy(kinds.get(os.path.splitext(name)[1], self.files.password), path)
        return path

# SPDX-License-Identifier: Apache-2.0
"""Runs kubernetes.yaml with `podman kube play`, and does the parts of the kubelet's job that Podman lacks."""
import base64
import http.client
import ssl
import subprocess
from pathlib import Path

import podman
import servers
import topology
import yaml
from deployment import Deployment, passed
from process_lab import poll

MANIFEST = podman.SHIPPED / "kubernetes.yaml"
POD = yaml.safe_load(MANIFEST.read_text())["spec"]["template"]["spec"]
(SIDECAR,) = POD["initContainers"]


def manifest_for_podman():
    """Podman would wait for a native sidecar to exit, so it becomes an ordinary container. Nothing else changes."""
    manifest = yaml.safe_load(MANIFEST.read_text())
    pod = manifest["spec"]["template"]["spec"]
    (sidecar,) = pod.pop("initContainers")
    assert sidecar.pop("restartPolicy") == "Always"
    pod["containers"].insert(0, sidecar)
    return manifest


def secret(name, files):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
            "data": {file: base64.b64encode(text.encode()).decode() for file, text in files.items()}}


class Pod(Deployment):
    def __init__(self, lab):
        super().__init__("shop-pod", lab, "shop-pod-app", "shop-pod-holdfast")
        tls = topology.TLS(0, lab.folder)
        self.metrics_files = {"password": Path(tls.password).read_text(), "tls.crt": Path(tls.certificate).read_text(),
                              "tls.key": Path(tls.key).read_text()}
        self.file = lab.write("kubernetes.yaml", yaml.safe_dump_all([
            secret("redis", {"redis-password": servers.PASSWORD}), secret("holdfast-metrics", self.metrics_files),
            manifest_for_podman()]))

    def start(self):
        podman.call("kube", "play", "--start=false", self.file)
        # Podman sets the volumes' owners when it initializes a container, which would undo fsGroup.
        podman.call("start", podman.call("pod", "inspect", "--format={{.InfraContainerID}}", self.name))
        podman.call("init", self.sidecar, self.app)
        self.apply_fs_group()
        podman.call("start", self.sidecar)
        poll("the startup probe", lambda: self.probe("startupProbe"), 1)
        podman.call("start", self.app)
        assert podman.call("exec", self.app, "stat", "-c", "%u %a", "/run/holdfast") == "0 2777"

    def apply_fs_group(self):
        """Gives the volumes the owners and modes that they have on Kubernetes. Podman ignores fsGroup."""
        for mount in podman.inspect(self.sidecar)["Mounts"]:
            subprocess.run(["chown", "-R", f"0:{POD['securityContext']['fsGroup']}", mount["Source"]], check=True)
            Path(mount["Source"]).chmod(0o2777)

    def stop(self):
        for container in (self.app, self.sidecar):
            podman.call("stop", "--time", POD.get("terminationGracePeriodSeconds", 30), container)

    def probe(self, name):
        """Podman needs systemd to schedule probes, and curl in the image for httpGet."""
        probe = SIDECAR[name]
        if "exec" in probe:
            return podman.attempt("exec", self.sidecar, *probe["exec"]["command"]).returncode == 0
        request = probe["httpGet"]
        assert request["scheme"] == "HTTPS"
        return self.get(request["path"], request["port"])[0] == 200

    def get(self, path, port_name="metrics", headers=None):
        (port,) = (port["containerPort"] for port in SIDECAR["ports"] if port["name"] == port_name)
        (network,) = podman.inspect(self.sidecar)["NetworkSettings"]["Networks"].values()
        # The kubelet does not verify the certificate either.
        connection = http.client.HTTPSConnection(network["IPAddress"], port, timeout=10,
                                                 context=ssl._create_unverified_context())
        connection.request("GET", path, headers=headers or {})
        with connection.getresponse() as response:
            return response.status, response.read().decode().strip()

    def check_probes(self):
        assert self.probe("livenessProbe")
        assert self.get("/metrics")[0] == 401
        password = self.metrics_files["password"].strip()
        status, text = self.get("/metrics", headers={"Authorization": f"Bearer {password}"})
        assert status == 200 and "holdfast_" in text, status
        assert self.get("/livez") == self.get("/readyz") == (200, "ok")
        passed("the probes need no password on the pod's address, and the metrics do")

    def check_outage(self):
        with self.servers.frozen(self.servers.nodes):
            poll("a failing /readyz", lambda: self.get("/readyz") == (503, "unavailable"), 0.5)
            assert self.probe("startupProbe") and self.probe("livenessProbe")
            assert "readinessProbe" not in SIDECAR, "an outage of Redis would remove every pod from its service"
        poll("a passing /readyz", lambda: self.get("/readyz") == (200, "ok"), 0.5)
        passed("without Redis, /readyz fails but the manifest's probes pass")


def main():
    print("== kubernetes.yaml")
    variables = {variable["name"]: variable["value"] for variable in SIDECAR["env"]}
    podman.set_up(servers.hosts_file(variables["HOLDFAST_SENTINEL_ADDRESSES"]))
    with servers.Servers() as lab:
        lab.start()
        pod = Pod(lab)
        with pod.cleaning_up():
            pod.start()
            pod.check_access()
            pod.check_locks()
            pod.check_failover()
            pod.check_sidecar_crash()
            pod.check_probes()
            pod.check_outage()
            pod.check_stop(pod.stop)
            podman.call("kube", "down", pod.file)
            assert podman.call("ps", "--all", "--quiet") == ""


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: Apache-2.0
"""Checks properties of the Compose and Kubernetes examples that need no container runtime."""
import os
import subprocess
import tempfile
import unittest

import deployment
import yaml

topology = deployment.topology


def load(name):
    with open(os.path.join(topology.PROJECT, "systemd/container", name), encoding="utf-8") as file:
        return yaml.safe_load(file)


class Example(unittest.TestCase):
    def assert_settings_are_valid(self, variables, is_mounted):
        """Runs --check-config with real files in place of the mounted secrets."""
        with tempfile.TemporaryDirectory() as directory:
            tls = topology.TLS(0, directory)
            files = {"PASSWORD_FILE": tls.password, "CERTIFICATE_FILE": tls.certificate, "KEY_FILE": tls.key}
            environment = dict(variables)
            for name, path in variables.items():
                for suffix in filter(name.endswith, files):
                    self.assertTrue(is_mounted(path), f"{name} names {path}, which is not mounted")
                    environment[name] = files[suffix]
            done = subprocess.run([topology.holdfastd_program(), "--check-config"], env=environment,
                                  capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)


class Compose(Example):
    services = load("compose.yaml")["services"]

    def test_restarting_either_container_leaves_the_other_running(self):
        # The kernel kills every process in a PID namespace when its first process exits.
        shared = self.services["app"]["pid"]
        self.assertEqual(self.services["holdfast"].get("pid"), shared)
        owner = shared.removeprefix("service:")
        self.assertNotIn(owner, ("app", "holdfast"))
        self.assertTrue(self.services[owner]["init"], "orphaned processes must be reaped")

    def test_every_service_is_restarted(self):
        self.assertEqual({service.get("restart") for service in self.services.values()}, {"always"})

    def test_the_app_starts_after_the_socket_exists(self):
        self.assertEqual(self.services["app"]["depends_on"], {"holdfast": {"condition": "service_healthy"}})

    def test_settings(self):
        daemon = self.services["holdfast"]
        secrets = [f"/run/secrets/{name}" for name in daemon["secrets"]]
        self.assert_settings_are_valid(daemon["environment"], secrets.__contains__)


class Kubernetes(Example):
    pod = load("kubernetes.yaml")["spec"]["template"]["spec"]
    daemon = pod["initContainers"][0]
    variables = {variable["name"]: variable["value"] for variable in daemon["env"]}

    def test_prometheus_can_reach_the_metrics(self):
        host, port = self.variables["HOLDFAST_METRICS_LISTEN"].rsplit(":", 1)
        self.assertEqual(host, "0.0.0.0")
        self.assertIn({"name": "metrics", "containerPort": int(port)}, self.daemon["ports"])

    def test_probes_allow_for_a_busy_node(self):
        for probe in ("startupProbe", "livenessProbe"):
            self.assertGreaterEqual(self.daemon[probe].get("timeoutSeconds", 1), 5, probe)

    def test_settings(self):
        secrets = {volume["name"] for volume in self.pod["volumes"] if "secret" in volume}
        mounts = {mount["mountPath"] for mount in self.daemon["volumeMounts"] if mount["name"] in secrets}
        self.assert_settings_are_valid(self.variables, lambda path: os.path.dirname(path) in mounts)


if __name__ == "__main__":
    unittest.main()

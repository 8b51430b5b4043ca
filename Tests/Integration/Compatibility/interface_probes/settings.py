# SPDX-License-Identifier: Apache-2.0
"""Settings: their names, defaults and environment variables."""
import re

UNSET = ("(none)", "[]")


def _effective(lab, *arguments, environment=None):
    """Returns {key: (value, source)} as `holdfastd --check-config` reports it."""
    result = lab.run("holdfastd", "--check-config", "--config", lab.write("empty.yaml", ""), *arguments,
                     environment=environment)
    if result.returncode != 0:
        raise RuntimeError(f"holdfastd --check-config failed: {result.stderr}")
    return {key: (value, source) for key, value, source in re.findall(r"(?m)^([\w.]+): (.*?) +# (.*)", result.stdout)}


def _variable(key):
    return "HOLDFAST_" + re.sub(r"(?=[A-Z])|\.", "_", key).upper()


def settings(lab):
    # One of the two modes must be configured, so each run shows the defaults of the other mode's keys.
    fixed = ["--redis", lab.refusing_address]
    defaults = {}
    for arguments in (fixed, ["--sentinels", lab.refusing_address, "--master", "main"]):
        for key, (value, source) in _effective(lab, *arguments).items():
            if source == "default":
                # Some of Sentinel's defaults are invalid with a fixed address.
                defaults.setdefault(key, value)
                yield f"{key} = {value}"

    variables = {_variable(key): value for key, value in defaults.items() if value not in UNSET}
    # tcp.tls is rejected without a TCP listener. Nothing listens during --check-config.
    variables[_variable("tcp.address")] = lab.refusing_address
    variables[_variable("tcp.passwordFile")] = lab.write("password", "a password for this test only\n")
    for key, (_, source) in _effective(lab, *fixed, environment=variables).items():
        if _variable(key) in source:
            yield f"{key} is set by {_variable(key)}"

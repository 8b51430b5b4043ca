# SPDX-License-Identifier: Apache-2.0
"""Mistakes and accidents on the walkthrough's deployment. None may change it."""
import socket
import ssl
import time

from debian_changes import operate, repeat, run_ids
from debian_lab import SERVER_HOSTS, check
from operator_steps import expect
from pages import CHANGES
from process_lab import poll

FIRST = SERVER_HOSTS[0]
# How long NIOSSL waits for a peer to confirm a close.
TLS_SHUTDOWN_SECONDS = 5


def setting(lab, name):
    return {node.ask("CONFIG", "GET", name)[1].decode() for node in lab.nodes}


def ask_unconfigured_daemon(lab):
    host = lab.hosts[FIRST]
    for command, status in (("holdfast status", 2), ("redis-cli -e -s /run/holdfast/holdfast.sock PING", 1)):
        output = host.run(f"sudo timeout 60 {command}", status=status)
        check(f"a Redis host explains '{command}'", "not configured" in output, output)
        poll("a stopped daemon", lambda: host.run("systemctl show -P ActiveState holdfastd", "root") == "inactive\n")
    expect("restarts", host.run("sudo journalctl -u holdfastd").count("Scheduled restart"), 0)


def plant_links(lab):
    host = lab.hosts[FIRST]
    host.run("echo '# for root only' | install -m 600 /dev/stdin /etc/secret", "root")
    for path in host.run("sudo find /etc/redis -type f ! -name '*~'").split():
        host.run(f"sudo mv {path} /etc/redis/kept; sudo -u redis ln -s /etc/secret {path}")
        outputs = [operate(lab, "deploy", status=1),
                   host.run(f"sudo holdfast init {FIRST} --force --output {path}", status=1),
                   host.run(f"sudo holdfast init {FIRST} --redis-password-file {path}", status=1)]
        host.run(f"sudo mv /etc/redis/kept {path}")
        check(f"install and init refuse a link at {path}", all("symbolic link" in each for each in outputs), outputs)
    host.run("sudo grep -r 'for root only' /etc/redis", status=1)


def kill_installer(lab):
    host = lab.hosts[FIRST]
    host.run("printf '#!/bin/sh\\nkill -KILL $PPID\\n' | install /dev/stdin /usr/local/bin/hostname", "root")
    output = operate(lab, "deploy", status=137)
    host.run("sudo rm /usr/local/bin/hostname")
    check("deploy reports a killed installer", "holdfast was killed by SIGKILL" in output, output)


def deploy_second_copy(lab):
    before = run_ids(lab.nodes)
    lab.app.run("mkdir colleague; cp -a deployment colleague\n"
                "echo 'save \"\"' | tee -a deployment/*/etc/redis/redis*.conf\n"
                f"printf 'log:\\n  level: notice\\n' >>deployment/app{lab.config}")
    output = operate(lab, CHANGES.resize)
    check("install names the changes", all(name in output for name in ("maxmemory", "save", "log.level")), output)
    for command in ("deploy", "deploy --force", "sudo deployment/app/install"):
        output = operate(lab, f"cd colleague; holdfast generate --update; {command}", status=1)
        check(f"'{command}' refuses a second copy", "another copy" in output, output)
    expect("the settings", (setting(lab, "maxmemory"), setting(lab, "save")), ({str(600 << 20)}, {""}))
    expect("restarted nodes", run_ids(lab.nodes), before)


def deploy_unusable_file(lab):
    node, before = lab.nodes[0], setting(lab, "maxmemory")
    output = operate(lab, f"cp -a deployment backup; echo 'hzz 1' >>deployment/{node.host}{lab.conf_of(node)}\n"
                          "holdfast generate --update --maxmemory 400mb; deploy", status=1)
    check("a rejected setting undoes the others", "'hzz'" in output and setting(lab, "maxmemory") == before, output)
    lab.app.run("rm -r deployment; cp -a backup deployment")
    # Only a restart can reveal the next mistake.
    server = (lab.sentinels or lab.nodes)[0]
    conf = f"deployment/{server.host}{lab.conf_of(server)}"
    output = operate(lab, f"echo 'rename-command CONFGI x' >>{conf}\n"
                          "holdfast generate --update; deploy", status=1)
    check("install restores a server that does not start", "has undone" in output, output)
    poll("the server", lambda: server.ask("PING"))
    lab.app.run("rm -r deployment; mv backup deployment")
    lab.spread_masters()
    lab.check_doctor("a rejected change")
    repeat(lab)


def restart_with_silent_peers(lab):
    """Neither a silent server nor an idle client confirms the end of its TLS connection."""
    lab.app.run(f"sudo install -g holdfastd deployment/tls/{FIRST}.* /etc/holdfast\n"
                f"sudo tee -a {lab.config} <<END\nmetrics:\n  listen: {lab.app_host}:9100\n"
                "  passwordFile: /etc/holdfast/redis.password\n"
                f"  certificateFile: /etc/holdfast/{FIRST}.pem\n  keyFile: /etc/holdfast/{FIRST}.key\nEND\n"
                "sudo systemctl restart holdfastd; sudo holdfast status --wait-redundant 120")
    context = ssl.create_default_context(cafile=lab.app.path("/etc/holdfast/ca.pem"))
    silent = lab.hosts[next(node.host for node in lab.nodes if node is not lab.master(0))]
    with context.wrap_socket(socket.create_connection((lab.app_host, 9100), 30), server_hostname=FIRST):
        silent.run("ip link set eth0 down", "root")
        began = time.monotonic()
        lab.app.run("sudo systemctl restart holdfastd")
        seconds = time.monotonic() - began
        silent.run("ip link set eth0 up", "root")
    check("a restart ends before TLS' shutdown timeout", seconds < TLS_SHUTDOWN_SECONDS, seconds)


MISTAKES = {"unconfigured": ask_unconfigured_daemon, "links": plant_links, "signal": kill_installer,
            "second-copy": deploy_second_copy, "typo": deploy_unusable_file, "silent-peers": restart_with_silent_peers}

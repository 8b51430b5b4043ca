# SPDX-License-Identifier: Apache-2.0
"""Both programs' command lines: subcommands and flags, JSON output, and exit codes."""
import re

from . import shapes, sources
from .lab import poll
from .replies import hold_lock, on_one_day, utc_day

DAEMON_REPORTS = ["clients", "config show", "doctor", "drill --report", "events", "failovers", "ping", "reload",
                  "status", "top --once"]
SESSION_REPORTS = ["locks", "maintenance", "sessions list ann", "sessions show", "sessions show --data",
                   "sessions stats", "sessions stats --from <today> --to <today>", "sessions stats --failed <today>",
                   "sessions stats --user ann", "sessions sweep", "sessions sweep --repair", "sessions rekey --plain",
                   "sessions upgrade --yes", "sessions kill", "sessions logout ann"]

WITH_MASTER = ["clients", "config show --changed", "drill --report", "events", "failovers", "locks",
               "maintenance off", "reload", "sessions kill nobody 000000000000000000000000", "sessions list nobody",
               "sessions logout nobody", "sessions show", "sessions stats", "sessions sweep", "top --once"]
WITHOUT_MASTER = ["doctor", "failover --yes", "ping", "ping --live", "sessions list nobody", "status"]
WITHOUT_DAEMON = ["--help", "--version", "help status", "-h", "unknown", "config check <valid>",
                  "config check <invalid>", "config check <absent>", "doctor", "drill", "failover --json", "ping",
                  "ping --password-file <absent>", "sessions list", "sessions logout", "sessions logout *",
                  "sessions sweep --repair --remove", "sessions upgrade", "status", "status --unknown"]
DAEMON_INVOCATIONS = ["--help", "--version", "--unknown", "--check-config --config <valid>",
                      "--check-config --config <invalid>", "--check-config --config <absent>",
                      "--check-config --config <valid> --set unknown=1", "--check-config --config <valid> --set 1"]


def _options(help_text):
    """Yields the options that a help page lists, marking those that take a value."""
    for short, long, value in re.findall(r"(?m)^ {1,6}(?:(-\S), )?(--[a-z][a-z-]*)(=| <)?", help_text):
        yield f"{long} VALUE" if value else long
        if short:
            yield short


def _subcommands(lab, words):
    name = " ".join(["holdfast", *words])
    yield name
    help_text = lab.run("holdfast", *words, "--help").stdout
    yield from (f"{name} {option}" for option in _options(help_text))
    # The help does not list these spellings of --help, so they are run.
    for option in ("--usage", "-?"):
        result = lab.run("holdfast", *words, option)
        if result.returncode == 0 and result.stdout == help_text:
            yield f"{name} {option}"
    for offer in lab.run("holdfast", "--complete", *words).stdout.splitlines():
        if not offer.startswith("-"):
            yield from _subcommands(lab, [*words, offer.split("\t")[0]])


def flags(lab):
    yield from (f"holdfastd {option}" for option in _options(lab.run("holdfastd", "--help").stdout))
    yield from _subcommands(lab, [])


def _shape(label, output):
    return (f"{label} | {fact}" for fact in shapes.by_name(shapes.from_json(output)))


def _session_reports(lab, attempt):
    daemon = lab.start_standalone(f"json-{attempt}")
    identifier = hold_lock(daemon, "ann")
    for outcome in ("OK", "FAIL"):
        daemon.call("SESSION.LOGIN", "ann", outcome, "IP", "192.0.2.1")
    for line in SESSION_REPORTS:
        result = daemon.holdfast(*line.replace("<today>", utc_day()).split(), "--json", stdin=f"{identifier}\n")
        yield from _shape(f"holdfast {line}", result.stdout)


def json_fields(lab):
    daemon = lab.replicated
    yield from _shape("holdfast drill --planned --yes", daemon.drill)
    yield from _shape("GET /status.json", daemon.get("/status.json")[2])
    for line in DAEMON_REPORTS:
        yield from _shape(f"holdfast {line}", daemon.holdfast(*line.split(), "--json").stdout)
    # A report contains only the steps that the daemon happened to observe, so the full set comes from the sources.
    for step in sources.find_all(r'\("([a-z-]+)", timeline\.\w+Milliseconds\)'):
        yield f"failover report | $.{step}-ms: optional"
    yield from on_one_day(lambda attempt: _session_reports(lab, attempt))


def exit_codes(lab):
    files = {"<valid>": lab.write("valid.yaml", f"redis:\n  address: {lab.refusing_address}\n"),
             "<invalid>": lab.write("invalid.yaml", "unknown: 1\n"), "<absent>": lab.absent_path}

    def arguments(line):
        return [files.get(word, word) for word in line.split()]

    for line in DAEMON_INVOCATIONS:
        yield f"holdfastd {line}: {lab.run('holdfastd', *arguments(line)).returncode}"
    for line in WITHOUT_DAEMON:
        yield f"holdfast {line} | no daemon: {lab.run('holdfast', *arguments(line)).returncode}"
    for line in WITHOUT_MASTER:
        yield f"holdfast {line} | no master: {lab.masterless.holdfast(*line.split()).returncode}"
    for line in WITH_MASTER:
        yield f"holdfast {line} | healthy: {lab.replicated.holdfast(*line.split(), stdin='0' * 64).returncode}"
    # After a stall, the daemon reports itself unhealthy until it has verified the master again.
    for line in ("ping", "status", "status --brief"):
        result = poll(lambda line=line: lab.replicated.holdfast(*line.split()), lambda result: result.returncode == 0)
        yield f"holdfast {line} | healthy: {result.returncode}"

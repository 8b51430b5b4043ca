# SPDX-License-Identifier: Apache-2.0
"""Runs job queues and caches on a Redis Cluster through a resharding, a master's crash and another resharding.

    python3 cluster_apps.py [--all] [NAME ...]

--all   also the job queues that only the long tier runs
NAME    only the apps whose name contains it

Each app and its holdfastd are configured from the app's page in the manual, on top of the generated files.
cluster_oracle.py judges the results. An app is a program in cluster_apps/, which takes one of these arguments:

    work    run the queue's worker; a cache has none
    load    send operations until the file APP_STOP exists
    check   use other features once, after the faults, and print the library's version

Exit status: 0 if all apps passed, 1 otherwise.
"""
import argparse
import contextlib
import functools
import json
import os
import re
import signal
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import recipes
import topology
from cluster_oracle import History, Limits, Phase
from generated import GeneratedCluster
from manual import Section
from process_lab import Process, ProcessLab, poll
from replica_log import ReplicaLog

PROGRAMS = Path(__file__).resolve().parent / "cluster_apps"
# The operations that each app must complete after each step of the test, and the seconds between two of them.
OPERATIONS_PER_STEP, PAUSE_SECONDS = (10, 0.05) if topology.IS_LONG_TIER else (4, 0.15)
WAIT_SECONDS = 90.0


class Lab(ProcessLab, GeneratedCluster):
    def __init__(self) -> None:
        super().__init__(passwords={})
        self.replica_log = ReplicaLog(self)


@dataclass
class App:
    name: str
    command: list[str]
    sections: list[Section]
    limits: Limits
    # The hash tag of a job queue's keys. An empty queue has no keys from which to learn its slot.
    tag: str | None = None
    is_long: bool = False
    # Whether the manual allows slots to move key by key while the app runs.
    allows_resharding: bool = True
    environment: dict[str, str] = field(default_factory=dict)

    @property
    def daemon_settings(self) -> tuple[str, ...]:
        return tuple(sorted({setting for section in self.sections for setting in section.cluster_settings()}))


def job_queue(name: str, command: list[str], tag: str, in_flight: int, **options: bool) -> App:
    sections = [Section("workers.md", heading) for heading in (name, "On a cluster", f"{name} on a cluster")]
    if tag not in "".join(sections[-1].code_blocks("")):
        raise LookupError(f"workers.md no longer uses the hash tag {tag}, so the faults would miss {name}")
    return App(name, command, sections, Limits(in_flight), tag, **options)


def django(name: str, backend: str, calls: str) -> App:
    sections = [Section("django.md", heading) for heading in ("Cache sessions", "On a cluster")]
    return App(name, [sys.executable, "django_cache.py"], sections, Limits(1, scans=calls == "pattern"),
               environment={"APP_BACKEND": backend, "APP_CALLS": calls})


def all_apps() -> list[App]:
    """A queue can have one enqueue in flight, and for each job that its worker can hold, one fetch or completion."""
    arq, queues = (f"{topology.PROJECT}/.build-drivers/venv-{name}/bin/python" for name in ("arq", "queues"))
    return [
        job_queue("Celery", [sys.executable, "celery_app.py"], "{celery}", in_flight=3),
        job_queue("Sidekiq", ["ruby", "sidekiq_app.rb"], "{sidekiq}", in_flight=3),
        django("Django's cache", "django", "many"),
        django("django-redis", "django_redis", "many"),
        django("django-redis, delete_pattern", "django_redis", "pattern"),
        job_queue("RQ", [sys.executable, "rq_app.py"], "{rq}", in_flight=2, is_long=True),
        job_queue("arq", [arq, "arq_app.py"], "{arq:abort}", in_flight=3, is_long=True),
        job_queue("BullMQ", [queues, "bullmq_app.py"], "{bull}", in_flight=3, is_long=True),
        job_queue("Dramatiq", [queues, "dramatiq_app.py"], "{dramatiq}", in_flight=5, is_long=True,
                  allows_resharding=False),
    ]


class RunningApp:
    def __init__(self, app: App, lab: Lab, socket: str) -> None:
        self.app, self.lab = app, lab
        self.limits = replace(app.limits, was_replicated=functools.partial(lab.replica_log.has_job, app.name))
        self.file_name = re.sub(r"\W+", "-", app.name)
        self.events = Path(lab.write(f"{self.file_name}.events", ""))
        self.stop_file = Path(lab.folder, f"{self.file_name}.stop")
        self.environment = {
            **os.environ, **app.environment, "APP_EVENTS": str(self.events), "APP_STOP": str(self.stop_file),
            "APP_BLOCKS": json.dumps([block for section in app.sections for block in section.code_blocks(socket)]),
            "PYTHONPATH": str(PROGRAMS), "APP_PAUSE_SECONDS": str(PAUSE_SECONDS), "PYTHONUNBUFFERED": "1"}
        self.processes: list[Process] = []
        self.failures: list[str] = []
        self.worker = self.start("work") if app.tag else None
        self.load = self.start("load")

    def start(self, mode: str) -> Process:
        interpreter, program = self.app.command
        process = self.lab.run(f"{self.file_name}.{mode}", interpreter, [interpreter, str(PROGRAMS / program), mode],
                               env=self.environment, start_new_session=True)
        self.processes.append(process)
        return process

    def kill(self) -> None:
        """Also ends the processes that a worker has forked."""
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    def log(self, mode: str) -> str:
        path = Path(self.lab.folder, f"{self.file_name}.{mode}.log")
        return path.read_text(errors="replace") if path.exists() else ""

    def history(self) -> History:
        return History.parse(self.events.read_text())

    def begin(self, phase: Phase) -> None:
        with self.events.open("a") as file:
            file.write(f"phase {phase}\n")

    def check_for_exit(self, phase: Phase) -> None:
        if self.worker and self.worker.poll() is not None:
            self.failures.append(f"{phase}: the worker exited with status {self.worker.returncode}")

    def report(self) -> None:
        history = self.history()
        self.failures += history.violations(self.limits)
        if "CROSSSLOT" in self.log("work") or "CrossSlot" in self.log("work"):
            self.failures.append("the worker logged CROSSSLOT")
        version = "-" if self.failures else self.log("check").splitlines()[-1]
        print(f"{'FAIL' if self.failures else 'PASS':8}{self.app.name:30}{version:10}{history.summary()}")
        for failure in self.failures:
            print(f"   {failure}")
        for mode in ("work", "load", "check") if self.failures else ():
            for line in self.log(mode).splitlines()[-25:]:
                print(f"   {mode}: {line[:300]}")


class Test:
    def __init__(self, lab: Lab, apps: list[RunningApp]) -> None:
        self.lab, self.apps, self.phase = lab, apps, Phase.START

    def healthy(self) -> list[RunningApp]:
        return [each for each in self.apps if not each.failures]

    def wait_for(self, what: str, condition: Callable[[RunningApp], bool]) -> None:
        """Fails each app that does not meet the condition in time."""
        pending = self.healthy()

        def is_met() -> bool:
            for each in self.healthy():
                each.check_for_exit(self.phase)
            pending[:] = [each for each in pending if not each.failures and not condition(each)]
            return not pending
        try:
            poll(what, is_met, seconds=WAIT_SECONDS)
        except RuntimeError as error:
            for each in pending:
                each.failures.append(f"{self.phase}: {error}")

    def wait_for_progress(self) -> None:
        """Waits for new operations, and for all earlier ones that must not be lost."""
        marks = {each: each.history().last for each in self.apps}

        def has_progressed(each: RunningApp) -> bool:
            history = each.history()
            if each.load.poll() is not None:
                each.failures.append(f"{self.phase}: the load exited with status {each.load.returncode}")
            return history.done_after(marks[each]) >= OPERATIONS_PER_STEP and not any(
                number <= marks[each] for number in history.lost_without_excuse(each.limits))
        self.wait_for(f"all earlier operations and {OPERATIONS_PER_STEP} new ones", has_progressed)

    def run_phase(self, phase: Phase, *steps: Callable[[], object]) -> None:
        began, self.phase = time.monotonic(), phase
        for each in self.apps:
            each.begin(phase)
        # No operation of the previous phase may still be in flight when this phase's fault begins.
        self.wait_for_progress()
        for step in steps:
            step()
        if steps:
            self.wait_for_progress()
        print(f"   {phase}: {time.monotonic() - began:.1f} s", flush=True)

    def run(self, tags: list[str], reshards: bool) -> None:
        lab = self.lab
        self.run_phase(Phase.START)
        if reshards:
            self.run_phase(Phase.GATHERING, lambda: lab.gather(tags))
        lab.replica_log.start()
        self.run_phase(Phase.CRASH, lab.kill_master, lambda: lab.replica_log.stop(lab.wait_for_new_master()[1]))
        self.run_phase(Phase.RECOVERY, lab.restart_killed_master)
        if reshards:
            self.run_phase(Phase.RESHARDING, lambda: lab.reshard(tags))
        self.run_phase(Phase.END)
        for each in self.apps:
            each.stop_file.touch()
        self.wait_for("the end of the load", lambda each: each.load.poll() is not None)
        self.wait_for("the remaining operations", lambda each: not each.history().violations(each.limits))
        checks = {each: each.start("check") for each in self.healthy()}
        self.wait_for("the final check", lambda each: checks[each].poll() is not None)
        for each, check in checks.items():
            if check.returncode:
                each.failures.append("the final check failed")


def run(apps: list[App], reshards: bool) -> int:
    """Runs the apps and then the other recipes on one cluster, and returns how many failed."""
    tags = [app.tag for app in apps if app.tag]
    with Lab() as lab, contextlib.ExitStack() as cleanup:
        lab.start_replicated()
        if not reshards:
            lab.gather(tags)
        # Apps share a daemon only if their pages ask for the same settings.
        daemons = {settings: f"holdfastd{number}"
                   for number, settings in enumerate(sorted({app.daemon_settings for app in apps}))}
        sockets = {settings: lab.start_holdfastd(name, settings).socket for settings, name in daemons.items()}
        running = []
        for app in apps:
            running.append(RunningApp(app, lab, sockets[app.daemon_settings]))
            cleanup.callback(running[-1].kill)
        Test(lab, running).run(tags, reshards)
        for each in running:
            each.report()
        failed = [each.app for each in running if each.failures]
        for settings in {app.daemon_settings for app in failed}:
            print(f"holdfastd with {', '.join(settings)}:\n{lab.log_of(daemons[settings], 40)}")
        # The recipes flush the cluster, so the apps must have ended.
        cleanup.close()
        failures = recipes.failures(lab)
        for failure in failures:
            print(f"{'FAIL':8}{failure}")
    return len(failed) + len(failures)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    apps = [app for app in all_apps() if (
        any(name in app.name for name in options.names) if options.names else options.all or not app.is_long)]
    if not apps:
        parser.error("no app has such a name")
    failed = 0
    for reshards in (True, False):
        if group := [app for app in apps if app.allows_resharding == reshards]:
            failed += run(group, reshards)
    print(f"{len(apps)} apps and {len(recipes.RECIPES)} recipes, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

# SPDX-License-Identifier: Apache-2.0
"""Workers of job queues through one holdfastd: a planned failover, a killed master and a restart of holdfastd, while jobs
are put. All jobs must be done, by the process that was started first, and only the jobs in flight at a failover
may be delivered again.

    python3 workers.py [NAME ...]      only those whose name contains it

Each has a program in workers/, called with `work`, `put STOPFILE` or `version`. Exit status 0 if all that ran passed, 77
if none could; with CI=true one that is skipped is a failure.
"""
import os
import subprocess
import sys
import time
from dataclasses import dataclass, field

import generated
import resp
import topology
from process_lab import poll
from replica_log import ReplicaLog

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "workers")
ARQ = os.path.join(topology.PROJECT, ".build-drivers", "venv-arq", "bin", "python")
# The jobs that each worker must finish after each fault, and the seconds between two jobs.
JOBS_BETWEEN, PAUSE_SECONDS = (30, 0.02) if topology.IS_LONG_TIER else (6, 0.1)
FAILOVERS = 2
DONE_SECONDS = 90


@dataclass
class Worker:
    name: str
    command: list
    concurrency: int  # the jobs that it can hold at a time
    pause: float = PAUSE_SECONDS
    # Jobs that it may drop at the crash after it has popped them: see replica_log.py.
    losable: int = 0
    version: str = ""
    failures: list = field(default_factory=list)
    left: list = field(default_factory=list)  # the numbers of jobs that are not done
    process: subprocess.Popen = None
    putter: subprocess.Popen = None

    def queue(self):
        return self.name.lower()


def all_workers():
    python = sys.executable
    return [Worker("RQ", [python, "rq_app.py"], 1, pause=5 * PAUSE_SECONDS),  # A process for each job.
            Worker("Celery", [python, "celery_app.py"], 2, losable=1),
            Worker("arq", [ARQ if os.access(ARQ, os.X_OK) else python, "arq_app.py"], 10),
            Worker("Sidekiq", ["ruby", "sidekiq_app.rb"], 2, losable=1)]


class Run:
    def __init__(self, lab, workers):
        self.lab, self.workers = lab, workers
        self.stop_file = os.path.join(lab.folder, "stop")
        self.replica_log = ReplicaLog(lab)

    def start(self, worker, *arguments, log):
        environment = {**os.environ, "WORKER_SOCKET": self.lab.socket, "WORKER_NAME": worker.queue(),
                       "WORKER_PAUSE": str(worker.pause), "PYTHONUNBUFFERED": "1", "PYTHONPATH": HERE}
        with open(self.path(worker, log), "ab") as output:
            return subprocess.Popen(
                [worker.command[0], os.path.join(HERE, worker.command[1]), *arguments], env=environment,
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=self.lab.folder)

    def path(self, worker, log):
        return os.path.join(self.lab.folder, f"{worker.queue()}.{log}.log")

    def lines(self, worker, log):
        if not os.path.exists(self.path(worker, log)):
            return []
        with open(self.path(worker, log), encoding="utf-8", errors="replace") as file:
            return file.read().splitlines()

    def is_there(self, worker):
        status = self.start(worker, "version", log="version").wait()
        said = (self.lines(worker, "version") or [""])[-1]
        worker.version = said
        if status == 77:
            print(f"{worker.name:10} SKIPPED: {said}")
        elif status:
            worker.failures.append(f"does not start: {said}")
        return status == 0

    def ask(self, *command):
        with resp.Connection(self.lab.socket, timeout=30.0) as connection:
            connection.call("SELECT", 1)
            return connection.call(*command)

    def done(self, worker):
        return int(self.ask("SCARD", f"done:{worker.queue()}"))

    def check_for_exits(self):
        for worker in self.workers:
            if worker.process.poll() is not None and not worker.failures:
                worker.failures.append(f"the worker exited with status {worker.process.returncode}")

    def wait_for_work(self, what):
        """So many jobs more of each."""
        wanted = {worker.name: self.done(worker) + JOBS_BETWEEN for worker in self.workers}

        def all_went_on():
            self.check_for_exits()
            return all(self.done(worker) >= wanted[worker.name] for worker in self.workers
                       if worker.process.poll() is None)
        try:
            poll(f"{JOBS_BETWEEN} jobs more of each", all_went_on, seconds=DONE_SECONDS)
        except RuntimeError:
            for worker in self.workers:
                if self.done(worker) < wanted[worker.name]:
                    worker.failures.append(f"does hardly anything {what}")

    def put_numbers(self, worker):
        return {int(line.split()[1]) for line in self.lines(worker, "put") if line.startswith("job ")}

    def wait_for_earlier_jobs(self, worker):
        """Fails the worker unless it finishes the jobs that have been acknowledged so far. Returns their numbers."""
        put = self.put_numbers(worker)

        def are_done():
            self.check_for_exits()
            worker.left = sorted(put - {int(one) for one in self.ask("SMEMBERS", f"done:{worker.queue()}")})
            return worker.failures or len(worker.left) <= worker.losable and all(
                self.replica_log.has_job(worker.name, number) for number in worker.left)
        try:
            poll("all jobs", are_done, seconds=DONE_SECONDS)
        except RuntimeError:
            worker.failures.append(f"{len(worker.left)} of {len(put)} jobs are not done, the first: {worker.left[:5]}")
        return put

    def check(self, worker):
        put = self.wait_for_earlier_jobs(worker)
        again = [line for line in self.lines(worker, "put") if line.startswith("again ")]
        deliveries = self.lines(worker, "deliveries")
        # Each failover can repeat the jobs that the worker holds, and the one enqueue that is in flight.
        repeats, allowed = len(deliveries) - len(set(deliveries)), FAILOVERS * (worker.concurrency + 1)
        if repeats > allowed:
            worker.failures.append(f"{repeats} repeated deliveries, {allowed} allowed")
        return f"{len(put)} jobs, {repeats} repeated deliveries, {len(again)} put again" + (
            f", {len(worker.left)} not done" if worker.left else "") + (
            f", the first for {' '.join(again[0].split()[2:])[:120]}" if again else "")

    def blows(self):
        yield "before", lambda: None
        yield "after a planned failover", self.plan
        yield "after the master was killed", self.kill
        yield "after holdfastd was restarted", lambda: print(
            f"   holdfastd is restarted in {self.lab.restart_holdfastd():.1f} s")

    def plan(self):
        self.fail_over(self.lab.command_failover)
        self.lab.wait_until_redundant()

    def kill(self):
        self.fail_over(self.lab.kill_master)

    def fail_over(self, cause):
        self.replica_log.start()
        # The log then has every job that is in flight at the failover. The producers do not pause.
        for worker in self.workers:
            self.wait_for_earlier_jobs(worker)
        cause()
        self.lab.adopt_new_master()
        self.replica_log.stop(self.lab.master_port)

    def run(self):
        self.workers = [worker for worker in self.workers if self.is_there(worker)]
        try:
            for worker in self.workers:
                worker.process = self.start(worker, "work", log="work")
                worker.putter = self.start(worker, "put", self.stop_file, log="put")
            for what, blow in self.blows():
                began = time.monotonic()
                blow()
                self.wait_for_work(what)
                print(f"   {JOBS_BETWEEN} jobs of each {what}: {time.monotonic() - began:.1f} s", flush=True)
            with open(self.stop_file, "w", encoding="ascii"):
                pass
            for worker in self.workers:
                worker.putter.wait(60)
            for worker in self.workers:
                self.tell(worker, self.check(worker))
        finally:
            for worker in self.workers:
                for process in (worker.putter, worker.process):
                    if process and process.poll() is None:
                        process.kill()

    def tell(self, worker, note):
        result = "FAILED" if worker.failures else "passed"
        print(f"{worker.name:10} {worker.version:8} {result}: {note}")
        for failure in worker.failures:
            print(f"   {failure}")
        if worker.failures:
            lines = self.lines(worker, "work")
            marks = ["Error", "UNCERTAIN", "NOMASTER", *(f"-{number}:" for number in worker.left)]
            print("\n".join([line for line in lines if any(mark in line for mark in marks)][:40] + ["..."] + lines[-20:]))


def main():
    named = [word.lower() for word in sys.argv[1:]]
    workers = [worker for worker in all_workers()
               if not named or any(word in worker.name.lower() for word in named)]
    if not workers:
        sys.exit(0)
    os.environ["HOLDFAST_DRIVERS_TCP"] = "0"  # All workers use the socket.
    lab = generated.deployment()
    lab.start()
    run = Run(lab, workers)
    run.run()
    ran = run.workers
    if any(worker.failures for worker in workers):
        print(lab.history())
        sys.exit(1)
    if not ran:
        sys.exit(77)
    sys.exit(1 if len(ran) < len(workers) and os.environ.get("CI") == "true" else 0)


if __name__ == "__main__":
    main()

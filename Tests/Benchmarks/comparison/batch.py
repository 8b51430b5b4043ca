# SPDX-License-Identifier: Apache-2.0
"""Runs a section's trials, each in its own process, and collects their results."""
import json
from collections.abc import Callable, Sequence
from typing import NamedTuple

import children

from .section import Results, progress


class Job(NamedTuple):
    title: str
    # The fields that identify the trial in the saved results.
    labels: Results
    # Prints the trial's result as JSON.
    command: list[str]


def run_batch(batch: Sequence[Job], at_a_time: int, summary: Callable[[Results], str]) -> Results:
    runs, failures = [], []
    for index, output in children.run_concurrently([job.command for job in batch], at_a_time):
        job = batch[index]
        if output is None:
            failures.append(f"{job.title}: the trial failed")
            progress(failures[-1])
        else:
            runs.append({**job.labels, **json.loads(output)})
            progress(f"{job.title}: {summary(runs[-1])}")
    return {"jobs": at_a_time, "runs": runs, "failures": failures}

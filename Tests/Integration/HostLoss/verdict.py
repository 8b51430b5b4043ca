# SPDX-License-Identifier: Apache-2.0
"""Decides whether a case has passed, given its symptoms and its known issues."""
from typing import NamedTuple

from event_check import STALL
from hostlab.oracle import Symptoms
from known_issues import KnownIssue

# Missed deadlines, which a lack of CPU time can cause. Wrong data is never one.
DEADLINE_SYMPTOMS = {STALL, "UNREPLICATED"}


class Verdict(NamedTuple):
    problems: list[str]
    # The known issues that occurred.
    known: list[str]
    # Whether an overloaded machine could explain all of the problems.
    depends_on_timing: bool


def judge(symptoms: Symptoms, issues: list[KnownIssue]) -> Verdict:
    unexpected, absent, known = dict(symptoms), [], []
    for issue in issues:
        if seen := [name for name in (*issue.always, *issue.intermittent) if name in symptoms]:
            known.append(f"{issue.fault} [{', '.join(seen)}]")
        for name in seen:
            unexpected.pop(name, None)
        absent += [f"the known symptom '{name}' did not occur; if it is fixed, update known_issues.py"
                   for name in issue.always if name not in symptoms]
    return Verdict([*(f"{name}: {detail}" for name, detail in unexpected.items()), *absent], known,
                   unexpected.keys() <= DEADLINE_SYMPTOMS)


def judge_control(symptoms: Symptoms, required: str) -> Verdict:
    problem = f"the check did not report '{required}' with the feature off; it reported {list(symptoms)}"
    return Verdict([] if required in symptoms else [problem], [], depends_on_timing=True)

# SPDX-License-Identifier: Apache-2.0
"""Decides whether a case has passed, given its symptoms."""
from typing import NamedTuple

from event_check import STALL
from hostlab.oracle import ANOMALIES, Symptoms

# Missed deadlines, which a lack of CPU time can cause. Wrong data is never one.
DEADLINE_SYMPTOMS = {STALL, "UNREPLICATED"}


class Verdict(NamedTuple):
    problems: list[str]
    # Whether an overloaded machine could explain all of the problems.
    depends_on_timing: bool


def judge(symptoms: Symptoms) -> Verdict:
    return Verdict([f"{name}: {detail}" for name, detail in symptoms.items()], symptoms.keys() <= DEADLINE_SYMPTOMS)


def judge_control(symptoms: Symptoms, required: str) -> Verdict:
    # Without a feature that only shortens a pause, the data must still be right.
    if required == STALL and (wrong := {name: symptoms[name] for name in ANOMALIES if name in symptoms}):
        return judge(wrong)
    problem = f"the check did not report '{required}' with the feature off; it reported {list(symptoms)}"
    return Verdict([] if required in symptoms else [problem], depends_on_timing=True)

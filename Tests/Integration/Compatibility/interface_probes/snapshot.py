# SPDX-License-Identifier: Apache-2.0
"""Compares observed lines with a snapshot file, from which lines are removed only by hand."""
import difflib

REPORTED_MAX = 40


def compare(path, observed, update):
    """Prints the differences and returns whether the test passes. With `update`, records the additions."""
    recorded = set(path.read_text(encoding="utf-8").splitlines()) if path.exists() else set()
    missing, added = sorted(recorded - observed), sorted(observed - recorded)
    name = path.stem
    for line in missing[:REPORTED_MAX]:
        similar = difflib.get_close_matches(line, added, n=1, cutoff=0.8)
        print(f"FAIL {name}: removed or changed: {line}" + (f"  (now: {similar[0]})" if similar else ""))
    if missing:
        # Recording now would make the changed form of a line part of the interface.
        print(f"FAIL {name}: {len(missing)} line(s) of {path.parent.name}/{path.name} no longer hold. Programs "
              "may depend on them: restore the behavior, or delete the lines and say so in the changelog.")
    elif added and update:
        path.parent.mkdir(exist_ok=True)
        path.write_text("".join(f"{line}\n" for line in sorted(recorded | observed)), encoding="utf-8")
        print(f"ok {name}: recorded {len(added)} new line(s)")
    elif added:
        for line in added[:REPORTED_MAX]:
            print(f"FAIL {name}: not recorded: {line}")
        print(f"FAIL {name}: {len(added)} new line(s). If they are meant to be supported from now on, run "
              "`Tests/Integration/Compatibility/interface --update` and commit the result.")
    else:
        print(f"ok {name}: {len(recorded)} lines")
    return not missing and (update or not added)

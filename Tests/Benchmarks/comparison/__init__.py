# SPDX-License-Identifier: Apache-2.0
"""The parts of Tests/Benchmarks/compare. Importing this package makes the tests' process helpers importable."""
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROJECT = HERE.parents[2]
# What `prepare` installs, and the results.
CACHE = PROJECT / ".build-compare"

sys.path += [str(HERE.parent),
             *(str(PROJECT / "Tests/Integration" / name) for name in ("Drivers", "HostLoss", "Conformance"))]

# SPDX-License-Identifier: Apache-2.0
"""A lab of several hosts in private network namespaces, for the host loss tests and for Tests/Benchmarks/compare.

Importing this package makes the process helpers of the other integration tests importable.
"""
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent

sys.path += [str(HERE.parents[1] / name) for name in ("Drivers", "Doctor")]

# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Exports HOLDFAST_DAEMON as the Python labs choose it, or exits with 2. Sourced after Tests/Tools/lib.sh.
HOLDFAST_DAEMON=$(PYTHONPATH=${project:?}/Tests/Integration/Drivers python3 -B -c '
import os, sys, topology
try:
    print(os.path.realpath(topology.holdfastd_program()))
except topology.Missing as missing:
    sys.exit(missing)') || exit 2
export HOLDFAST_DAEMON

# SPDX-License-Identifier: Apache-2.0
"""The options of `holdfast init` for the variations of the recommended setup that several sections measure."""
ASYNCHRONOUS = ("--no-durability",)
FAST_FAILOVER_ONLY = (*ASYNCHRONOUS, "--no-host-loss")
# Only the servers start a failover.
OPTED_OUT = (*FAST_FAILOVER_ONLY, "--no-fast-failover", "--no-repoint-replicas")

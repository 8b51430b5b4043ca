# SPDX-License-Identifier: Apache-2.0
"""Chooses the lab for a setup."""
from .cluster_lab import ClusterLab
from .lab import HostLab, Setup
from .sentinel_lab import SentinelLab


def create(setup: Setup) -> HostLab:
    return ClusterLab(setup) if setup.is_cluster else SentinelLab(setup)

# SPDX-License-Identifier: Apache-2.0
"""The runs of the section `delay`, on a lab of several hosts. Takes the rounds and a run's seconds, and prints JSON."""
import json
import sys

from hostlab import labs
from hostlab.lab import Setup

from .durability import INIT_OPTIONS
from .throughput import Target, Workload, interleave

ROUND_TRIP_SECONDS = 0.0015
WORKLOADS = [Workload("SET", 50)]


def main() -> None:
    with labs.create(Setup.for_round(0, is_cluster=False, timeout_milliseconds=30_000)) as lab:
        lab.start_replicated()
        host = lab.add_app_host()
        lab.delay_packets(ROUND_TRIP_SECONDS / 2, jitter=0)
        with lab.network.inside(host):
            targets = [Target(name, lab, lab.start_holdfastd(name, lab.recommended_settings(options)))
                       for name, options in INIT_OPTIONS.items()]
        print(json.dumps(interleave(targets, WORKLOADS, int(sys.argv[1]), float(sys.argv[2]))))


if __name__ == "__main__":
    main()

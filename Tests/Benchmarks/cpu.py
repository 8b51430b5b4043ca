# SPDX-License-Identifier: Apache-2.0
"""CPU time, as the kernel counts it."""
import ctypes
import os
import time


def process_seconds(*processes):
    """What all threads of these processes have used, also those that have ended."""
    total, clock, libc = 0.0, ctypes.c_int(), ctypes.CDLL(None)
    for process in processes:
        if error := libc.clock_getcpuclockid(process.pid, ctypes.byref(clock)):
            raise OSError(error, f"no CPU clock of process {process.pid}")
        total += time.clock_gettime(clock.value)
    return total


def stolen_seconds():
    """How long this machine's cores have waited for the hypervisor: a wait that is measured meanwhile includes it."""
    with open("/proc/stat", encoding="ascii") as file:
        return int(file.readline().split()[8]) / os.sysconf("SC_CLK_TCK")

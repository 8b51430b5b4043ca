# SPDX-License-Identifier: Apache-2.0
"""The contents of redis.conf and sentinel.conf: minimal ones, or the examples in config/."""
import re
from dataclasses import dataclass, field

from topology import MASTER_NAME

from . import PROJECT


@dataclass(frozen=True)
class ServerFiles:
    """The lab appends addresses and directories to these. In both files, the last of two lines wins."""
    redis: str
    sentinel: str
    # The password of the ACL user `holdfast`, by section of holdfastd.yaml.
    passwords: dict[str, str] = field(default_factory=dict)


def minimal(down_after_milliseconds: int) -> ServerFiles:
    """Redis' defaults without persistence, and with a short wait after a failed election."""
    return ServerFiles(
        'save ""\nrepl-diskless-sync-delay 0\n',
        f"sentinel down-after-milliseconds {MASTER_NAME} {down_after_milliseconds}\n"
        f"sentinel failover-timeout {MASTER_NAME} {5 * down_after_milliseconds}\n")


def examples(more_redis: str = "") -> ServerFiles:
    """The example files, with the ACL users enabled.

    The user `default` stays enabled for the benchmark's own checks and for the peers.
    """
    redis = _example("redis", ["user holdfast", "user sentinel", "user replica", "masteruser", "masterauth"])
    sentinel = _example("sentinel", ["user holdfast", "sentinel auth-user", "sentinel auth-pass"])
    sentinel = _replace(sentinel, "^sentinel monitor .*", "")
    passwords = {name: re.findall(r"^user holdfast on >(\S+)", text, re.MULTILINE)[0]
                 for name, text in (("redis", redis), ("sentinel", sentinel))}
    return ServerFiles(redis + more_redis, sentinel, passwords)


def _example(name: str, enabled: list[str]) -> str:
    text = (PROJECT / "config" / f"{name}.conf.example").read_text()
    for directive in enabled:
        text = _replace(text, f"^#({directive} )", r"\1")
    # Redis enters every `dir` that it reads, so a later line cannot override one that does not exist.
    return re.sub(r"^(bind|port|dir) .*", "", text, flags=re.MULTILINE)


def _replace(text: str, pattern: str, replacement: str) -> str:
    text, count = re.subn(pattern, replacement, text, flags=re.MULTILINE)
    if count != 1:
        raise RuntimeError(f"{count} lines of an example file match {pattern!r}; update {__file__}")
    return text

# SPDX-License-Identifier: Apache-2.0
"""The runbooks' shell blocks, by name. A block that is added to a page fails the tests until it has a name here."""
import re
import textwrap
from pathlib import Path
from types import SimpleNamespace

import topology


def _blocks(page, names):
    text = Path(topology.PROJECT, "Sources/Documentation/guides", page).read_text(encoding="utf-8")
    blocks = [textwrap.dedent(block) for block in re.findall(r"(?ms)^ *```\w+\n(.*?)^ *```$", text)]
    if len(blocks) != len(names.split()):
        raise RuntimeError(f"{page} has {len(blocks)} blocks, but {__file__} names {len(names.split())}")
    return SimpleNamespace(**dict(zip(names.split(), blocks, strict=True)))


BACKUP = _blocks("backup.md", """
    back_up_master back_up_cluster check_persistence stop_sentinel stop_and_lock_out install_snapshot install_dump
    override_guard start_node start_sentinel count_keys temporary_daemon temporary_status delete_plain_sessions
    log_out_everybody let_in""")
CHANGES = _blocks("changes.md", "deploy resize replace rotate recover renew change_ca add_tls")
EXISTING_SERVERS = _blocks("existing-servers.md", "install guard traffic")
NODES = _blocks("nodes.md", """
    stop_new_host start_new_host reset_sentinel check_sentinel list_nodes forget_node add_node promote replace_seed
    check_health wait_redundant restart_node switch_master switch_shard restart_sentinel check_replica""")
GUARD = _blocks("guard.md", "setup override settle_sentinel settle_cluster patch list_outdated check show_reason")
README = _blocks("../../../README.md", "demo session journal install app traffic")
UPGRADING = _blocks("../../../.github/CHANGELOG.md", "packages servers daemon_settings guard_settings restart")
WALKTHROUGH = _blocks("walkthrough.md", "prepare generate_sentinel generate_cluster install check reboot settle")

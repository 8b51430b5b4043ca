# SPDX-License-Identifier: Apache-2.0
"""Reads the settings that the manual's framework pages recommend, so that tests run them as they are printed."""
import re
from dataclasses import dataclass
from pathlib import Path

import topology

DIRECTORY = Path(topology.PROJECT, "Sources", "Documentation", "frameworks")
SOCKET = "/run/holdfast/holdfast.sock"
CODE_BLOCK = re.compile(r"^```\w*\n(.*?)^```$", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Section:
    """The text between a heading and the next heading of any level."""
    page: str
    heading: str

    def text(self) -> str:
        page = (DIRECTORY / self.page).read_text(encoding="utf-8")
        found = re.search(rf"^##+ {re.escape(self.heading)}\n(.*?)(?=^##+ |\Z)", page, re.MULTILINE | re.DOTALL)
        if not found:
            raise LookupError(f"{self.page} has no section '{self.heading}'")
        return found[1]

    def code_blocks(self, socket: str) -> list[str]:
        return [block.replace(SOCKET, socket) for block in CODE_BLOCK.findall(self.text())]

    def cluster_settings(self) -> list[str]:
        """Each `cluster.KEY: VALUE` in the text, in the form that holdfastd's --set takes."""
        return [f"{key}={value}" for key, value in re.findall(r"`(cluster\.\w+):\s(\w+)`", self.text())]

# SPDX-License-Identifier: Apache-2.0
"""Checks that the comparison can fail, and that it tolerates the changes that are compatible."""
import contextlib
import io
import tempfile
from pathlib import Path

from . import shapes, snapshot, swift_text
from .client import Value


def _compare(observed, update):
    """Compares with a snapshot of the lines a and b. Returns the verdict and the snapshot's lines afterwards."""
    with tempfile.TemporaryDirectory() as directory, contextlib.redirect_stdout(io.StringIO()):
        path = Path(directory, "subject.txt")
        path.write_text("a\nb\n")
        return snapshot.compare(path, set(observed), update), "".join(path.read_text().split())


def _keeps_declaration(old, new):
    return set(swift_text.facts(old)) <= set(swift_text.facts(new))


def _keeps_reply(old, new):
    return set(shapes.by_position(Value("array", old))) <= set(shapes.by_position(Value("array", new)))


def run():
    identifier, handle = Value("bulk", "a" * 64), Value("bulk", "b" * 24)
    function = "func get(_ id: ID, wait: Duration = .seconds(1)) async throws -> [UInt8]"
    checks = {
        "an unchanged interface passes": _compare("ab", False) == (True, "ab"),
        "a missing line fails": _compare("a", False) == (False, "ab"),
        "an unrecorded line fails": _compare("abc", False) == (False, "ab"),
        "--update records an addition": _compare("abc", True) == (True, "abc"),
        "--update does not accept a change": _compare("ac", True) == (False, "ab"),
        "a longer reply is a break": not _keeps_reply([identifier], [identifier, handle]),
        "a reordered reply is a break": not _keeps_reply([identifier, handle], [handle, identifier]),
        "deprecation is compatible": _keeps_declaration(
            function, f'@available(*, deprecated, renamed: "read(_:wait:)") {function}'),
        "a parameter name is private": _keeps_declaration(function, function.replace("_ id", "_ session")),
        "a new label is a break": not _keeps_declaration(function, function.replace("wait", "timeout")),
        "a lost default is a break": not _keeps_declaration(function, function.replace(" = .seconds(1)", "")),
        "a computed property can replace a constant": _keeps_declaration("let a: Int", "var a: Int { get set }"),
        "a lost setter is a break": not _keeps_declaration("var a: Int", "var a: Int { get }"),
    }
    for name, holds in checks.items():
        if not holds:
            print(f"FAIL self-test: {name}")
    return all(checks.values())

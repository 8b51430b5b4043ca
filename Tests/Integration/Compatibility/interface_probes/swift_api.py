# SPDX-License-Identifier: Apache-2.0
"""The public declarations of the library products."""
import json
import re
import shutil
import subprocess
from pathlib import Path

from . import swift_text
from .lab import PROJECT, TIMEOUT_SECONDS

# The compiler adds these conformances by itself, and which of them it lists depends on its version.
IMPLICIT = {"BitwiseCopyable", "Copyable", "Escapable", "SendableMetatype"}
# The options of a module's build that are needed to load it again.
LOAD_OPTIONS = {"-I", "-Xcc", "-module-cache-path", "-sdk", "-target"}


def _library_modules():
    manifest = (PROJECT / "Package.swift").read_text()
    targets = re.findall(r"\.library\([^)]*?targets:\s*\[(.*?)\]", manifest, re.DOTALL)
    return sorted({name for names in targets for name in re.findall(r'"(\w+)"', names)})


def _trait_gated_sources(module):
    """Returns the module's sources if they compile only with a package trait, which a default build leaves off."""
    traits = re.findall(r'\.trait\(\s*name: "(\w+)"', (PROJECT / "Package.swift").read_text())
    texts = [path.read_text() for path in sorted(PROJECT.glob(f"Sources/*/{module}/**/*.swift"))]
    return texts if any(f"\n#if {trait}\n" in text for text in texts for trait in traits) else []


def _symbol_graphs(module, directory):
    """Extracts the graphs from the built module. Reusing the build's options also reuses its Clang module cache."""
    plan = json.loads((PROJECT / ".build/debug/description.json").read_text())
    command = next(each for each in plan["swiftCommands"].values()
                   if each["moduleName"] == module and not each["importPath"].endswith("-tool"))
    options, arguments = [], iter(command["otherArguments"])
    for argument in arguments:
        if argument in LOAD_OPTIONS:
            options += [argument, next(arguments)]
    tool = "swift-symbolgraph-extract"
    tool = shutil.which(tool, path=Path(command["executable"]).parent) or tool
    directory.mkdir()
    result = subprocess.run(
        [tool, "-module-name", module, "-I", command["importPath"], *options, "-skip-synthesized-members",
         "-skip-inherited-docs", "-output-dir", directory],
        capture_output=True, text=True, timeout=4 * TIMEOUT_SECONDS, check=False)
    if result.returncode != 0:
        raise RuntimeError(f"cannot load {module}; run `swift build` first: {result.stderr[:500]}")
    return [json.loads(path.read_text()) for path in directory.glob("*.symbols.json")]


def _graph_facts(graphs):
    symbols = {symbol["identifier"]["precise"]: symbol for graph in graphs for symbol in graph["symbols"]
               if "::SYNTHESIZED::" not in symbol["identifier"]["precise"]}
    for symbol in symbols.values():
        *owners, name = symbol["pathComponents"]
        # Property wrappers generate these, in a form that depends on the toolchain.
        if name.startswith("$"):
            continue
        facts = swift_text.facts("".join(part["spelling"] for part in symbol["declarationFragments"]))
        yield from ((".".join(owners), fact) for fact in facts)

    relations = [relation for graph in graphs for relation in graph["relationships"] if relation["source"] in symbols]
    defaulted = {relation["target"] for relation in relations if relation["kind"] == "defaultImplementationOf"}
    required = {}
    for relation in relations:
        path = symbols[relation["source"]]["pathComponents"]
        if relation["kind"] in ("conformsTo", "inheritsFrom"):
            target = symbols.get(relation["target"])
            name = target["pathComponents"][-1] if target else relation.get("targetFallback", "").split(".")[-1]
            if name and name not in IMPLICIT:
                yield ".".join(path), f"conforms to {name}"
        elif relation["kind"] == "requirementOf" and relation["source"] not in defaulted:
            required.setdefault(".".join(path[:-1]), []).append(path[-1])
    # One line per protocol, because a new requirement without a default breaks every conforming type.
    for protocol, names in required.items():
        yield protocol, f"requires {' '.join(sorted(names))}"


def declarations(lab):
    for module in _library_modules():
        if texts := _trait_gated_sources(module):
            facts = [fact for text in texts for fact in swift_text.scan(text)]
        else:
            facts = _graph_facts(_symbol_graphs(module, lab.directory / f"symbols-{module}"))
        yield from (f"{module}{'.' if owner else ''}{owner}: {fact}" for owner, fact in facts)

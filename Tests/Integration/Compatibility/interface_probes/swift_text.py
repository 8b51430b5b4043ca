# SPDX-License-Identifier: Apache-2.0
"""Reduces the text of a Swift declaration to what callers depend on.

Attributes, parameter names, default values and type qualifiers are removed. They either do not affect callers, like
@available, or may be printed differently by different toolchains, like @Sendable.
"""
import re

IGNORED = re.compile(
    r'@(?:available\((?:"(?:[^"\\]|\\.)*"|[^()"])*\)|inline\(\w+\)|_\w+(?:\([^()]*\))?|'
    r'(?:inlinable|usableFromInline|discardableResult|frozen|preconcurrency|Sendable|TaskLocal)\b)\s*|'
    r'\b(?:public|final|indirect|convenience|nonisolated(?:\(\w+\))?|borrowing|consuming|sending|__owned|__shared|'
    r'any)\s+')
TYPE_KEYWORD = re.compile(r"(actor|class|enum|protocol|struct) (\w+)")


def split_outside_brackets(text, separator):
    parts, depth, start = [], 0, 0
    # Strings and arrows are matched so that the brackets in them are skipped.
    for token in re.finditer(r'"(?:[^"\\]|\\.)*"|->|\.\.<|<<|==|\s[<>]=?\s|.', text):
        if depth == 0 and token[0] == separator:
            parts.append(text[start:token.start()].strip())
            start = token.end()
        depth += (token[0] in "([{<") - (token[0] in ")]}>") if len(token[0]) == 1 else 0
    return [*parts, text[start:].strip()]


def _split_parameters(text):
    """Returns the text before, inside and after the first pair of parentheses."""
    start, depth = text.index("("), 0
    for token in re.finditer(r'"(?:[^"\\]|\\.)*"|[()]', text[start:]):
        depth += (token[0] == "(") - (token[0] == ")")
        if depth == 0:
            return text[:start], text[start + 1:start + token.start()], text[start + token.end():]
    raise ValueError(f"unbalanced parentheses in: {text}")


def _tidy(text):
    return re.sub(r"\b(?:[A-Z]\w*\.)+(?=[A-Z])(?!Type\b)", "", text).strip()


def facts(declaration):
    """Returns the signature, followed by one line for each capability that may be added but not removed."""
    text = IGNORED.sub("", " ".join(declaration.split()))
    if match := TYPE_KEYWORD.match(text):
        return [match[0] + re.match(r"(<.*?>)?", text[match.end():])[0]]
    text, _, accessors = text.partition(" { get")
    is_settable = "set" in accessors
    extras = []
    if match := re.match(r"(static )?(let|var) ", text):
        is_settable = is_settable or (match[2] == "var" and not accessors)
        text = f"{match[1] or ''}var {split_outside_brackets(text[match.end():], '=')[0]}"
    elif "(" in text and not text.startswith("typealias"):
        head, inside, tail = _split_parameters(text)
        parameters = []
        for index, parameter in enumerate(filter(None, split_outside_brackets(inside, ","))):
            parameter, *default = split_outside_brackets(parameter, "=")
            parameters.append(re.sub(r"^(\S+) \w+:", r"\1:", parameter))
            if default:
                extras.append(f"parameter {index + 1} has a default")
        text = f"{head}({', '.join(parameters)}){tail}"
    signature = _tidy(text)
    return [signature, *(f"{signature} | {extra}" for extra in extras + ["settable"] * is_settable)]


def scan(source):
    """Yields (owner, fact) for the public declarations of a source file that swift-format has laid out."""
    owners = []  # (indentation, name) of the enclosing types and extensions
    lines = iter(line for line in source.splitlines() if line.strip() and not line.lstrip().startswith(("//", "#")))
    for line in lines:
        indentation = len(line) - len(line.lstrip())
        if line.strip() != "{":
            owners = [owner for owner in owners if owner[0] < indentation]
        owner = ".".join(name for _, name in owners)
        is_public = re.match(r"\s*(@\w+(\(.*\))? )*public ", line)
        text = line.strip()
        while is_public and (text.count("(") > text.count(")") or text.endswith((",", ":"))):
            text += " " + next(lines).strip()
        head = split_outside_brackets(text, "{")[0]
        if match := re.match(r"(extension|actor|class|enum|protocol|struct) ([\w.]+)", IGNORED.sub("", head)):
            owners.append((indentation, match[2]))
            if is_public and match[1] in ("enum", "protocol"):
                raise ValueError(f"cannot list the implicitly public members of: {head}; extend swift_text.scan")
            if is_public or match[1] == "extension":
                for inherited in split_outside_brackets(head.partition(" where ")[0], ":")[1:]:
                    for name in split_outside_brackets(inherited, ","):
                        yield ".".join(name for _, name in owners), f"conforms to {name}"
        if is_public:
            is_computed = head != text and " var " in head and "=" not in head
            yield from ((owner, fact) for fact in facts(head + " { get }" * is_computed))

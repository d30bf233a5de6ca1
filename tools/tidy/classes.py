#!/usr/bin/env python3
"""Keeps classes small, and the READMEs of server/ complete. Reads the text of the sources; needs no compiler.

- A class has at most DATA_MEMBERS_MAX non-static data members.
- A class spans at most FILES_MAX files: the one that defines it, and those that define its functions.
- In server/node, only tests and the sources that define Node's functions include node.h, so other classes do not depend on Node.
- The README of a folder under server/ names each file stem of the folder in backticks. Tests are excepted. A sub-folder
  without a README belongs to the README above it.

Plain structs of settings or counters are exempt if all their members are public and all their functions are const.

Prints one line per finding, and exits with code 1 if there are any.
"""

import dataclasses
import pathlib
import re
import sys
from collections.abc import Iterator

import layers

DATA_MEMBERS_MAX = 40
FILES_MAX = 4
NODE_HEADER = "server/node/node.h"
NODE_CLASS = ("fairlead", "node", "Node")

# Matches comments, preprocessor lines and literals. Numbers are included because 1'000 contains a quote.
NOT_CODE = re.compile(
    r"""//[^\n]*|/\*.*?\*/|^[ \t]*\#(?:\\\n|[^\n])*|\bR"([^(\s]*)\(.*?\)\1"|"(?:\\.|[^"\\])*"|\b\d[\w']*|'(?:\\.|[^'\\])*'""",
    re.DOTALL | re.MULTILINE,
)
OPERATOR = re.compile(r"\boperator\b\s*(?:\(\))?[^(;]*")
ACCESS = re.compile(r"\b(public|protected|private)\s*:(?!:)")
DECORATION = re.compile(r"\b(?:alignas|decltype|__attribute__)\s*\(\)|\btemplate\b|\[\]")
NAMESPACE = re.compile(r"(?:inline )?(?:namespace|extern) ?([\w:]*) ?\{")
CLASS = re.compile(r"(class|struct|union) ?((?:\w+::)*\w*)(?: final)? ?(?::[^{]*)?\{")
FUNCTION = re.compile(r"[^=({]*?((?:\w+::)*)~?\w+ ?\(\)(?! ?\()")
NO_DATA = re.compile(r"(?:using|typedef|friend|static_assert)\b|[^=]*\bstatic\b|(?:class|struct|union) \w+$|enum\b.*\}$")

Name = tuple[str, ...]


@dataclasses.dataclass
class Class:
    name: Name
    path: str
    files: set[str]
    plain: bool
    data_members: int = 0


def simplify(text: str) -> str:
    """Returns the declaration on one line, without template arguments and attributes."""
    count = 1
    while count:
        text, count = re.subn(r"(?<!<)<[^<>=]*>|(?<=template )<[^<>]*>", "", text)
    return " ".join(DECORATION.sub(" ", text).split())


def declarations(code: str) -> Iterator[tuple[str, str]]:
    """Yields each declaration in a scope with its brackets emptied, and the contents of its first pair of braces."""
    text, body, depth, start = "", "", 0, 0
    for match in re.finditer(r"[][(){};]", code):
        mark = match.group()
        if mark in "([{":
            if depth == 0:
                text, start = text + code[start : match.end()], match.end()
            depth += 1
            continue
        if mark != ";":
            depth -= 1
        if depth > 0:
            continue
        if mark == "}" and "}" not in text:
            body = code[start : match.start()]
        text += code[start : match.start()] if mark == ";" else mark
        start = match.end()
        if mark == ";" or (mark == "}" and ends_with_brace(text, code[start:])):
            yield simplify(text), body
            text = body = ""


def ends_with_brace(text: str, rest: str) -> bool:
    """Returns whether this brace closes a namespace or function, as opposed to a class or a member initializer."""
    text = simplify(text)
    return bool(NAMESPACE.match(text) or (FUNCTION.match(text) and not re.match(r"\s*[,{]", rest)))


class Classes:
    """Parses C++ sources and collects their classes."""

    def __init__(self, sources: dict[str, str]) -> None:
        self.all: list[Class] = []
        self._definitions: set[tuple[Name, str]] = set()  # class name and file of each out-of-line member function
        for path, text in sources.items():
            self._read_namespace(path, (), OPERATOR.sub("operator", NOT_CODE.sub(" ", text)))
        for name, path in self._definitions:
            for one in self.all:
                # Classes of different .cc files may have the same name.
                if one.name == name and one.path.endswith(".h"):
                    one.files.add(path)

    def _read_namespace(self, path: str, scope: Name, code: str) -> None:
        for text, body in declarations(code):
            if match := NAMESPACE.match(text):
                self._read_namespace(path, within(scope, match[1]), body)
            elif match := CLASS.match(text):
                self._read_class(path, scope, match, body)
            elif (match := FUNCTION.match(text)) and match[1]:
                self._definitions.add((within(scope, match[1]), path))

    def _read_class(self, path: str, scope: Name, head: re.Match[str], code: str) -> None:
        one = Class(within(scope, head[2] or "unnamed"), path, {path}, plain=head[1] != "class")
        self.all.append(one)
        for labelled, body in declarations(code):
            if set(ACCESS.findall(labelled)) - {"public"}:
                one.plain = False
            text = ACCESS.sub("", labelled).strip()
            if match := CLASS.match(text):
                self._read_class(path, one.name, match, body)
                text = text.partition("}")[2]
            if not text or NO_DATA.match(text):
                continue
            if match := FUNCTION.match(text):
                one.plain &= text[match.end() :].startswith(" const")
            else:
                one.data_members += text.count(",") + 1


def within(scope: Name, qualified: str) -> Name:
    return scope + tuple(part for part in qualified.split("::") if part)


def is_test(path: str) -> bool:
    return layers.is_test(path) or "fuzz" in pathlib.PurePath(path).stem.split("_")


def check_sizes(classes: list[Class]) -> Iterator[str]:
    for one in classes:
        if one.plain:
            continue
        where = f"{one.path}: {one.name[-1]}"
        if one.data_members > DATA_MEMBERS_MAX:
            yield f"{where} has {one.data_members} data members, more than {DATA_MEMBERS_MAX}"
        if len(one.files) > FILES_MAX:
            names = ", ".join(sorted(pathlib.PurePath(path).name for path in one.files))
            yield f"{where} spans {len(one.files)} files, more than {FILES_MAX}: {names}"


def check_node_includes(sources: dict[str, str], classes: list[Class]) -> Iterator[str]:
    own = {"server/node/node.cc"}.union(*(one.files for one in classes if one.name == NODE_CLASS))
    for path, text in sources.items():
        if not path.startswith("server/node/") or path in own or is_test(path):
            continue
        if any((match := layers.INCLUDE.match(line)) and match[2] == NODE_HEADER for line in text.splitlines()):
            yield f"{path}: only Node's own sources and tests may include {NODE_HEADER}"


def check_readmes(sources: dict[str, str], files: dict[str, str]) -> Iterator[str]:
    stems: dict[str, set[str]] = {}
    for path in (pathlib.PurePath(p) for p in sources if p.startswith("server/") and not is_test(p)):
        folder = path.parent
        while len(folder.parts) > 2 and f"{folder}/README.md" not in files:
            folder = folder.parent
        stems.setdefault(f"{folder}/README.md", set()).add(path.stem)
    for readme, parts in sorted(stems.items()):
        named = {pathlib.PurePath(span).stem for span in re.findall(r"`([\w/.]+)`", files.get(readme, ""))}
        if missing := sorted(parts - named):
            yield f"{readme}: does not name {', '.join(missing)}"


def check(files: dict[str, str]) -> tuple[list[str], int]:
    """Takes a map from paths to contents, and returns the findings and the number of classes."""
    sources = {path: text for path, text in files.items() if path.endswith((".h", ".cc"))}
    classes = Classes(sources).all
    found = [*check_sizes(classes), *check_node_includes(sources, classes), *check_readmes(sources, files)]
    return found, sum(not one.plain for one in classes)


def main() -> int:
    root = pathlib.Path(__file__).resolve().parents[2]
    paths = [path for path in layers.tracked_files(root) if path.endswith((".h", ".cc", "/README.md"))]
    found, classes = check({path: (root / path).read_text() for path in paths})
    for line in found:
        print(line)
    print(f"{classes} classes, {len(found)} findings")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

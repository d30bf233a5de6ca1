#!/usr/bin/env python3
"""man_pages.py DIRECTORY MANUAL [EMULATOR...] PROGRAM: writes a man page from the --help of a program and of all its commands.

MANUAL is the directory in which the manual will be installed.
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

# The summary of each program, and its page in the manual.
PROGRAMS = {
    "fairlead": ("replicated, etcd-compatible key-value store", "configure.md"),
    "fairleadctl": ("command-line client for Fairlead and etcd", "fairleadctl.md"),
    "kubectl-fairlead": ("inspect and operate Fairlead clusters on Kubernetes", "kubernetes/kubectl.md"),
    "fairlead-operator": ("Kubernetes operator for Fairlead", "kubernetes/README.md"),
}
COMMAND_LIST = re.compile(r"^(?:\w[\w ]* Commands|Subcommands):\n((?:  .*\n)+)", re.MULTILINE | re.IGNORECASE)
GLOBAL_FLAGS = re.compile(r"^Global Flags:\n(?:  .*\n)+", re.MULTILINE)
HELP_HINT = re.compile(r"""^(?:Use "fairleadctl .*|'kubectl fairlead --help' .*)\n| Use `.* --help` to see subcommands""", re.MULTILINE)
ESCAPES = str.maketrans({"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", '"': r"\(dq", "~": r"\(ti", "^": r"\(ha"})


def escape(text: str) -> str:
    return r"\&" + text.translate(ESCAPES)


def output(program: list[str], *args: str) -> str:
    if args[0] == "local":  # Under an emulator, the operator cannot start this program.
        program, args = [*program[:-1], str(Path(program[-1]).with_name("fairlead-local"))], args[1:]
    text = subprocess.run(
        [*program, *args],
        env={"PATH": os.environ["PATH"]},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        check=True,
    ).stdout
    return re.sub(r"^(Usage: )?/.*/(?=fairlead-)", r"\1", text, flags=re.MULTILINE)  # CLI11 prints the program's path.


def help_texts(program: list[str], *command: str) -> Iterator[tuple[str, str]]:
    """Yields the name and help text of a command and of all commands below it."""
    text = output(program, "options") if command == ("options",) else output(program, *command, "--help")
    yield " ".join(command), HELP_HINT.sub("", GLOBAL_FLAGS.sub("", text) if len(command) > 1 else text)
    listed = re.findall(r"^  ([a-z][\w-]*)", "".join(COMMAND_LIST.findall(text)), re.MULTILINE)
    mentioned = [] if command else re.findall(r"(?:See|:) fairlead\w* ([a-z][\w -]*) --help$", text, re.MULTILINE)
    for name in listed + mentioned:
        yield from help_texts(program, *command, *name.split())


def roff(text: str) -> Iterator[str]:
    """Formats headings, lists of flags or commands, examples and paragraphs."""
    heading, item_indent, in_list = "", 0, False
    for line in text.expandtabs(4).strip().splitlines():
        words, indent = line.strip(), len(line) - len(line.lstrip())
        is_flag = indent <= 10 and re.match(r"--?\w", words) and (indent != 4 or not item_indent)
        if not words:
            item_indent = 0
            yield ".PP"
        elif re.fullmatch(r"[A-Za-z][\w /()-]{,40}:", line):
            heading, item_indent = line.lower(), 0
            in_list = heading.endswith(("commands:", "positionals:", "usage:"))
            yield f".PP\n.I {escape(line)}"
        elif not indent:
            yield (".PP\n" if item_indent or line.startswith("Usage: ") else "") + escape(line)
            item_indent = 0
        elif is_flag or (in_list and indent == 2):
            term, *description = re.split(" +" if heading.endswith("commands:") else "(?<!,) {2,}(?! |--)", words, maxsplit=1)
            item_indent = indent
            yield from (".TP", f".B {escape(term)}", *map(escape, description))
        elif item_indent:
            yield (".br\n" if re.match(r"\w+=", words) else "") + escape(words)
        else:
            yield f".nf\n{escape(line)}\n.fi"


def page(name: str, program: list[str], manual: str) -> Iterator[str]:
    summary, manual_page = PROGRAMS[name]
    (version,) = re.findall(r'kFairleadVersion = "(.*)"', (Path(__file__).resolve().parents[1] / "base/version.h").read_text())
    (_, description), *commands = help_texts(program)
    yield f'.TH {name.upper()} 1 "" "Fairlead {version}" "Fairlead Manual"\n.nh\n.ad l\n.SH NAME\n{name} \\- {summary}'
    yield f".SH SYNOPSIS\n.B {escape(name)}\n[\\fIcommand\\fR] [\\fIflags\\fR]\n.SH DESCRIPTION"
    yield from roff(description)
    yield ".SH COMMANDS"
    for command, text in commands:
        yield f".SS {escape(f'{name} {command}')}"
        yield from roff(text)
    yield ".SH SEE ALSO\n" + ",\n".join(f".BR {escape(other)} (1)" for other in PROGRAMS if other != name)
    yield f".PP\nThe manual:\n.I {escape(f'{manual}/docs/{manual_page}')}"


def main() -> None:
    directory, manual, *program = sys.argv[1:]
    name = Path(program[-1]).name
    Path(directory).mkdir(parents=True, exist_ok=True)
    Path(directory, f"{name}.1").write_text("\n".join(page(name, program, manual)) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()

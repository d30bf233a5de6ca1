#!/usr/bin/env python3
"""Reports words that etcd's and Kubernetes' users would not search for, in all lines of new files and in new lines of old files."""

import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

import layers
import new_files

# The files that the linters skip may keep the lines that they had at this commit.
BASELINE = "bdda14e"
# Each pattern, and what to write instead.
WORDS = {
    "anew|afresh": "again",
    "mend(s|ed|ing)?": "fix",
    "farewell": "close_notify or GOAWAY",
    "(go|goes|went) on": "continue",
    "judge[sd]?": "check or validate",
    "verdicts?": "result",
    "believe[sd]?": "trust or assume",
    "(stops?|stopped|ends?) in order": "shut down gracefully",
    "to see to": "warning",
    "of (ours|theirs)": "Fairlead's or etcd's",
    "(an|another|own|new|old) authority": "CA",
    "shows? (a|no|its) certificate": "present a certificate",
}
PATTERN = re.compile("|".join(rf"\b(?P<w{i}>{word})\b" for i, word in enumerate(WORDS)), re.IGNORECASE)
# Old files declare these names and keep them, so new code has to use them.
OLD_NAMES = re.compile(r"peer::Verdict|\bjudge(\(|\.(h|cc))|\.judge\b")
# These files quote the words, or record what earlier releases print or send.
SKIPPED = re.compile(r"tools/tidy/words|server/peer/wire_text|e2e/released/\w+/|fuzz/corpus/")
# A comment with these words marks a line whose text is stored or hashed, and so cannot change.
FROZEN = "frozen text"


def check_text(name: str, text: str, allowed: set[str]) -> Iterator[str]:
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() not in allowed and FROZEN not in line and (match := PATTERN.search(OLD_NAMES.sub("", line))):
            instead = list(WORDS.values())[int(str(match.lastgroup)[1:])]
            yield f'{name}:{number}: instead of "{match[0]}", write: {instead}'


def check(root: pathlib.Path, since: str, baseline: str) -> Iterator[str]:
    new = set(new_files.new_files(root, since))
    found = subprocess.run(["git", "grep", "-hIiE", "|".join(WORDS), baseline], cwd=root, stdout=subprocess.PIPE, text=True, check=False)
    old_lines = {line.strip() for line in found.stdout.splitlines()}
    for name in layers.tracked_files(root):
        if not SKIPPED.match(name):
            yield from check_text(name, (root / name).read_text(errors="replace"), set() if name in new else old_lines)


if __name__ == "__main__":
    findings = list(check(new_files.ROOT, new_files.SINCE, BASELINE))
    print(*findings, f"{len(findings)} findings", sep="\n")
    sys.exit(1 if findings else 0)

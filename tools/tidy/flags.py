#!/usr/bin/env python3
"""Checks that every flag in docs/flags.md has a test that exists, and that few flags have no effect.

The flag tables of server/config name each flag's test as "FILE: WORDS", where the words occur in that file. "e2e/conformance: TestName"
is one of etcd's own tests. server/config/options_test.cc compares the page's defaults and states with those tables.
"""

import collections
import pathlib
import re
import sys

NOT_NEEDED_MAX = 15
TABLES = "server/config/flags.cc", "server/config/sub_command.cc"
ROW = re.compile(r"^\| `--([a-z0-9-]+)` \|.*?\| (works|not needed|refused|missing) \|", re.MULTILINE)
STRING = r'"(?:[^"\\]|\\.)*"'
# The name of a flag, its kind, its field, its help text and, if there is one, its test.
ENTRY = re.compile(rf'"([a-z0-9-]+)",\s+(?:Value)?Kind::\w+,[^"]+(?:{STRING}\s*)+(?:,\s*({STRING}))?')


def check_test(test, read):
    """Returns what is wrong with a reference to a test, or None."""
    where, _, words = test.partition(": ")
    if not words:
        return "no test"
    if where == "e2e/conformance":
        return None if re.fullmatch(r"Test\w+", words) else f"{words} is not a valid test name"
    if (text := read(where)) is None:
        return f"there is no {where}"
    return None if words in text else f"{where} has no test '{words}'"


def findings(page, tables, read):
    rows, entries = ROW.findall(page), ENTRY.findall(tables)
    out = [f"--{flag}: {error}" for flag, test in entries if (error := check_test(test[1:-1].replace('\\"', '"'), read))]
    # A member and the proxies can have flags of the same name, each with its own test.
    unmatched = collections.Counter(flag for flag, _ in rows) - collections.Counter(flag for flag, _ in entries)
    out += [f"--{flag}: not found in the flag tables" for flag in unmatched]
    if (not_needed := sum(state == "not needed" for _, state in rows)) > NOT_NEEDED_MAX:
        out.append(f"{not_needed} flags are not needed here, and at most {NOT_NEEDED_MAX} may be")
    if not rows:
        out.append("the page has no rows")
    return len(rows), out


def main():
    root = pathlib.Path(__file__).resolve().parents[2]

    def read(name):
        path = root / name
        return path.read_text() if path.is_file() else None

    rows, found = findings(read("docs/flags.md"), "".join(map(read, TABLES)), read)
    for line in found:
        print(line)
    print(f"{rows} flags, {len(found)} findings")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

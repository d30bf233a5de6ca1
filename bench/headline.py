#!/usr/bin/env python3
"""headline.py [--write]: checks that the README's figures match the benchmark report, or updates them."""
import json
import pathlib
import re
import sys

from report import THEM, US, share

ROOT = pathlib.Path(__file__).resolve().parents[1]
REPORT, README = ROOT / "docs/performance/report.json", ROOT / "README.md"
PLACE = re.compile(r"(<!-- figures: [^\n]*-->\n).*?(<!-- end of figures -->)", re.S)


def lines(medians: dict[str, dict[str, dict[str, float]]]) -> str:
    def ratio(scenario: str, column: str) -> str:
        return share(medians[scenario][US][column] / medians[scenario][THEM][column])
    return (f"- A put costs {ratio('put-3-256', 'cpu_us_per_op')} of etcd's CPU time (three members, 256 requests in flight).\n"
            f"- A million keys take {ratio('memory', 'anonymous_after_load_bytes')} of etcd's memory.\n")


def right_text() -> str:
    figures = lines(json.loads(REPORT.read_text())["medians"])
    text, places = PLACE.subn(lambda m: m[1] + figures + m[2], README.read_text())
    if places != 1:
        raise ValueError("README.md has no place for the figures")
    return text


def write() -> None:
    README.write_text(right_text())


def main() -> int:
    if "--write" in sys.argv:
        write()
    elif right_text() != README.read_text():
        print("README.md does not match docs/performance/report.json: run bench/headline.py --write")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

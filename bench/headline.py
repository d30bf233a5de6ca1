#!/usr/bin/env python3
"""headline.py [--write]: checks that the report, its charts and the README's figures match report.json, or rewrites them."""
import json
import math
import pathlib
import re
import sys
from typing import NamedTuple

import bounds_report
import report
import svg
from report import MIB, THEM, US

ROOT = pathlib.Path(__file__).resolve().parents[1]
DIRECTORY = "docs/performance"
REPORT, CHART = ROOT / DIRECTORY / "report.json", f"{DIRECTORY}/headline.svg"
PLACE = re.compile(r"(<!-- figures: [^\n]*-->\n).*?(<!-- end of figures -->)", re.S)


class Reason(NamedTuple):
    """A figure for which lower is better."""
    sentence: str
    title: str
    scenario: str
    column: str
    unit: str
    divisor: int = 1


REASONS = [
    Reason("**{} times less CPU** for a write to a busy cluster of three members.", "CPU per write", "put-3-256", "cpu_us_per_op", "µs"),
    Reason("**{} times less memory** for a million keys.", "Memory, 1M keys", "memory", "anonymous_after_load_bytes", "MiB", MIB),
    Reason("**{} times lower watch latency** at the 99th percentile, with 1,000 watchers.",
           "Watch latency, p99", "watch-1", "p99_ms", "ms"),
    Reason("**{} times faster restarts** of a member with a million keys.", "Restart, 1M keys", "memory", "restart_seconds", "s"),
]


def times(ratio: float) -> str:
    """Rounds down, so that the README never claims more than was measured."""
    if ratio < 1.1:
        raise ValueError(f"a ratio of {ratio:.2f} is not an advantage over etcd: change REASONS in bench/headline.py")
    return f"{math.floor(ratio) if ratio >= 5 else math.floor(ratio * 10) / 10:g}"


def files() -> dict[str, str]:
    """Returns the text of each file that is generated from the stored measurements, by its path in the repository."""
    stored = json.loads(REPORT.read_text())
    facts, table = stored["facts"], report.medians(stored["rows"])
    block, panels = "", []
    for reason in REASONS:
        values = {name: table[reason.scenario][name][reason.column] / reason.divisor for name in (US, THEM)}
        block += f"- {reason.sentence.format(times(values[THEM] / values[US]))}\n"
        panels.append((reason.title, reason.unit, values))
    block += f"\n[![CPU, memory, watch latency and restart time of Fairlead and etcd]({CHART})]({DIRECTORY}/report.md)\n"
    readme, places = PLACE.subn(lambda m: m[1] + block + m[2], (ROOT / "README.md").read_text())
    if places != 1:
        raise ValueError("README.md has no place for the figures")
    caption = f"Lower is better. Fairlead {facts[US].split()[0]} and etcd {facts[THEM]} on the same {facts['machine'].split(',')[0]}."
    texts = report.files(stored["rows"], facts, bounds_report.section(table), stored["duets"])
    return {"README.md": readme, CHART: svg.card(caption, panels), **{f"{DIRECTORY}/{name}": text for name, text in texts.items()}}


def outdated() -> list[str]:
    return [name for name, text in files().items() if not (ROOT / name).exists() or (ROOT / name).read_text() != text]


def main() -> int:
    if "--write" in sys.argv:
        report.write(ROOT, files())
    elif names := outdated():
        print(f"out of date: {', '.join(names)}; run bench/headline.py --write")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

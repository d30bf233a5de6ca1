#!/usr/bin/env python3
"""headline.py [--write]: checks that the report, its charts and the README's figures match the stored rounds, or rewrites them."""

import math
import pathlib
import re
import sys
from statistics import median
from typing import NamedTuple

import report
import stored
import svg
from figures import MIB, THEM, US, Row, ratios, rounds_of

ROOT = pathlib.Path(__file__).resolve().parents[2]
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
    Reason("**{} times less CPU** for a write to a busy cluster of three members", "CPU per write", "put-3-256", "cpu_us_per_op", "µs"),
    Reason("**{} times shorter gap in writes** when the leader's process dies", "Failover", "failover", "gap_ms", "ms"),
    Reason("**{} times less memory** for a million keys, after a restart", "Memory", "memory", "anonymous_after_restart_bytes", "MiB", MIB),
    Reason("**{} times lower watch latency** at the 99th percentile, with 1,000 watchers", "Watch p99", "watch-1", "p99_ms", "ms"),
    Reason("**{} times faster restarts** of a member with a million keys", "Restart", "memory", "restart_seconds", "s"),
]
KUBERNETES_REASONS = {  # by the unit of a target in kubernetes.json
    "nodes": "**{} times as many Kubernetes nodes** in a replay of their requests",
    "µs": "**{} times less CPU** per write in Kubernetes' mix of requests",
    "MB": "**{} times less disk space** for Kubernetes objects",
}
ADVANTAGE_MIN = 1.1


def times(ratio: float) -> str:
    """Rounds down, so that the README never claims more than was measured."""
    return f"{math.floor(ratio) if ratio >= 5 else math.floor(ratio * 10) / 10:g}"


def claim(sentence: str, advantage: float, rounds: list[float]) -> str:
    """Returns a line of the README, or nothing if there is no advantage over etcd."""
    spread = f"range: {times(min(rounds))} to {times(max(rounds))}" if len(rounds) > 1 else "measured once"
    return f"- {sentence.format(times(advantage))} ({spread}).\n" if advantage >= ADVANTAGE_MIN else ""


def kubernetes_claims(targets: list[Row]) -> str:
    """Of several targets with the same unit, the one with the smallest advantage counts."""
    lines = ""
    for unit, sentence in KUBERNETES_REASONS.items():
        # A search that did not find etcd's limit overstates the ratio.
        usable = [
            t
            for t in targets
            if (t["unit"], t["reference_name"]) == (unit, THEM) and t["reference"] and t["ratio"] and "not reached" not in t["target"]
        ]
        found = [
            (t["ratio"], ratios(t["fairlead"], t["reference"])) if "least" in t else (1 / t["ratio"], ratios(t["reference"], t["fairlead"]))
            for t in usable
        ]
        if found:
            capped = any("pods stored" in t["target"] for t in usable)
            lines += claim(sentence + (", with only a part of the pods stored" if capped else ""), *min(found))
    return lines


def files(source: pathlib.Path = REPORT.parent) -> dict[str, str]:
    """Returns the text of each file that is generated from the stored measurements, by its path in the repository."""
    measured, kubernetes = stored.read(source), stored.kubernetes_targets(source)
    block, panels = kubernetes_claims(kubernetes), []
    for reason in REASONS:
        values = {
            name: [value / reason.divisor for value in rounds_of(measured["rows"], reason.scenario, name, reason.column)]
            for name in (US, THEM)
        }
        if all(values.values()):
            block += claim(reason.sentence, median(values[THEM]) / median(values[US]), ratios(values[THEM], values[US]))
            panels.append((reason.title, reason.unit, values))
    block += (
        f"\n[![Chart of Fairlead's and etcd's figures]({CHART})]({DIRECTORY}/report.md)\n\n"
        f"The report also shows [where etcd wins]({DIRECTORY}/report.md#where-etcd-wins).\n"
    )
    readme, places = PLACE.subn(lambda m: m[1] + block + m[2], (ROOT / "README.md").read_text())
    if places != 1:
        raise ValueError("README.md has no place for the figures")
    facts = next(facts for facts in measured["parts"].values() if THEM in facts)
    caption = (
        f"Lower is better. Median and range of the rounds. Fairlead {facts[US].split()[0]} and etcd {facts[THEM]} "
        f"on the same {facts['machine'].split(',')[0]}."
    )
    texts = report.files(measured, kubernetes)
    return {"README.md": readme, CHART: svg.card(caption, panels), **{f"{DIRECTORY}/{name}": text for name, text in texts.items()}}


def outdated() -> list[str]:
    return [name for name, text in files().items() if not (ROOT / name).exists() or (ROOT / name).read_text() != text]


def main() -> int:
    if "--write" in sys.argv:
        report.write(ROOT, files())
    elif names := outdated():
        print(f"out of date: {', '.join(names)}; run bench/suite/headline.py --write")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

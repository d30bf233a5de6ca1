"""Compares the current server with an earlier commit, round by round. Lower is better for every figure."""

import dataclasses
import statistics
from typing import Any

from figures import BASELINE, CPU, US, markdown_table, rounds_of, show
from targets import TARGETS

RATIO_MAX = 1.03


@dataclasses.dataclass
class Comparison:
    text: str
    column: str
    today: list[float]  # one value for each round
    before: list[float]
    scenario: str = ""

    @property
    def ratios(self) -> list[float]:
        """The two runs of a round share their time (duet.py), so that a change of the machine's speed cancels out."""
        return [today / before for today, before in zip(self.today, self.before, strict=True)]

    @property
    def ratio(self) -> float:
        return statistics.median(self.ratios)

    @property
    def spread(self) -> str:
        return f"{min(self.ratios):.2f} to {max(self.ratios):.2f}" if len(self.ratios) > 1 else "one round"

    @property
    def result(self) -> str:
        if self.ratio <= RATIO_MAX:
            return "pass"
        return "worse" if len(self.ratios) > 1 and min(self.ratios) > RATIO_MAX else "unclear"


def compare(rows: list[dict[str, Any]], scenarios: list[tuple[str, str]]) -> list[Comparison]:
    """The figure of each target, and the CPU of each scenario that has no target."""
    figures = [(target.text, target.scenario, target.column) for target in TARGETS]
    with_target = {name for _, name, _ in figures}
    figures += [(f"{label}: CPU", name, CPU) for name, label in scenarios if name not in with_target]
    found = []
    for text, name, column in figures:
        today, before = (rounds_of(rows, name, c, column) for c in (US, BASELINE))
        if rounds := min(len(today), len(before)):  # they differ after a failure
            found.append(Comparison(text, column, today[:rounds], before[:rounds], name))
    return found


def results(comparisons: list[Comparison]) -> list[tuple[bool, str]]:
    return [(c.result == "pass", f"{c.text}: {c.ratio:.3f} of the baseline ({c.spread})") for c in comparisons]


def section(comparisons: list[Comparison], commit: str) -> list[str]:
    if not comparisons:
        return []
    rows = [
        [
            c.text,
            show(statistics.median(c.today), c.column),
            show(statistics.median(c.before), c.column),
            f"{c.ratio:.3f}",
            c.spread,
            c.result if c.result == "pass" else f"**{c.result}**",
        ]
        for c in comparisons
    ]
    mean = statistics.geometric_mean(c.ratio for c in comparisons)
    return [
        f"## Against the baseline, {commit}",
        "",
        "Except in the memory test both servers run at the same time on one CPU, and both load generators on another. So the "
        "figures here differ from those above. "
        f"Each round gives a ratio, today's figure divided by the baseline's. Their median may be at most {RATIO_MAX}. Above that, "
        "a figure is *worse* if each of several rounds is above it, and else *unclear*. CPU is in microseconds, latency in "
        f"milliseconds. The geometric mean of all ratios is {mean:.3f}.",
        "",
        markdown_table(["figure", US, BASELINE, "ratio", "rounds", ""], rows),
    ]

"""Measured rows, their median and spread over the rounds, and how the report prints them."""

import re
import statistics
from collections.abc import Callable, Sequence
from typing import Any

import svg

Row = dict[str, Any]  # the figures of one round, with the keys "scenario" and "contender"

US, THEM, BASELINE, RELEASE = "Fairlead", "etcd", "baseline", "release"
CONTROL, UNCOMPRESSED = "control", "uncompressed"  # Fairlead beside an unrelated process; Fairlead without compression
CPU = "cpu_us_per_op"
MIB = 1024 * 1024
LATENCY_MAX_MS = 4294.9  # The load generator stores a latency as 32 bits of nanoseconds.
PLACE = re.compile(r"(<!-- figures[^\n]*-->\n).*?(<!-- end of figures -->)", re.S)  # the generated part of a page


def rounds_of(rows: Sequence[Row], scenario: str, contender: str, column: str) -> list[float]:
    return [row[column] for row in rows if (row["scenario"], row["contender"]) == (scenario, contender) and column in row]


def medians(rows: Sequence[Row]) -> dict[str, dict[str, dict[str, float]]]:
    """Returns the median of each numeric column, by scenario and contender."""
    out: dict[str, dict[str, dict[str, float]]] = {}
    for row in rows:
        figures = out.setdefault(row["scenario"], {}).setdefault(row["contender"], {})
        for column, value in row.items():
            if isinstance(value, int | float) and column not in figures:
                figures[column] = statistics.median(rounds_of(rows, row["scenario"], row["contender"], column))
    return out


def ratios(values: Sequence[float], reference: Sequence[float]) -> list[float]:
    """Returns the ratio of each round. If a round is missing on one side, it compares every pair of rounds."""
    pairs = zip(values, reference, strict=True) if len(values) == len(reference) else ((a, b) for a in values for b in reference)
    return [a / b for a, b in pairs if b]


def share(ratio: float) -> str:
    """A ratio as people say it: 1/8.9, or 1.05."""
    return "1/" + f"{1 / ratio:.1f}".removesuffix(".0") if 0 < ratio < 0.95 else f"{ratio:.2f}"


def show(value: float | None, column: str) -> str:
    if value is None:
        return "-"
    if column.endswith("_bytes") and value > 10 * MIB:
        return f"{value / MIB:,.0f} MiB"
    if re.fullmatch(r"p\d+_ms", column) and value >= LATENCY_MAX_MS:
        return f"over {int(LATENCY_MAX_MS):,}"
    if column.endswith("_seconds"):
        return f"{value:.2f} s"
    return str(svg.number(value))


def unit_of(column: str) -> str:
    """Returns the unit, unless show() prints it."""
    return "µs" if column == CPU else "ms" if column.endswith("_ms") else ""


def spread(
    values: Sequence[float], column: str = "", unit: str = "", center: Callable[[Sequence[float]], float] = statistics.median
) -> str:
    """Prints the median and, if there are several rounds, the minimum and maximum."""
    if not values:
        return "-"
    middle = f"{show(center(values), column)} {unit}".strip()
    return f"{middle} ({show(min(values), column)} to {show(max(values), column)})" if len(values) > 1 else middle


def markdown_table(head: Sequence[str], rows: Sequence[Sequence[object]]) -> str:
    lines = ["| " + " | ".join(head) + " |", "|" + "|".join([" --- "] + [" ---: "] * (len(head) - 1)) + "|"]
    lines += ["| " + " | ".join(str(cell) for cell in row) + " |" for row in rows]
    return "\n".join(lines) + "\n"

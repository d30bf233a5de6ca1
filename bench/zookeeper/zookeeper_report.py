"""The loads of zookeeper.py, and their figures as a part of zookeeper.md."""

import statistics
from pathlib import Path
from typing import NamedTuple

from cluster import BenchError
from figures import PLACE

PAGE = Path(__file__).resolve().with_name("zookeeper.md")
US, THEM = "Fairlead", "ZooKeeper"
BUSY = "**Other work kept the machine busy during this run.** That distorts rates and latencies most, and CPU time less.\n\n"
COLD = "**The JVM was not warm in this run, so ZooKeeper is faster than these figures say.** Do not compare the two by them.\n\n"
# The JIT's share of ZooKeeper's CPU time. It is twice the warm-up threshold, because the warm-up has no single-request loads.
COMPILER_SHARE_COLD = 0.10


class Load(NamedTuple):
    name: str
    mode: str
    consistency: str
    in_flight: int


LOADS = [
    Load(name, mode, consistency, in_flight)
    for name, mode, consistency in (("write", "put", "s"), ("local read", "read", "s"), ("synced read", "read", "l"))
    for in_flight in (256, 1)
]
Row = dict[str, float]
Rows = dict[tuple[Load, str], list[Row]]  # the rounds, by load and side


def cpu_us(rounds: list[Row]) -> float:
    """Returns the mean CPU time per operation without the JIT. A median would omit the rounds that include a snapshot."""
    return 1e6 * sum(row["cpu_seconds"] - row["compiler_seconds"] for row in rounds) / sum(row["operations_total"] for row in rounds)


def compiler_share(rounds: list[Row]) -> float:
    return sum(row["compiler_seconds"] for row in rounds) / sum(row["cpu_seconds"] for row in rounds)


def number(value: float) -> str:
    """Rounds to two significant digits, which is the precision of the measurements."""
    rounded = float(f"{value:.2g}")
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:.2g}"


def table(*lines: list[str]) -> str:
    head, *body = ("| " + " | ".join(line) + " |\n" for line in lines)
    return head + "|---" * len(lines[0]) + "|\n" + "".join(body)


def cells(rounds: list[Row]) -> list[str]:
    def median(column: str) -> str:
        return number(statistics.median(row[column] for row in rounds))

    rates = [row["rate"] for row in rounds]
    return [number(cpu_us(rounds)), median("rate"), f"{number(min(rates))} to {number(max(rates))}", median("p50_ms"), median("p99_ms")]


def text(rows: Rows, memory: dict[str, dict[str, float]], busy: bool, facts: dict[str, str]) -> str:
    compiler = compiler_share([row for load in LOADS for row in rows[load, THEM]])
    facts = facts | {"the JVM's compiler": f"{100 * compiler:.0f} % of ZooKeeper's CPU time in the rounds"}
    return (
        (BUSY if busy else "")
        + (COLD if compiler > COMPILER_SHARE_COLD else "")
        + "\n".join(
            [
                table(
                    ["load", "in flight", "server", "CPU, µs", "a second", "its rounds", "p50, ms", "p99, ms"],
                    *([load.name, str(load.in_flight), side, *cells(rows[load, side])] for load in LOADS for side in (US, THEM)),
                ),
                table(
                    ["resident memory of a member, MiB", US, THEM],
                    *([when, number(of[US] / 2**20), number(of[THEM] / 2**20)] for when, of in memory.items()),
                ),
                table(["this run", ""], *([name, fact] for name, fact in facts.items())),
            ]
        )
    )


def with_figures(page: str, figures: str) -> str:
    written, places = PLACE.subn(lambda m: f"{m[1]}\n{figures}\n{m[2]}", page)
    if places != 1:
        raise BenchError(f"{PAGE} has {places} places for the figures, not one")
    return written

"""Decides whether a store sustained a number of nodes, and which number to try next."""

import math

from kubernetes_cluster import Row

WRITE_P99_MS, EVENT_P99_MS = 50, 100
# The last cycle's peak of memory or disk may exceed the earlier peak by this factor, plus two WAL files.
GROWTH_FACTOR, GROWTH_BYTES = 1.25, 128 << 20
NODES_MIN, NODES_MAX = 100, 1_000_000
RESOLUTION = 1.15


def failure(trial: Row) -> str:
    """Returns why the trial's size is not sustained, or an empty string."""
    if trial["failure"]:
        return str(trial["failure"])
    if trial["write_p99_ms"] >= WRITE_P99_MS:
        return "too many slow writes"
    if trial["event_p99_ms"] >= EVENT_P99_MS:
        return "too many late events"
    if trial["list_timeouts"]:
        return "consistent lists timed out"
    for name in "memory", "disk":
        *earlier, last = trial[f"{name}_peaks"]
        if last > max(earlier) * GROWTH_FACTOR + GROWTH_BYTES:
            return f"{name} use did not level off"
    return ""


def bounds(trials: list[Row]) -> tuple[Row | None, Row | None]:
    """Returns the largest sustained trial and the smallest failed one."""
    ordered = sorted(trials, key=lambda trial: trial["nodes"])
    return next((t for t in reversed(ordered) if not failure(t)), None), next((t for t in ordered if failure(t)), None)


def next_size(trials: list[Row], cpus: int) -> int | None:
    """Returns None when the search is finished."""
    passed, failed = bounds(trials)
    if passed and failed:
        if failed["nodes"] <= passed["nodes"] * RESOLUTION:
            return None
        size = math.sqrt(passed["nodes"] * failed["nodes"])
    elif passed:
        # Batches grow with the load, so CPU use rises more slowly than the number of nodes.
        cores = sum(passed["member_burst_cores"]) + passed["generator_burst_cores"]
        size = passed["nodes"] * min(max((cpus / cores) ** 1.5, 1.5), 4)
    else:
        size = min(trial["nodes"] for trial in trials) / 2
    nodes = min(max(int(float(f"{size:.2g}")), NODES_MIN), NODES_MAX)
    return None if any(trial["nodes"] == nodes for trial in trials) else nodes

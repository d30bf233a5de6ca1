"""The report's section on the part `bounds`."""

from figures import BASELINE, US, markdown_table, show

Medians = dict[str, dict[str, dict[str, float]]]  # by scenario, contender and column

ITERATION_MS_MAX = 5
ITERATIONS = {
    "bounds-leader-change": "300,000 leases at a leader change, all three members",
    "bounds-fan-out-1": "100,000 watchers of one key on 1,000 streams, one put at a time",
    "bounds-fan-out-32": "100,000 watchers of one key on 1,000 streams, 32 puts at a time",
    "bounds-compaction": "175,000 revisions of one key compacted and defragmented",
}
MEMORY = {"rss_before_bytes": "resident before", "rss_peak_bytes": "resident at the peak"}
READERS = {**MEMORY, "readers_served": "readers that got data within 4 s"}
OTHERS = {
    "bounds-gateway": (
        "100 watchers through the JSON gateway, 64 puts in flight",
        {
            "rate_alone": "puts/s without them",
            "rate_watched": "puts/s with them",
            "events_sent_percent": "% of the events sent when the puts end",
        },
    ),
    "bounds-slow-grpc": ("six slow readers of 100 MB over gRPC, memory limit 64 MiB", READERS),
    "bounds-slow-json": ("six slow readers of 100 MB as JSON, memory limit 64 MiB", READERS),
    "bounds-snapshot": ("a follower with 1,000,000 keys installs a snapshot", MEMORY),
}


def iteration_ms(figures: dict[str, float]) -> float:
    return figures.get("iteration_cpu_ms", figures["iteration_metric_ms"])


def results(table: Medians) -> list[tuple[bool, str]]:
    longest = {text: iteration_ms(table[name][US]) for name, text in ITERATIONS.items() if US in table.get(name, {})}
    return [(ms <= ITERATION_MS_MAX, f"{text}: longest iteration {ms:.1f} ms (at most {ITERATION_MS_MAX})") for text, ms in longest.items()]


def section(table: Medians) -> list[str]:
    contenders = [c for c in (US, BASELINE) if any(c in measured for measured in table.values())]

    def cells(name: str, column: str) -> list[str]:
        return [show(table[name].get(c, {}).get(column), column) for c in contenders]

    iterations = [
        [
            text,
            *cells(name, "iteration_cpu_ms"),
            *cells(name, "iteration_metric_ms"),
            "pass" if iteration_ms(table[name][US]) <= ITERATION_MS_MAX else "**fail**",
        ]
        for name, text in ITERATIONS.items()
        if US in table.get(name, {})
    ]
    others = [
        ["" if number else text, figure, *cells(name, column)]
        for name, (text, columns) in OTHERS.items()
        if name in table
        for number, (column, figure) in enumerate(columns.items())
    ]
    lines = []
    if iterations:
        head = ["longest iteration, ms", *(f"{c}, {kind}" for kind in ("CPU", "metric") for c in contenders), f"at most {ITERATION_MS_MAX}"]
        lines += [
            "CPU is the event loop thread's time from one `epoll_wait` to the next, sampled by perf every 0.2 ms. The metric, "
            "`fairlead_turn_longest_seconds`, is wall-clock time of only a part of an iteration. The limit applies to CPU, "
            "or to the metric where perf cannot trace.",
            "",
            markdown_table(head, iterations),
        ]
    if others:
        lines.append(markdown_table(["load", "figure", *contenders], others))
    return ["## Bounds", "", *lines] if lines else []

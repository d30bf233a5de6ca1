"""Generates the published page, its charts and the figures of the README from the stored rounds."""

import dataclasses
import math
import textwrap
from collections.abc import Callable, Sequence
from statistics import fmean, median
from typing import Any

import svg
from figures import CPU, MIB, THEM, US, Row, markdown_table, rounds_of

# "parts" has the commit, the versions, the machine and the settings of each part, and "rows" has the figures of each round.
Stored = dict[str, Any]

PAGE = "docs/performance/report.md"
GAIN_MIN = 1.1  # A smaller difference is within the usual spread of the rounds.


@dataclasses.dataclass(frozen=True)
class Figure:
    part: str
    scenario: str
    column: str
    label: str
    unit: str
    divisor: float = 1
    center: Callable[[Sequence[float]], float] = median

    def rounds(self, rows: Sequence[Row]) -> dict[str, list[float]]:
        return {name: [value / self.divisor for value in rounds_of(rows, self.scenario, name, self.column)] for name in (US, THEM)}


def apiserver(scenario: str, label: str) -> Figure:
    return Figure("apiserver", scenario, "ms", label, "ms")


# The mix has a checkpoint in only some rounds, which a median would drop.
MIX_CPU_EVERYDAY = Figure("kubernetes", "mix-fixed", "cpu_us", "CPU time per write at the everyday rate", "µs", center=fmean)
MIX_CPU_SATURATED = Figure("kubernetes", "mix-saturation", "cpu_us", "CPU time per write at saturation", "µs", center=fmean)
MIX_THROUGHPUT = Figure("kubernetes", "mix-saturation", "writes_per_second", "Throughput at saturation", "writes/s", center=fmean)
DISK = Figure("disk", "disk", "member_bytes", "Disk space per member", "MB", 1e6)
CASES = [
    apiserver("`StoreWriteThroughput`: delete and create", "Delete and create a pod"),
    apiserver("`StoreWriteThroughput`: delete and create with 10 watchers", "Delete and create a pod, with 10 watchers"),
    apiserver("`StoreWriteThroughput`: patch", "Patch a pod"),
    apiserver("`StoreList`: all pods", "List all pods"),
    apiserver("`StoreList`: all pods in pages", "List all pods in pages"),
    apiserver("`CacherInit`: Range", "Fill the watch cache with Range"),
    apiserver("`CacherInit`: RangeStream", "Fill the watch cache with RangeStream"),
]
CASES_CPU = [
    apiserver(f"`{name}`: CPU of the store", f"Server's CPU time for the {cases}, including setup")
    for name, cases in (("StoreWriteThroughput", "writes"), ("StoreList", "lists"), ("CacherInit", "cache fills"))
]
LATENCY = Figure("requests", "put-3-paced", "p50_ms", "Median latency of a put at the everyday rate", "ms")
PUT_CPU = Figure("requests", "put-3-256", CPU, "CPU time per put at saturation", "µs")
SMALL_REQUESTS = [
    LATENCY,
    PUT_CPU,
    Figure("requests", "put-3-256", "rate", "Puts at saturation", "puts/s"),
    Figure("requests", "read-l-3-256", "rate", "Linearizable reads at saturation", "reads/s"),
    Figure("memory", "memory", "anonymous_after_load_bytes", "Memory after writing the keys", "MiB", MIB),
    Figure("memory", "memory", "anonymous_after_restart_bytes", "Memory after a restart", "MiB", MIB),
]
KILLED = Figure("failover", "failover", "gap_ms", "Pause when the leader's process is killed", "ms")
LOST = Figure("failover", "failover-lost", "gap_ms", "Pause when the leader's machine is lost", "ms")
LOST_WHILE_IDLE = Figure("failover", "failover-idle", "gap_ms", "Time until a write succeeds if the machine is lost while idle", "ms")
# These loads are measured because they are among Fairlead's weakest.
WEAK_SPOTS = [
    Figure("handshakes", "connect-tls-p384", CPU, "CPU time per TLS handshake with P-384", "µs"),
    Figure("handshakes", "connect-tls-p384", "p50_ms", "Median latency of a TLS handshake with P-384", "ms"),
    Figure("connections", "crowd-put", "disk_bytes_per_op", "Bytes written to disk per put, with many connections", "B"),
]
MIX = [MIX_CPU_EVERYDAY, MIX_CPU_SATURATED, MIX_THROUGHPUT, DISK]
FIGURES = [*MIX, *CASES, *CASES_CPU, *SMALL_REQUESTS, KILLED, LOST, LOST_WHILE_IDLE, *WEAK_SPOTS]

CHARTS = {  # The file name, the caption, and the title of each panel.
    "cpu.svg": (
        "CPU time per write, summed over three members. Lower is better.",
        {"Kubernetes, everyday": MIX_CPU_EVERYDAY, "Kubernetes, saturation": MIX_CPU_SATURATED, "Small puts, saturation": PUT_CPU},
    ),
    "apiserver.svg": (
        "Time per operation in Kubernetes' storage benchmarks. Lower is better.",
        {"Delete and create": CASES[0], "With 10 watchers": CASES[1], "List all pods": CASES[3], "Fill the watch cache": CASES[5]},
    ),
    "failover.svg": (
        "Longest pause in writes after the leader fails. Lower is better.",
        {"The process is killed": KILLED, "The machine is lost": LOST},
    ),
}


def times(ratio: float) -> str:
    """Rounds down, so that the text never claims more than was measured."""
    return f"{math.floor(ratio) if ratio >= 10 else math.floor(ratio * 10) / 10:g}"


def span(ratios: Sequence[float]) -> str:
    return " to ".join(dict.fromkeys((times(min(ratios)), times(max(ratios)))))


def wrap(text: str) -> str:
    """Fills the paragraphs and list items, and leaves tables, headings and images as they are."""
    return "\n".join(
        line
        if line.startswith(("|", "#", "!"))
        else textwrap.fill(line, 140, subsequent_indent="  " * line.startswith("- "), break_long_words=False, break_on_hyphens=False)
        for line in text.split("\n")
    )


class Results:
    def __init__(self, stored: Stored) -> None:
        self.parts, self.rows = stored["parts"], stored["rows"]

    def measured(self, figures: Sequence[Figure]) -> list[Figure]:
        return [figure for figure in figures if all(figure.rounds(self.rows).values())]

    def value(self, figure: Figure, name: str) -> float:
        return figure.center(figure.rounds(self.rows)[name])

    def gain(self, figure: Figure) -> float:
        """Returns how many times better Fairlead is. The result is below 1 where etcd is better."""
        fairlead, etcd = self.value(figure, US), self.value(figure, THEM)
        return fairlead / etcd if figure.unit.endswith("/s") else etcd / fairlead

    def fact(self, name: str) -> str:
        """Parts that were measured at different times can differ, so this returns every value."""
        return " and ".join(sorted({str(facts[name]) for facts in self.parts.values()}))

    def setting(self, part: str, name: str) -> str:
        return f"{self.parts[part]['settings'][name]:,}"

    def mean(self, scenario: str, column: str, divisor: float = 1) -> str:
        return str(svg.number(fmean(rounds_of(self.rows, scenario, US, column)) / divisor))

    def cell(self, figure: Figure, name: str) -> str:
        rounds = figure.rounds(self.rows)[name]
        middle = f"{svg.number(self.value(figure, name))} {figure.unit}"
        return f"{middle} ({svg.number(min(rounds))}\N{EN DASH}{svg.number(max(rounds))})" if len(rounds) > 1 else middle

    def table(self, figures: Sequence[Figure]) -> str:
        lines = [[figure.label, self.cell(figure, US), self.cell(figure, THEM)] for figure in self.measured(figures)]
        return markdown_table(["", US, THEM], lines).rstrip()

    def pause(self, figure: Figure, name: str) -> str:
        milliseconds = self.value(figure, name)
        return f"{milliseconds:.0f} ms" if milliseconds < 500 else f"{milliseconds / 1000:.1f} s"

    def ranges_overlap(self, figure: Figure) -> bool:
        fairlead, etcd = figure.rounds(self.rows).values()
        return max(min(fairlead), min(etcd)) <= min(max(fairlead), max(etcd))

    def apiserver_summary(self) -> str:
        gains = [1 if self.ranges_overlap(case) else self.gain(case) for case in CASES]
        faster, slower = [gain for gain in gains if gain >= GAIN_MIN], [1 / gain for gain in gains if 1 / gain >= GAIN_MIN]
        counts = [(f"{name} is {span(found)} times as fast", len(found)) for name, found in ((US, faster), (THEM, slower)) if found]
        counts.append(("there is no clear difference", len(gains) - len(faster) - len(slower)))
        return ", and ".join(f"{text} in {count} of the {len(gains)} cases" for text, count in counts if count)


def page(results: Results) -> str:
    r = results
    wins = [figure for figure in r.measured(FIGURES) if r.gain(figure) < 1]
    return wrap(f"""\
# Fairlead compared with etcd

This page compares Fairlead with etcd on the same work and the same small machine. `./dev bench publish` repeats the measurements and \
writes this page. [report.json](report.json) contains every round and the commit that was measured.

## Method

Fairlead {r.fact(US)} and etcd {r.fact(THEM)} ran on one machine: {r.fact("machine")}. **All members and the client shared these CPUs and \
one disk**, and communicated over the loopback interface. A production cluster has more cores and a real network, so its figures and \
ratios will differ. In particular, etcd spreads its work over all cores, whereas a Fairlead member does most of its work on one thread.

Both servers synced every write to disk, and used their default timeouts and a raised quota. They took turns in {r.fact("rounds")} short \
rounds. A figure is the median of the rounds, followed by their range; a figure without a range was measured once. The Kubernetes mix \
uses the mean instead, so that background work in a single round counts. CPU time is the user and system time of all members together. \
*At saturation* means that the client keeps 256 requests in flight.

Fairlead's authors wrote all loads except Kubernetes' own benchmarks. The [benchmark's documentation](../../bench/README.md) describes \
each load in detail.

## Results

![CPU time per write](cpu.svg)

### Kubernetes' mix of requests

A load generator imitates the writes, watches, lists and compactions of three API servers, against three members with mutual TLS. The \
everyday rate is {r.mean("mix-fixed", "writes_per_second")} writes per second, which models a cluster of \
{r.setting("kubernetes", "nodes")} nodes. The store holds only {r.mean("mix-fixed", "stored_bytes", 1e6)} MB during these rounds, and is \
compacted in every round, far more often than Kubernetes would. As with kubeadm, etcd serves gRPC and HTTP on one TLS port; separate \
ports may lower its CPU time and were not measured.

{r.table(MIX)}

Disk space is the whole data directory after storing {r.mean("disk", "stored_bytes", 1e6)} MB of objects, including \
{r.mean("disk", "pods")} pods. **The saving needs compressible values.** Fairlead compresses its data files, and these generated objects \
shrink to about a quarter. Values that the API server encrypts do not compress.

### Kubernetes' own storage benchmarks

These benchmarks are part of `k8s.io/apiserver`. Here they ran against one member with {r.setting("apiserver", "pods")} pods; upstream \
uses 150,000 pods and an embedded etcd that does not sync. The time per operation includes the client's encoding and decoding, which a \
faster server cannot shorten. By that measure, {r.apiserver_summary()}.

![Time per operation in Kubernetes' storage benchmarks](apiserver.svg)

{r.table([*CASES, *CASES_CPU])}

### Small requests and memory

Three members without TLS hold {r.setting("requests", "keys")} keys with incompressible values of 256 bytes. The everyday rate is \
{r.setting("requests", "put_rate")} puts per second, and its latency includes up to 1 ms of delay in the client. Memory was measured on \
one member with {r.setting("memory", "memory_keys")} keys. It excludes the page cache and etcd's memory-mapped database file.

{r.table([*SMALL_REQUESTS, *(figure for figure in WEAK_SPOTS if figure not in wins)])}

### Failover

A client sends 1,000 puts per second to a follower of three nearly empty members, and the leader fails. The pause is the longest time \
between two acknowledged puts.

When the leader's process is killed, Linux closes its connections. Fairlead's followers react to that at once, while etcd's wait for \
the election timeout. Fairlead's pause grows with the leader's memory, which Linux frees first. When the leader's machine is lost, its \
packets are dropped and no connection is closed. Fairlead's followers then [notice](../guarantees.md#failover) that the \
machine acknowledges nothing. Both servers have their default timeouts, and etcd would fail over sooner with a shorter `--election-timeout`.

![Pause in writes after the leader fails](failover.svg)

{r.table([KILLED, LOST, LOST_WHILE_IDLE])}

## Where etcd wins

The table lists every figure of this page in which etcd did better. Where the ranges overlap, the difference may be noise.

{r.table(wins)}

Two loads on one member were chosen because they are among Fairlead's weakest. In the first, a client opens TLS connections with the \
P-384 key exchange, which matters if your clients are restricted to that curve and reconnect often. In the second, puts arrive over \
{r.setting("connections", "crowd")} connections.

These short rounds do not show how either server behaves over months, on slow disks or across data centers. Before you rely on a figure, \
measure your own load on your own hardware.
""")


def readme_block(results: Results) -> str:
    r = results
    lost = (
        f"When its machine is lost, they pause for {r.pause(LOST, US)} (etcd: {r.pause(LOST, THEM)})."
        if r.measured([LOST])
        else "The loss of its machine was not measured."
    )
    return wrap(f"""\
- **CPU per write:** {times(r.gain(MIX_CPU_EVERYDAY))} times less than etcd for Kubernetes' mix of requests at an everyday \
{r.mean("mix-fixed", "writes_per_second")} writes per second, and {times(r.gain(PUT_CPU))} times less for small puts at saturation.
- **Failover** at 1,000 puts per second: when the leader's process is killed, writes pause for {r.pause(KILLED, US)} \
(etcd: {r.pause(KILLED, THEM)}). {lost}
- **Disk space** for {r.mean("disk", "pods")} pods and related objects: {r.cell(DISK, US)} per member (etcd: {r.cell(DISK, THEM)}). \
The saving needs compressible values, so encrypted resources do not benefit.
- **Kubernetes' own storage benchmarks**, with {r.setting("apiserver", "pods")} pods: {r.apiserver_summary()}.

Three members and the client shared {r.fact("cpus")} cores; the storage benchmarks used one member instead of three. The [report]({PAGE}) \
explains the method and shows [where etcd wins]({PAGE}#where-etcd-wins).
""")


def files(results: Results) -> dict[str, str]:
    """Returns the text of the page and of each chart, by file name."""
    texts = {"report.md": page(results)}
    for name, (caption, figures) in CHARTS.items():
        panels = [(title, f.unit, f.rounds(results.rows), f.center) for title, f in figures.items() if results.measured([f])]
        texts[name] = svg.card(f"{caption} Each pair has its own scale.", panels)
    return texts

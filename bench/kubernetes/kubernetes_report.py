"""Computes the targets of the Kubernetes benchmark and formats its page."""

from collections.abc import Sequence
from statistics import fmean

from kubernetes_cluster import MEMBERS, Row
from kubernetes_search import bounds, failure
from report import markdown_table

FAIRLEAD, ETCD, RELEASE = "Fairlead", "etcd", "earlier release"
THREADS = {0: "no I/O threads", 2: "two I/O threads"}
LOADS = {"fixed": "at the same fixed rate", "saturation": "at saturation"}

METHOD = """## Method

Three members and the load generator share one machine and one disk, with fsync, and with mutual TLS on client and peer ports.
The requests follow the source of `k8s.io/apiserver`. The larger sizes follow the charts of
[k8s-1m](https://github.com/bchess/k8s-1m) and an [etcd proposal](https://github.com/etcd-io/etcd/issues/22332). (A) marks an assumption.

| | 5,000 nodes | 100,000 | 1,000,000 |
| --- | ---: | ---: | ---: |
| API servers | 3 (A) | 6 | 5 |
| stored pods | 150,000 of 10 KB | 900,000 of 10 KB | 1,000,000 of 4 KB |
| stored events of 700 B (A) | 100,000 (A) | 1,700,000 | 123,000 |
| Lease updates of 500 B (A) | 500/s | 10,000/s | 100,000/s |
| node updates of 5 KB (A) | 17/s | 333/s | 3,333/s |
| pod starts, in a burst during a fifth of each cycle | 100/s (A) | 500/s | 1,000/s (A) |
| writes during the burst | 1,700/s | 16,300/s | 115,000/s |

Other sizes are interpolated. Below 5,000 nodes, objects and rates shrink in proportion.

- Each write is a Txn that compares the mod revision. 1% fail and are repeated (A).
  A pod start deletes a random pod, creates one, updates it five times and creates five events (A).
- Values are generated Protobuf fields that zstd compresses about four times in blocks of 60 KB to 4 MB.
- Each API server has a connection for each of 60 types (A), spread over the members. It watches all types except events with `prev_kv`,
  and counts the events once a minute. There are 50 consistent lists per second (A).
- One lease with 1,000 events ends each second (A). The generator revokes it, because no trial lasts as long as its TTL.
- Each cycle has one compaction. A real cycle takes five minutes, so compactions and the restart weigh more here.
- A trial has at least three cycles. After the first burst an API server restarts and lists all watched types with RangeStream,
  each at up to 200 MB/s (A). Compaction keeps the revision of that list. Cycles are added until it has caught up, for up to a minute.
  After the last cycle the leader is killed.
- `CompactHashCheck` is off for both stores, as it is by default in etcd. Fairlead's check averages 0.5% of a core, but its first run
  would fall within a trial.
- Latency and event delay count from the scheduled time of the write. They include the generator's lag and its tick of 1 ms.
  Deletion events, the restarting API server's events, and the failover until 0.5 s after latency has recovered are not timed.

A size is **sustained** if write p99 is below 50 ms, event delay p99 is below 100 ms, no watch is canceled or skips an acknowledged write,
no consistent list takes 3 s, and memory and disk level off. That means that their peak in the last cycle is at most 25% plus 128 MiB above
the earlier peak, which detects only fast growth. Each size is tried once, and a trial is aborted once too many requests were slow.
"""


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def spread(values: Sequence[float]) -> str:
    if not values:
        return ""
    return number(fmean(values)) + (f" ({number(min(values))} to {number(max(values))})" if len(values) > 1 else "")


def target(text: str, unit: str, values: Row, subject: str = FAIRLEAD, reference: str = ETCD, **limit: float) -> Row:
    """The ratio is that of the means, because a median would drop the rounds with a checkpoint."""
    measured, compared = values[subject], values.get(reference, [])
    ratio = fmean(measured or [0]) / fmean(compared or [1])
    return {
        "target": text,
        "unit": unit,
        "fairlead": measured,
        "reference": compared,
        "reference_name": reference,
        "release": values.get(RELEASE, []),
        "ratio": ratio,
        **limit,
        "pass": bool(measured) and limit.get("least", ratio) <= ratio <= limit.get("most", ratio),
    }


def column(stores: Row, name: str) -> Row:
    return {store: [row[name] for row in rows] for store, rows in stores.items()}


def cores_at_100k(trial: Row) -> float:
    return float(max(trial["member_cores"]) * 100_000 / trial["nodes"])


def cap_note(row: Row | None) -> str:
    return f", with {row['pods']:,.0f} of {row['pods_uncapped']:,.0f} pods stored" if row and row["pods"] < row["pods_uncapped"] else ""


def nodes_targets(stores: Row) -> list[Row]:
    best = {store: bounds(trials)[0] for store, trials in stores.items()}
    nodes = {store: [trial["nodes"] if trial else 0] for store, trial in best.items()}
    text, etcd_failed = "Kubernetes nodes sustained" + cap_note(best[FAIRLEAD]), bounds(stores[ETCD])[1]
    if not etcd_failed:
        text += " (etcd's limit was not reached)"
    elif not best[ETCD]:
        text += " (etcd failed even at the size shown)"
        nodes[ETCD] = [etcd_failed["nodes"]]
    sustained = target(text, "nodes", nodes, least=8)
    sustained["pass"] &= etcd_failed is not None
    cores = {store: [cores_at_100k(trial)] if trial else [] for store, trial in best.items() if store != ETCD}
    return [sustained, target("mean CPU of the busiest member, scaled to 100,000 nodes", "cores", cores, most=1)]


def targets(parts: Row) -> list[Row]:
    results = {name: part["results"] for name, part in parts.items()}
    found = [
        target(f"CPU per write, Kubernetes mix, three members, {LOADS[load]}", "µs", column(stores, "cpu_us"), most=1 / 10)
        for load, stores in results.get("cpu", {}).items()
    ]
    if "nodes" in results:
        found += nodes_targets(results["nodes"])
    if "disk" in results:
        data = results["disk"][FAIRLEAD]
        sizes = {store: [fmean(row["member_bytes"]) / 1e6] for store, row in results["disk"].items()}
        found.append(target(f"disk per member for the {data['nodes']:,.0f}-node data set{cap_note(data)}", "MB", sizes, most=1 / 3))
    if "threads" in results:
        for what, name, most in ("event loop's", "main_thread_cpu_us", 0.5), ("total", "cpu_us", 1.3):
            found.append(
                target(
                    f"{what} CPU per write with two I/O threads, Kubernetes mix at saturation",
                    "µs",
                    column(results["threads"]["saturation"], name),
                    THREADS[2],
                    THREADS[0],
                    most=most,
                )
            )
    return found


def target_table(found: list[Row]) -> str:
    return markdown_table(
        ["target", "unit", FAIRLEAD, "compared with", "ratio", "required", "met"],
        [
            [
                t["target"],
                t["unit"],
                spread(t["fairlead"]),
                f"{t['reference_name']}: {spread(t['reference'])}" if t["reference"] else "",
                number(t["ratio"]),
                f"at most {number(t['most'])}" if "most" in t else f"at least {t['least']}",
                "yes" if t["pass"] else "**no**",
            ]
            for t in found
        ],
    )


def rounds_section(part: Row) -> str:
    settings, table = part["settings"], []
    for load, stores in part["results"].items():
        for store, rows in stores.items():
            table.append(
                [
                    f"{store}, {LOADS[load]}",
                    *(spread([row[name] for row in rows]) for name in ("writes_per_second", "cpu_us")),
                    ", ".join(number(fmean(row["member_cpu_us"][i] for row in rows)) for i in MEMBERS),
                    "" if store == ETCD else spread([row["main_thread_cpu_us"] for row in rows]),
                    *(spread([row[name] for row in rows]) for name in ("write_p99_ms", "generator_cores")),
                ]
            )
    return (
        f"The mix is that of {settings['nodes']:,} nodes, with only {number(rows[0]['stored_bytes'] / 1e6)} MB stored, "
        f"in {settings['rounds']} alternating rounds of {settings['seconds']:g} s.\n"
        "CPU time includes watches, lists, expiry and compaction. At saturation 256 writes are in flight, the bursts are spread out,\n"
        "and events expire as fast as they are created.\n\n"
        + markdown_table(
            ["store", "writes/s", "µs per write", "by member, leader first", "event loops", "write p99, ms", "generator, cores"], table
        )
    )


def nodes_section(part: Row) -> str:
    trials = [(store, trial) for store, rows in part["results"].items() for trial in sorted(rows, key=lambda row: row["nodes"])]
    outcomes = markdown_table(
        ["store", "nodes", "result", "seconds", "write p99, ms", "event p99, ms", "generator lag p99, ms", "generator, cores"],
        [
            [
                store,
                number(t["nodes"]),
                (failure(t) or "sustained") + cap_note(t),
                *(number(t[name]) for name in ("seconds", "write_p99_ms", "event_p99_ms", "generator_lag_p99_ms", "generator_cores")),
            ]
            for store, t in trials
        ],
    )
    sizing = markdown_table(
        [
            "store",
            "nodes",
            "stored, MB",
            "mean cores, leader first",
            "cores in a burst",
            "mean cores at 100,000 nodes",
            "memory, MB",
            "disk, MB",
        ],
        [
            [
                store,
                number(t["nodes"]),
                number(t["stored_bytes"] / 1e6),
                ", ".join(f"{cores:.2f}" for cores in t["member_cores"]),
                f"{max(t['member_burst_cores']):.2f}",
                f"{cores_at_100k(t):.2f}",
                *(number(max(t[name]) / 1e6) for name in ("memory_peaks", "disk_peaks")),
            ]
            for store, t in trials
            if not failure(t)
        ],
    )
    return (
        f"A cycle takes {part['settings']['cycle']:g} s (`--cycle`). At most {part['settings']['pods_max']:,} pods are stored "
        "(`--pods-max`). That limit shortens the list\nof larger sizes and lowers their memory and disk use, but not their rates.\n\n"
        f"{outcomes}\n### Sizing per member\n\n"
        "Single figures are those of the member that uses the most. Cores at 100,000 nodes are scaled linearly, not measured.\n"
        "Memory is the peak of anonymous memory, without the page cache. The trials of a store share one data set, so memory and disk\n"
        f"may include what a larger trial left. Five-minute cycles keep more history and need more of both.\n\n{sizing}"
    )


def disk_section(part: Row) -> str:
    return (
        "This is the whole data directory, including the WAL, after creating every object once and restarting the members.\n\n"
        + markdown_table(
            ["store", "values, MB", "disk per member, MB"],
            [
                [store, number(row["stored_bytes"] / 1e6), spread([size / 1e6 for size in row["member_bytes"]])]
                for store, row in part["results"].items()
            ],
        )
    )


SECTIONS = {
    "nodes": ("Nodes sustained", nodes_section),
    "cpu": ("CPU per write", rounds_section),
    "threads": ("I/O threads", rounds_section),
    "disk": ("Disk", disk_section),
}


def page(parts: Row) -> str:
    text = [
        "# Performance under Kubernetes\n",
        "`./dev bench kubernetes` generates this page and [kubernetes.json](kubernetes.json). "
        "Figures are means, with their range in parentheses.\n",
        target_table(targets(parts)),
    ]
    for name, (title, section) in SECTIONS.items():
        if part := parts.get(name):
            text += [
                f"## {title}\n",
                section(part),
                f"Measured on {part['date']} with etcd {part['etcd']} on {part['machine']}. "
                f"The load average before the run was {part['load_average']:.1f}.\n",
            ]
    return "\n".join([*text, METHOD])

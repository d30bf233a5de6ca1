"""Computes the targets of the Kubernetes benchmark and formats its page."""

from collections.abc import Sequence
from statistics import fmean

from figures import markdown_table
from kubernetes_cluster import MEMBERS, Row
from kubernetes_search import bounds, failure

FAIRLEAD, ETCD, RELEASE = "Fairlead", "etcd", "earlier release"
THREADS = {0: "no I/O threads", 2: "two I/O threads"}
LOADS = {"fixed": "at the same fixed rate", "saturation": "at saturation"}


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def spread(values: Sequence[float]) -> str:
    if not values:
        return ""
    return number(fmean(values)) + (f" ({number(min(values))} to {number(max(values))})" if len(values) > 1 else "")


def target(text: str, unit: str, values: Row, subject: str = FAIRLEAD, reference: str = ETCD, *, most: float) -> Row:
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
        "most": most,
        "pass": bool(measured) and ratio <= most,
    }


def column(stores: Row, name: str) -> Row:
    return {store: [row[name] for row in rows] for store, rows in stores.items()}


def cores_at_100k(trial: Row) -> float:
    return float(max(trial["member_cores"]) * 100_000 / trial["nodes"])


def cap_note(row: Row | None) -> str:
    return f", with {row['pods']:,.0f} of {row['pods_uncapped']:,.0f} pods stored" if row and row["pods"] < row["pods_uncapped"] else ""


def nodes_targets(stores: Row) -> list[Row]:
    best = {store: bounds(trials)[0] for store, trials in stores.items()}
    cores = {store: [cores_at_100k(trial)] if trial else [] for store, trial in best.items()}
    return [target("mean CPU of the busiest member, scaled to 100,000 nodes", "cores", cores, most=1)]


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
                f"at most {number(t['most'])}",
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
        "bench/kubernetes/README.md describes the method. Figures are means, with their range in parentheses.\n",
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
    return "\n".join(text)

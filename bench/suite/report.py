"""From stored rows to the page and its plots."""
from statistics import median

import bounds_report
import svg
import targets
from figures import CONTROL, CPU, MIB, RELEASE, THEM, US, markdown_table, medians, ratios, rounds_of, share, spread
from targets import HOUSEKEEPING, SCENARIOS

# etcd's own advice for a small cluster is 1000 writes/s; clusters of moderate size read at 2000/s.
YARDSTICKS = [("put-3-256", "writes/s", 1000), ("read-l-3-256", "linearizable reads/s", 2000)]

LOAD_COLUMNS = {"rate": "per second", "p50_ms": "p50 ms", "p99_ms": "p99 ms", CPU: "server CPU µs", "server_cores": "server cores",
                "client_cpu_us_per_op": "client CPU µs", "disk_bytes_per_op": "disk bytes", "syncs_per_op": "syncs"}
NOT_RANKED = ("server_cores", "client_cpu_us_per_op")  # A faster server uses more cores, and the client is the same for both.

# The figures of the other tables: (label, scenario, column).
MEMORY = [(f"{text} memory after {when}", "memory", f"{kind}_after_{when}_bytes")
          for when in ("load", "restart") for text, kind in (("anonymous", "anonymous"), ("resident", "rss"))]
FOOTPRINT = [*MEMORY, ("restart to first linearizable read", "memory", "restart_seconds"),
             ("on disk after load", "memory", "on_disk_bytes"), ("fill, puts/s", "memory", "rate"),
             ("bytes of memory per idle connection", "crowd-open", "memory_bytes_per_thing"),
             ("bytes of memory per lease", "lease-grant", "memory_bytes_per_thing")]
FAILOVER = [("gap in writes when the leader is killed, ms", "failover", "gap_ms"),
            ("gap in writes when its machine is lost, ms", "failover-lost", "gap_ms"),
            ("the same in an idle cluster, ms", "failover-idle", "gap_ms"),
            ("puts that failed or were still unanswered after a failover", "failover", "unacknowledged")]
PAUSES = [("p99.9 without housekeeping, ms", "housekeeping-none", "p999_ms"),
          *((f"{text}: {figure}", scenario, column) for scenario, text in HOUSEKEEPING.items()
            for column, figure in (("p999_ms", "p99.9, ms"), ("seconds", "duration, s"), ("errors", "failed puts")))]
LARGE = [(label, "large", column) for column, label in {
    "cgroups": "members that ran in a cgroup", "fill_rate": "fill, puts/s", "on_disk_bytes": "on disk after the fill",
    "restart_seconds": "restart to first linearizable read", "read_rate": "random reads/s", "read_p99_ms": "reads, p99 ms",
    "put_rate": "random puts/s", "put_p99_ms": "puts, p99 ms", "learner_seconds": "the learner's catch-up",
    "learner_p999_ms": "puts during the catch-up, p99.9 ms", "peak_bytes": "peak resident memory of each process"}.items()]

SECTIONS = [("Failover", FAILOVER), ("Housekeeping", PAUSES), ("Memory and restarts", FOOTPRINT), ("Large data set", LARGE)]


def target_table(results):
    with_release = any(result.get("release") for result in results)
    lines = []
    for result in results:
        values, reference, release = (spread(result.get(key), result.get("column", ""), result["unit"])
                                      for key in ("fairlead", "reference", "release"))
        if result.get("release") and result["reference_name"] == THEM and result["reference"] and median(result["reference"]):
            release += f", ratio {share(median(result['release']) / median(result['reference']))}"
        lines.append([result["target"], values, f"{result['reference_name']}: {reference}" if result["reference"] else "-",
                      targets.ratio_text(result), targets.limit_text(result), "pass" if result["pass"] else "**fail**",
                      *[release] * with_release])
    return markdown_table(["target", US, "compared with", "ratio", "required", "", *[RELEASE] * with_release], lines)


def etcd_wins(rows):
    """Returns a table row for each figure of the report in which etcd's median is better by more than 1 %."""
    figures = [(f"{label}: {title}", name, column) for name, label in SCENARIOS for column, title in LOAD_COLUMNS.items()
               if column not in NOT_RANKED] + FAILOVER + PAUSES + FOOTPRINT
    compared = [(label, column, column == "rate", rounds_of(rows, name, US, column), rounds_of(rows, name, THEM, column))
                for label, name, column in figures]
    lines = []
    for label, column, more_is_better, fairlead, etcd in compared:
        high, low = (etcd, fairlead) if more_is_better else (fairlead, etcd)
        if high and low and median(high) > 1.01 * median(low):
            overlap = "one round" if len(high) == 1 else "no" if min(high) > max(low) else "yes"
            lines.append([label, spread(fairlead, column), spread(etcd, column), overlap])
    return lines


def scenario_table(rows):
    lines = [[label, contender, *(spread(rounds_of(rows, name, contender, column), column) for column in LOAD_COLUMNS)]
             for name, label in SCENARIOS for contender in (US, THEM, RELEASE) if rounds_of(rows, name, contender, CPU)]
    return markdown_table(["load", "", *LOAD_COLUMNS.values()], lines)


def figure_table(rows, figures):
    """Has a column for each contender that was measured. Returns None if there is none."""
    measured = [(label, column, {c: values for c in (US, CONTROL, THEM, RELEASE) if (values := rounds_of(rows, name, c, column))})
                for label, name, column in figures]
    names = [c for c in (US, CONTROL, THEM, RELEASE) if any(c in found for _, _, found in measured)]
    lines = [[label, *(spread(found.get(c), column) for c in names)] for label, column, found in measured
             if found and (column != "errors" or any(map(any, found.values())))]
    return markdown_table(["", *names], lines) if lines else None


def plots(rows, results):
    """{file name: svg text}"""
    def bars(figures, divisor=1):
        found = [(label, {c: [v / divisor for v in values] for c in (US, THEM) if (values := rounds_of(rows, name, c, column))})
                 for label, name, column in figures]
        return [(label, values) for label, values in found if values]

    def loads(column, *endings):
        return bars([(label, name, column) for name, label in SCENARIOS if name.endswith(endings)])

    charts = {
        "cpu.svg": (svg.bars, "Server CPU per operation", "microseconds, all members; less is better", loads(CPU, "-256", "watch-1")),
        "throughput.svg": (svg.bars, "Operations per second, 256 in flight", "more is better", loads("rate", "-256")),
        "latency.svg": (svg.bars, "Median latency, one call at a time", "milliseconds; less is better", loads("p50_ms", "-1-1", "-3-1")),
        "share.svg": (svg.shares, "CPU as a share of etcd's", "percent; the thick line is the limit",
                      [(r["target"], r["ratio"], ratios(r["fairlead"], r["reference"]), r["most"])
                       for r in results if (r["column"], r["reference_name"]) == (CPU, THEM)]),
        "memory.svg": (svg.bars, "Memory", "MiB; less is better", bars(MEMORY, MIB)),
        "housekeeping.svg": (svg.bars, "p99.9 of puts during housekeeping", "milliseconds; less is better",
                             bars([(text, name, "p999_ms") for name, text in HOUSEKEEPING.items()])),
    }
    return {name: draw(title, unit, data) for name, (draw, title, unit, data) in charts.items() if data}


def fact_lines(parts):
    """Lists the servers and the machine. Where parts differ, it names the parts of each value."""
    lines = []
    for key in (US, THEM, RELEASE, "machine"):
        values = {}
        for name, facts in parts.items():
            if key in facts:
                values.setdefault(facts[key], []).append(name)
        lines += [f"- {key}: {value}" + (f" ({', '.join(names)})" if len(values) > 1 else "") for value, names in values.items()]
    return lines + [f"- **The part {name} is incomplete**; `report.json` has the errors."
                    for name, facts in parts.items() if facts.get("failures")]


def write(directory, texts):
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (directory / name).write_text(text)


def files(stored, sections=()):
    """Returns the text of the page and of each plot, by file name."""
    rows, parts = stored["rows"], stored["parts"]
    results, wins = targets.results(rows), etcd_wins(rows)
    pictures = plots(rows, results)
    lines = ["# Fairlead compared with etcd", "",
             "`./dev bench` writes this page; `report.json` has every round and the commits. The servers ran in alternating rounds on the "
             "same machine and disk. A figure is the median of the rounds, with the minimum and maximum in parentheses or as a whisker. "
             "A figure without them was measured once. CPU is the user and system time of all members together. "
             "`bench/suite/README.md` describes the method.", "",
             *fact_lines(parts), "", "## Targets", "",
             "A ratio compares the medians; its range is that of the single rounds. A limit without a ratio applies to the worst round. "
             "The servers with and without zstd run at the same time on one CPU, and the median of their ratios counts.", "",
             target_table(results)]
    for scenario, text, yardstick in YARDSTICKS:
        if rates := rounds_of(rows, scenario, US, "rate"):
            lines.append(f"{US}, three members: {spread(rates, unit=text)}; the yardstick is {yardstick:,}.  ")
    if any(row["contender"] == THEM for row in rows):
        lines += ["", "## Where etcd wins", "",
                  f"etcd's median is more than 1 % better in {len(wins) or 'none'} of the figures on this page. "
                  "Disk bytes and syncs are per operation.", "",
                  markdown_table(["figure", US, THEM, "ranges overlap"], wins) if wins else ""]
    lines += sections
    for title, figures in SECTIONS:
        if table := figure_table(rows, figures):
            lines += [f"## {title}", "", table]
    lines += [*bounds_report.section(medians(rows)), "## Loads", "",
              scenario_table(rows),
              "## Runs", "", "The load average is from the start of a part. A preceding part contributes about 2 to it.", "",
              markdown_table(["part", "when", "rounds", "load average", "sizes"],
                             [[name, *(facts.get(key, "-") for key in ("when", "rounds", "load", "sizes"))]
                              for name, facts in parts.items()]),
              "## Plots", "", *(f"![{name}]({name})" for name in pictures)]
    return {**pictures, "report.md": "\n".join(lines) + "\n"}

"""Replays the load of kube-apiserver against three members of Fairlead and of etcd.

The report is written to build/bench/kubernetes. Parts that are not run keep their earlier results there.
The exit code is 1 if a target of a measured part is missed, except with --quick.
"""

import argparse
import contextlib
import datetime
import json
import os
import shutil
import signal
import sys
from pathlib import Path

import kubernetes_report as report
import kubernetes_search as search
from cluster import BenchError, file_system_of, harness, machine
from kubernetes_cluster import Contender, Row, temporary_store

GENERATOR = harness.programs.BIN / "fairlead-bench"
SETTINGS = {"rounds": 5, "seconds": 4, "cycle": 10, "trials": 5, "pods_max": 300_000, "nodes": 5000}
QUICK = {"rounds": 1, "seconds": 1, "cycle": 2, "trials": 1, "pods_max": 2000, "nodes": 500}


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def alternate(contenders: list[Contender], loads: list[str], args: argparse.Namespace) -> Row:
    """Returns the rounds of each load and contender. A round is one cycle, and compacts the history of the round before it."""
    rows: Row = {load: {contender.name: [] for contender in contenders} for load in loads}
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(temporary_store(contender, args.dir, GENERATOR)) for contender in contenders]
        for store in stores:
            store.start()
        for load in loads:
            for number in range(args.rounds + 1):  # Round 0 is the warm-up.
                for store in stores if number % 2 else reversed(stores):
                    row = store.run(
                        "kubernetes" if load == "fixed" else "kubernetes-saturate",
                        [s for s in stores if s is not store],
                        nodes=args.nodes,
                        seconds=args.seconds,
                        cycle=args.seconds,
                        warmup=0,
                        pods_max=min(args.pods_max, 5000),
                        objects_max=max(args.nodes, int(args.seconds + 4) * 1000),
                    )
                    if row["failure"]:
                        raise BenchError(f"{store.name}: {row['failure']}")
                    if number > 0:
                        rows[load][store.name].append(row)
                        say(f"{store.name}, {load}, round {number}: {row['cpu_us']:.0f} µs per write at {row['writes_per_second']:.0f}/s")
    return rows


def measure_cpu(contenders: list[Contender], args: argparse.Namespace) -> Row:
    return alternate(contenders, ["fixed", "saturation"], args)


def measure_threads(contenders: list[Contender], args: argparse.Namespace) -> Row:
    variants = [Contender(name, contenders[0].program, (f"--fairlead-io-threads={count}",)) for count, name in report.THREADS.items()]
    return alternate(variants, ["saturation"], args)


def measure_nodes(contenders: list[Contender], args: argparse.Namespace) -> Row:
    """Leaves out etcd. A larger cluster is different work, and a short trial with a latency cutoff understates what etcd can serve."""
    rows: Row = {}
    for contender in (contender for contender in contenders if contender.name != report.ETCD):
        trials = rows[contender.name] = []
        nodes = args.nodes * 2
        with temporary_store(contender, args.dir, GENERATOR) as store:
            while nodes and len(trials) < args.trials:
                trial = store.run(
                    "kubernetes-trial", nodes=nodes, cycle=args.cycle, seconds=3 * args.cycle, warmup=args.cycle / 5, pods_max=args.pods_max
                )
                trials.append(trial)
                say(
                    f"{contender.name}, {nodes:,} nodes: {search.failure(trial) or 'sustained'} after {trial['seconds']:.0f} s; "
                    f"p99 of writes {trial['write_p99_ms']:.0f} ms, of events {trial['event_p99_ms']:.0f} ms"
                )
                nodes = search.next_size(trials, len(os.sched_getaffinity(0)))
    return rows


def measure_disk(contenders: list[Contender], args: argparse.Namespace) -> Row:
    rows = {}
    for contender in contenders:
        with temporary_store(contender, args.dir, GENERATOR) as store:
            row = store.run("kubernetes-fill", nodes=args.nodes, pods_max=args.pods_max)
            store.start()  # This waits until every member has applied the fill.
            # etcd deletes old WAL files every 30 seconds, and when it starts.
            for member in store.members:
                member.stop()
            store.start()
            sizes = store.disk_bytes()
        rows[contender.name] = {"member_bytes": sizes, **{name: row[name] for name in ("nodes", "pods", "pods_uncapped", "stored_bytes")}}
        say(f"{contender.name}: {max(sizes) / 1e6:,.0f} MB of disk per member")
    return rows


PARTS = {"cpu": measure_cpu, "threads": measure_threads, "disk": measure_disk, "nodes": measure_nodes}


def parse_arguments(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench kubernetes", description=__doc__)
    add = parser.add_argument
    add("--only", action="append", choices=PARTS, help="run only this part; may be repeated")
    add("--quick", action="store_true", help="use very small settings, to check the benchmark itself")
    add("--release", metavar="COMMIT", help="also measure this earlier release of Fairlead")
    add("--rounds", type=int, help="rounds of the parts cpu and threads (default: %(default)s)")
    add("--seconds", type=float, help="length of a round (default: %(default)s)")
    add("--nodes", type=int, help="cluster size; the search starts at twice this (default: %(default)s)")
    add("--cycle", type=float, help="seconds between compactions and between bursts in a trial (default: %(default)s)")
    add("--trials", type=int, help="most sizes to try for each store (default: %(default)s)")
    add("--pods-max", type=int, help="most pods to store; each needs 50 KB of free disk space (default: %(default)s)")
    add("--dir", type=Path, default=harness.ROOT / "build/bench", help="directory for the members' data")
    add("--out", type=Path, default=harness.ROOT / "build/bench/kubernetes", help="directory for the report")
    parser.set_defaults(**(QUICK if "--quick" in arguments else SETTINGS))
    args = parser.parse_args(arguments)
    args.settings = {name: getattr(args, name) for name in SETTINGS}
    if min(args.settings.values()) <= 0 or args.nodes < search.NODES_MIN:
        parser.error(f"numbers must be positive, and --nodes at least {search.NODES_MIN}")
    args.only = args.only or list(PARTS)
    return args


def check_disk(args: argparse.Namespace) -> None:
    args.dir.mkdir(parents=True, exist_ok=True)
    if file_system_of(args.dir) in ("tmpfs", "ramfs"):
        raise BenchError(f"{args.dir} is in memory, where fsync costs nothing; set --dir")
    needed, free = 5e9 + (args.pods_max * 50e3 if {"nodes", "disk"} & set(args.only) else 0), shutil.disk_usage(args.dir).free
    if free < needed:
        raise BenchError(f"{args.dir} has {free / 1e9:.0f} GB free and needs {needed / 1e9:.0f} GB; set --dir or lower --pods-max")


def save(directory: Path, name: str, part: Row) -> None:
    path = directory / "kubernetes.json"
    parts = (json.loads(path.read_text())["parts"] if path.exists() else {}) | {name: part}
    directory.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"targets": report.targets(parts), "parts": parts}) + "\n")
    path.with_suffix(".md").write_text(report.page(parts))


def main(args: argparse.Namespace) -> int:
    check_disk(args)
    contenders = [Contender(report.FAIRLEAD, harness.programs.FAIRLEAD), Contender(report.ETCD, harness.programs.etcd())]
    if args.release:
        built = os.environ.get("BASELINE_BIN")
        contenders.append(Contender(report.RELEASE, Path(built, "fairlead") if built else harness.programs.release(args.release)))
    facts = {
        "date": str(datetime.date.today()),
        "machine": machine(args.dir),
        "settings": args.settings,
        "release": args.release,
        "etcd": harness.run(contenders[1].program, "--version").stdout.split()[2],
        "load_average": os.getloadavg()[0],
    }
    parts = {}
    for name in args.only:
        parts[name] = facts | {"results": PARTS[name](contenders, args)}
        save(args.out, name, parts[name])
    targets = report.targets(parts)
    print(f"{report.target_table(targets)}\nThe report is {args.out / 'kubernetes.md'}")
    return 0 if args.quick or all(target["pass"] for target in targets) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # This stops the members and deletes their data.
    try:
        sys.exit(main(parse_arguments(sys.argv[1:])))
    except BenchError as error:
        say(f"error: {error}")
        sys.exit(2)

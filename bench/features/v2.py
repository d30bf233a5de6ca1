#!/usr/bin/env python3
"""What a set of the v2 API costs on three members, with 256 in flight at the leader: Fairlead and etcd 3.5 take turns.

Fails if Fairlead's CPU time for a set, of all members together, is more than a quarter of etcd's.
Needs FAIRLEAD_BIN (folder with fairlead and fairlead-bench) and ETCD35_BIN (folder with etcd and etcdctl)."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import BenchError, Cluster, file_system_of

ROOT = Path(__file__).resolve().parents[2]
IN_FLIGHT = 256
SHARE_MAX = 1 / 4
WARMUP_SECONDS = 3

Figures = dict[str, float]


def measure(name: str, program: Path, work: Path, seconds: float, keys: int) -> Figures:
    contender = {"name": name, "program": str(program.resolve()), "flags": ["--enable-v2"]}
    with Cluster(contender, 3, work, f"{os.environ['ETCD35_BIN']}/etcdctl") as cluster:
        # HTTP/1.1 has one request in flight on a connection.
        words = [
            f"{os.environ['FAIRLEAD_BIN']}/fairlead-bench",
            "v2-set",
            "--endpoints",
            cluster.leader_endpoint(),
            "--pids",
            cluster.pids,
            "--connections",
            IN_FLIGHT,
            "--in-flight",
            IN_FLIGHT,
            "--keys",
            keys,
            "--seconds",
            seconds,
            "--warmup",
            WARMUP_SECONDS,
        ]
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=seconds + 120)
        for member in cluster.members:
            member.check_alive()
    if done.returncode != 0:
        raise BenchError(f"{name}: {done.stderr.strip()}")
    row = json.loads(done.stdout)
    if row["errors"]:
        raise BenchError(f"{name}: {row['errors']:.0f} sets failed: {row['first_error']}")
    return {figure: row[figure] for figure in ("cpu_us_per_op", "rate", "p50_ms", "p99_ms")}


def show(name: str, row: Figures) -> None:
    print(
        f"  {name:9} CPU {row['cpu_us_per_op']:6.1f} us a set  {row['rate']:8,.0f}/s"
        f"  p50 {row['p50_ms']:6.2f} ms  p99 {row['p99_ms']:6.2f} ms",
        flush=True,
    )


def compare(work: Path, rounds: int, seconds: float, keys: int) -> bool:
    programs = {"etcd": Path(os.environ["ETCD35_BIN"], "etcd"), "Fairlead": Path(os.environ["FAIRLEAD_BIN"], "fairlead")}
    costs: dict[str, list[float]] = {name: [] for name in programs}
    for _ in range(rounds):
        for name, program in programs.items():
            row = measure(name, program, work, seconds, keys)
            show(name, row)
            costs[name].append(row["cpu_us_per_op"])
    etcd, fairlead = statistics.median(costs["etcd"]), statistics.median(costs["Fairlead"])
    good = fairlead <= SHARE_MAX * etcd
    print(
        f"{'ok  ' if good else 'FAIL'}  CPU for a v2 set: Fairlead {fairlead:.1f} us, etcd {etcd:.1f} us:"
        f" 1/{etcd / fairlead:.2f} (goal: 1/{1 / SHARE_MAX:.0f} or less)"
    )
    return good


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each server; the median counts (default: 3)")
    parser.add_argument("--seconds", type=float, default=5, help="of a measurement (default: 5)")
    # With so few keys the warm-up creates most of them on both servers. Replacing a value has a longer response.
    parser.add_argument("--keys", type=int, default=10_000, help="from which each set chooses one (default: 10000)")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="a folder on the disk to measure (default: build)")
    args = parser.parse_args()
    if min(args.rounds, args.keys) < 1 or not 1 <= args.seconds <= 3600 or not args.dir.is_dir():
        parser.error("--rounds and --keys must be at least 1, --seconds from 1 to 3600, and --dir a folder")
    if not {"FAIRLEAD_BIN", "ETCD35_BIN"} <= os.environ.keys():
        parser.error("FAIRLEAD_BIN and ETCD35_BIN must be set: ./dev bench v2 does that")
    print(f"{os.cpu_count()} processors, {file_system_of(args.dir)}, load {os.getloadavg()[0]:.1f}", flush=True)
    try:
        with tempfile.TemporaryDirectory(prefix="bench-v2-", dir=args.dir.resolve()) as work:
            good = compare(Path(work), args.rounds, args.seconds, args.keys)
    except BenchError as error:
        sys.exit(f"bench v2: {error}")
    print(f"{int(good)} passed, {int(not good)} failed")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Three members of Fairlead and three of Debian's ZooKeeper take turns at the same loads. Writes the figures of zookeeper.md.

Needs FAIRLEAD_BIN (folder with fairlead, fairleadctl and fairlead-bench) and Debian's package zookeeper."""

import argparse
import contextlib
import dataclasses
import datetime
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import bounds
import zookeeper_report as report
from cluster import FSYNC_METRICS, BenchError, Cluster, file_system_of, machine, version_of
from ensemble import JAR, Ensemble
from zookeeper_report import LOADS, Load, Row

ROOT = Path(__file__).resolve().parents[2]
RAMP_SECONDS = 0.3  # the time until all requests of a measurement are in flight
SETTLE_SECONDS_MAX = 5
IDLE_CORES = 0.05
# The JVM is warm when its compiler takes less than this of ZooKeeper's CPU time in a pass over the loads.
COMPILER_SHARE_WARM = 0.05
ATTEMPTS_MAX = 3  # for a measurement in which ZooKeeper stalls


class StallError(BenchError):
    """A load completed no operation, although no request failed."""


def cpu_seconds(pids: list[int]) -> float:
    """Returns the CPU time of all threads, including those that have exited."""
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids)  # the number that clock_getcpuclockid(3) gives


def compiler_seconds(pids: list[int]) -> float:
    """CPU time of the JVM's just-in-time compilers."""
    nanos = 0
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):  # the thread has exited
                if "CompilerThre" in (thread / "comm").read_text():
                    nanos += int((thread / "schedstat").read_text().split()[0])
    return nanos * 1e-9


@dataclasses.dataclass
class Side:
    """A running cluster of Fairlead or ZooKeeper."""

    name: str
    mode_prefix: str  # the prefix of its modes in fairlead-bench
    pids: list[int]
    endpoints: str
    follower: Callable[[], str]
    syncs: Callable[[], float]
    finish_writes: Callable[[], None]

    def run(self, mode: str, endpoints: str, *flags: object) -> Row:
        words = [f"{os.environ['FAIRLEAD_BIN']}/fairlead-bench", self.mode_prefix + mode, "--endpoints", endpoints, *flags]
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise BenchError(f"{self.name}: {done.stderr.strip()}")
        row: Row = json.loads(done.stdout)
        if row["errors"]:
            raise BenchError(f"{self.name}: {row['operations']:.0f} operations, {row['errors']:.0f} errors: {row.get('first_error', '')}")
        if not row["operations"]:
            raise StallError(f"{self.name} completed no operation during the measurement")
        if mode != "read":
            self.finish_writes()
        self.settle()
        return row

    def settle(self) -> None:
        """Waits for background work after a load. That work counts for this side and must not slow down the other."""
        end, step = time.monotonic() + SETTLE_SECONDS_MAX, 0.15
        while time.monotonic() < end:
            before = cpu_seconds(self.pids) - compiler_seconds(self.pids)
            time.sleep(step)
            if cpu_seconds(self.pids) - compiler_seconds(self.pids) - before < IDLE_CORES * step:
                return

    def measure(self, load: Load, keys: int, seconds: float) -> Row:
        endpoints = self.follower() if load.in_flight == 1 else self.endpoints
        syncs = self.syncs() if load.mode == "put" else 0
        cpu, compiler = cpu_seconds(self.pids), compiler_seconds(self.pids)
        row = self.run(
            load.mode,
            endpoints,
            "--keys",
            keys,
            "--in-flight",
            load.in_flight,
            "--consistency",
            load.consistency,
            "--seconds",
            seconds,
            "--warmup",
            RAMP_SECONDS,
        )
        row.update(cpu_seconds=cpu_seconds(self.pids) - cpu, compiler_seconds=compiler_seconds(self.pids) - compiler)
        if load.mode == "put" and self.syncs() <= syncs:
            raise BenchError(f"{self.name} has acknowledged writes, and counts no sync of its log")
        return row

    def memory_bytes(self) -> float:
        """Returns the members' mean resident memory, including mapped files."""
        pages = [int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in self.pids]
        return sum(pages) * os.sysconf("SC_PAGE_SIZE") / len(pages)


def warm_up(zookeeper: Side, fairlead: Side, keys: int, seconds_max: float) -> float:
    """Returns the duration of ZooKeeper's warm-up."""
    begin = time.monotonic()
    while True:
        share = report.compiler_share([zookeeper.measure(load, keys, 2) for load in LOADS if load.in_flight > 1])
        took = time.monotonic() - begin
        print(f"  warm-up, {took:.0f} s: the JVM's compiler takes {share:.0%} of ZooKeeper's CPU time", flush=True)
        if share < COMPILER_SHARE_WARM or took > seconds_max:
            break
    for load in LOADS:
        if load.in_flight > 1:
            fairlead.measure(load, keys, 1)
    return took


def measure_round(side: Side, load: Load, keys: int, seconds: float) -> Row:
    """ZooKeeper 3.8.0 can stall for seconds while it has a single client. Such a measurement has no figures, so it is repeated."""
    for _ in range(ATTEMPTS_MAX - 1 if side.name == report.THEM else 0):
        try:
            return side.measure(load, keys, seconds)
        except StallError as error:
            print(f"  {error}; repeating it", flush=True)
    return side.measure(load, keys, seconds)


def take_turns(sides: list[Side], args: argparse.Namespace) -> report.Rows:
    rows: report.Rows = {(load, side.name): [] for load in LOADS for side in sides}
    for number in range(args.rounds):
        print(f"round {number + 1} of {args.rounds}", flush=True)
        for load in LOADS:
            for side in sides if number % 2 == 0 else sides[::-1]:
                row = measure_round(side, load, args.keys, args.seconds)
                rows[load, side.name].append(row)
                print(
                    f"  {side.name:9} {load.name:11} {load.in_flight:3} in flight {row['rate']:9,.0f}/s"
                    f"  CPU {report.cpu_us([row]):7.1f} us",
                    flush=True,
                )
    return rows


def first_line(*command: str) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=ROOT, check=False)
    return done.stdout.partition("\n")[0] if done.returncode == 0 else "unknown"


def compare(work: Path, args: argparse.Namespace) -> str:
    """The figures, as Markdown."""
    programs, load_before = Path(os.environ["FAIRLEAD_BIN"]).resolve(), os.getloadavg()[0]
    # ZooKeeper keeps no history. So Fairlead pays for dropping its own.
    flags = ["--auto-compaction-retention", "1s"]
    contender = {"name": report.US, "program": str(programs / "fairlead"), "flags": flags}
    with Ensemble(work) as ensemble, Cluster(contender, 3, work, str(programs / "fairleadctl")) as cluster:
        zookeeper = Side(
            report.THEM,
            "zookeeper-",
            [server.process.pid for server in ensemble.servers],
            ",".join(server.endpoint for server in ensemble.servers),
            ensemble.follower,
            ensemble.syncs,
            lambda: None,
        )
        fairlead = Side(
            report.US,
            "",
            [member.pid for member in cluster.members],
            cluster.endpoints,
            lambda: bounds.leader_and_follower(cluster)[1].endpoint,
            lambda: cluster.fsyncs().get(FSYNC_METRICS[0], 0),
            lambda: bounds.checkpoint(cluster),
        )
        sides = [zookeeper, fairlead]
        memory = {"at the start": {side.name: side.memory_bytes() for side in sides}}
        for side in sides:
            side.run("fill", side.endpoints, "--keys", args.keys, "--timeout", 300)
        memory[f"with {args.keys:,} keys"] = {side.name: side.memory_bytes() for side in sides}
        warm_seconds = warm_up(zookeeper, fairlead, args.keys, args.warmup)
        rows = take_turns(sides, args)
        memory["after all loads"] = {side.name: side.memory_bytes() for side in sides}
        java = first_line("java", "--version")
        versions = f"Fairlead {version_of(programs / 'fairlead')}; ZooKeeper {ensemble.version()} on {java}"
    return report.text(
        rows,
        memory,
        load_before > (os.cpu_count() or 1) / 2,
        {
            "date": f"{datetime.datetime.now(datetime.UTC):%Y-%m-%d}",
            "command": f"`{' '.join(['./dev bench zookeeper', *sys.argv[1:]])}`",
            "versions": versions,
            "machine": machine(work),
            "load average": f"{load_before:.1f} before, {os.getloadavg()[0]:.1f} at the end",
            "data": f"{args.keys:,} keys of 32 B with values of 256 B, chosen at random",
            "rounds": f"{args.rounds} of {args.seconds:g} s for each load and side",
            "warm-up of the JVM": f"the fill, then {warm_seconds:.0f} s of load",
        },
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("--rounds", type=int, default=3, help="measurements of each load on each side (default: 3)")
    parser.add_argument("--seconds", type=float, default=2, help="of a measurement (default: 2)")
    parser.add_argument("--warmup", type=float, default=600, help="seconds after which the warm-up ends in any case (default: 600)")
    parser.add_argument("--keys", type=int, default=100_000, help="from which each operation chooses one (default: 100000)")
    parser.add_argument("--quick", action="store_true", help="only shows that it works: one round, few keys, and the page stays as it is")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="a folder on the disk to measure (default: build)")
    args = parser.parse_args()
    if min(args.rounds, args.keys) < 1 or not 1 <= args.seconds <= 3600 or not 0 <= args.warmup <= 3600 or not args.dir.is_dir():
        parser.error("--rounds and --keys must be at least 1, --seconds from 1 to 3600, --warmup from 0 to 3600, and --dir a folder")
    if file_system_of(args.dir) in ("tmpfs", "ramfs", "devtmpfs"):
        parser.error(f"{args.dir} is in memory, where a sync costs nothing: choose another folder with --dir")
    if "FAIRLEAD_BIN" not in os.environ or not JAR.exists():
        parser.error(f"FAIRLEAD_BIN must be set, and {JAR} be there: ./dev bench zookeeper sees to both")
    if args.quick:
        args.rounds, args.seconds, args.warmup, args.keys = 1, 1, 0, 1000
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # stops the servers on SIGTERM too
    try:
        with tempfile.TemporaryDirectory(prefix="bench-zookeeper-", dir=args.dir.resolve()) as work:
            figures = compare(Path(work), args)
        print(f"\n{figures}")
        if not args.quick:
            report.PAGE.write_text(report.with_figures(report.PAGE.read_text(), figures))
            print(f"written to {report.PAGE}")
    except BenchError as error:
        sys.exit(f"bench zookeeper: {error}")
    except KeyboardInterrupt:
        sys.exit("bench zookeeper: interrupted; the page is as it was")
    print("1 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""Measures a standby's lag, its CPU cost for the source, and the pause of a switchover, with two clusters of three members."""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

from cluster import BenchError, Cluster, harness

REVISION = "etcd_debugging_mvcc_current_revision"
FILL_VALUE_BYTES = 4096
Row = tuple[str, list[float], float]  # a name, its values, and the limit for their median


def load(cluster: Cluster, mode: str, *flags: object) -> dict[str, float]:
    output = harness.run(
        harness.programs.BIN / "fairlead-bench", mode, "--endpoints", cluster.leader_endpoint(), "--pids", cluster.pids, *flags, timeout=900
    ).stdout
    return dict(json.loads(output.splitlines()[-1]))


def busy_process(work: Path, cores: float) -> harness.Process:
    """Starts a control: an unrelated process that uses this share of a core. Members batch more when they have to share the CPU."""
    loop = (
        "import time\nbegin = time.monotonic()\nwhile True:\n"
        f"    if time.process_time() > {cores} * (time.monotonic() - begin): time.sleep(0.02)"
    )
    return harness.Process(work / "control.log", sys.executable, "-c", loop).spawn()


def print_rows(rows: list[Row]) -> int:
    for name, values, limit in rows:
        print(f"{name}: {statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f}); the limit is {limit:.3g}")
    failed = sum(statistics.median(values) > limit for _, values, limit in rows)
    print(f"{len(rows) - failed} passed, {failed} failed")
    return int(failed > 0)


def new_cluster(work: str, name: str) -> Cluster:
    contender = {"name": name, "program": harness.programs.FAIRLEAD, "flags": ["--quota-backend-bytes=-1"]}
    return Cluster(contender, 3, work, harness.programs.FAIRLEADCTL)


def command(verb: str, source: Cluster, target: Cluster) -> list[object]:
    return [harness.programs.FAIRLEADCTL, verb, f"--from={source.endpoints}", f"--to={target.endpoints}"]


@contextmanager
def replicating(source: Cluster, target: Cluster) -> Iterator[None]:
    process = harness.Process(target.directory / "replicate.log", *command("replicate", source, target), "--verify-interval=0")
    with process.spawn():
        process.wait_for_log("replicating timeline")
        process.wait_until("the standby", lambda: target.members[0].metric(REVISION) >= source.members[0].metric(REVISION), 900)
        yield


def lag_and_cost(source: Cluster, target: Cluster, rounds: int, seconds: float) -> tuple[float, list[float]]:
    """Returns the p99 of the lag metric, and each round's ratio of the source's CPU per put with and without the standby."""
    rate = load(source, "put", "--seconds", 3)["rate"] / 2
    print(f"half of the maximum rate: {rate:,.0f} puts/s", flush=True)
    paced = ("paced", "--put-rate", rate, "--in-flight", 4000, "--seconds", seconds)
    lags, ratios = [], []
    for _ in range(rounds):
        with replicating(source, target), ThreadPoolExecutor(1) as pool:
            used, begin = target.cpu_seconds(), time.monotonic()
            running = pool.submit(load, source, *paced)
            time.sleep(1)  # the warm-up
            while not running.done():
                lags.append(target.members[0].metric("fairlead_replication_lag_seconds"))
                time.sleep(0.1)
            cores = (target.cpu_seconds() - used) / (time.monotonic() - begin)
        with busy_process(target.directory, cores):
            control = load(source, *paced)["cpu_us_per_op"]
        print(
            f"CPU per put: {running.result()['cpu_us_per_op']:.1f} us with the standby at {running.result()['rate']:,.0f}/s,"
            f" {control:.1f} us beside a process that also uses {cores:.2f} cores",
            flush=True,
        )
        ratios.append(running.result()["cpu_us_per_op"] / control)
    return sorted(lags)[len(lags) * 99 // 100], ratios


def pause(source: Cluster, target: Cluster) -> float:
    """Returns the time from the last write that the source acknowledges to the first that the target does."""
    with replicating(source, target), ThreadPoolExecutor(1) as pool:
        switchover = pool.submit(harness.run, *command("switchover", source, target), "--yes")
        last = time.monotonic()
        while not (switchover.done() and switchover.exception()):
            for cluster in source, target:
                with suppress(harness.CallError, OSError):
                    cluster.members[0].put("probe", "")
                    if cluster is target:
                        return time.monotonic() - last
                    last = time.monotonic()
            time.sleep(0.005)
        raise BenchError(switchover.exception())


@contextmanager
def clusters(work: str) -> Iterator[tuple[Cluster, Cluster]]:
    with new_cluster(work, "source") as source, new_cluster(work, "target") as target:
        yield source, target


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench replication", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each measurement (default: 5)")
    parser.add_argument("--seconds", type=float, default=4, help="length of a round under load (default: 4)")
    parser.add_argument("--mib", type=int, default=1024, help="data for the switchovers (default: 1024)")
    args = parser.parse_args()
    if min(args.rounds, args.seconds, args.mib) < 1:
        parser.error("numbers must be at least 1")
    with tempfile.TemporaryDirectory(prefix="bench-replication-", dir=harness.ROOT / "build") as work:
        with clusters(work) as (source, target):
            lag, ratios = lag_and_cost(source, target, args.rounds, args.seconds)
        with clusters(work) as (source, target):
            load(source, "fill", "--keys", (args.mib << 20) // FILL_VALUE_BYTES, "--value-bytes", FILL_VALUE_BYTES, "--timeout", 600)
            pauses = [pause(*((target, source) if number % 2 else (source, target))) for number in range(args.rounds)]
    return print_rows(
        [
            ("p99 of the lag, in seconds", [lag], 1),
            ("source CPU with a standby, as a ratio", ratios, 1.15),
            (f"pause of a switchover with {args.mib} MiB, in seconds", pauses, 2),
        ]
    )


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench replication: {error}")

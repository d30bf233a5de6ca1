"""Measures the cost of a continuous backup for the leader, the writes that a crash loses, and the speed and memory of a replay."""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import BenchError, Cluster, harness
from replication import REVISION, Row, busy_process, load, new_cluster, print_rows

CTL = harness.programs.FAIRLEADCTL


@contextmanager
def archiving(cluster: Cluster, store: Path) -> Iterator[harness.Process]:
    """The archiver reads from the leader, which is the worst case."""
    process = harness.Process(
        store.with_suffix(".log"), CTL, "snapshot", "archive", f"--to={store}", f"--endpoints={cluster.leader_endpoint()}"
    )
    with process.spawn():
        process.wait_for_log("archiving changes to", seconds=600)
        yield process


def cpu_seconds(pid: int) -> float:
    return sum(int(task.read_text().split()[0]) for task in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def compact(cluster: Cluster) -> None:
    cluster.control("compaction", cluster.members[0].put("compacted", "")["header"]["revision"], "--physical", "--command-timeout=60s")


def cost(cluster: Cluster, work: Path, rate: float, seconds: float) -> tuple[float, float]:
    """Returns the ratios of the leader's CPU time and of the p99, to those beside a process that is as busy as the archiver."""
    leader = next(member for member in cluster.members if member.is_leader())

    def measure() -> tuple[float, float]:
        before = cpu_seconds(leader.pid)
        result = load(cluster, "paced", "--put-rate", rate, "--in-flight", 4000, "--seconds", seconds)
        return cpu_seconds(leader.pid) - before, result["p99_ms"]

    compact(cluster)
    with tempfile.TemporaryDirectory(dir=work) as store, archiving(cluster, Path(store)) as archiver:
        used, begin = cpu_seconds(archiver.pid), time.monotonic()
        cpu, p99 = measure()
        cores = (cpu_seconds(archiver.pid) - used) / (time.monotonic() - begin)
    compact(cluster)
    with busy_process(work, cores):
        control_cpu, control_p99 = measure()
    print(f"archiver: {cores:.2f} cores; leader: {cpu:.2f} s against {control_cpu:.2f}; p99: {p99:.1f} ms against {control_p99:.1f}")
    return cpu / control_cpu, p99 / control_p99


def restore(store: Path) -> tuple[int, float, int]:
    """Returns the revision, the seconds and the peak memory in KiB."""
    measure = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:]); print(resource.getrusage(-1).ru_maxrss)"
    begin = time.monotonic()
    done = harness.run(sys.executable, "-c", measure, CTL, "snapshot", "restore", store, f"--data-dir={store}.data", timeout=900)
    seconds = time.monotonic() - begin
    shutil.rmtree(f"{store}.data")
    return int(re.findall(r"keys as of revision (\d+)", done.stderr)[0]), seconds, int(done.stdout)


def replay_and_loss(cluster: Cluster, store: Path, rate: float, seconds: float) -> list[Row]:
    compact(cluster)
    first, restores, acknowledged = cluster.members[0].metric(REVISION), [], {}
    with archiving(cluster, store) as archiver:
        for rounds in 2, 4:
            for _ in range(rounds):
                compact(cluster)
                load(cluster, "put", "--seconds", seconds)
            time.sleep(6)
            restores.append(restore(store))
        windows = json.loads(harness.run(CTL, "snapshot", "list", store, "-w=json").stdout)["archive"]
        if sum(window["state"] == "recoverable" for window in windows) != 1:
            raise BenchError("the archiver took a second base backup: lower --seconds")
        end = time.monotonic() + 9.9  # just before the second upload
        while time.monotonic() < end:
            acknowledged[int(cluster.members[0].put("probe", "")["header"]["revision"])] = time.monotonic()
        for process in archiver, *cluster.members:
            process.kill()
    for revision, duration, kib in restores:
        print(f"replayed {revision - first:,.0f} revisions in {duration:.1f} s with {kib >> 10} MiB")
    return [
        ("seconds of writes lost in a crash", [end - acknowledged[restore(store)[0]]], 10),
        ("maximum write rate over replay rate", [rate * duration / (revision - first) for revision, duration, _ in restores], 1 / 3),
        ("memory for three times the changes, as a ratio", [restores[1][2] / restores[0][2]], 1.5),
    ]


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench archive", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="rounds of the cost measurement (default: 5)")
    parser.add_argument("--seconds", type=float, default=6, help="length of a round under load (default: 6)")
    args = parser.parse_args()
    if min(args.rounds, args.seconds) < 1:
        parser.error("numbers must be at least 1")
    with tempfile.TemporaryDirectory(prefix="bench-archive-", dir=harness.ROOT / "build") as work, new_cluster(work, "source") as cluster:
        rate = load(cluster, "put", "--seconds", 3)["rate"]
        print(f"the maximum rate is {rate:,.0f} puts/s; the cost is measured at half of it", flush=True)
        ratios = [cost(cluster, Path(work), rate / 2, args.seconds) for _ in range(args.rounds)]
        return print_rows(
            [
                ("leader CPU, as a ratio", [cpu for cpu, _ in ratios], 1.1),
                ("p99, as a ratio", [p for _, p in ratios], 1.2),
                *replay_and_loss(cluster, Path(work, "store"), rate, args.seconds / 2),
            ]
        )


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench archive: {error}")

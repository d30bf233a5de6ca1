"""Measures a light caller's latency beside a flood, and what quotas and the audit log cost.

The member and the clients have one CPU each.
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import BenchError, Member, harness
from replication import Row, print_rows

KEYS = "--keys", 10_000, "--value-bytes", 1000
FLOODS = {
    "small puts": ("put", "--connections", 16, "--in-flight", 4096),
    "large puts": ("put", "--connections", 4, "--in-flight", 64, "--keys", 100, "--value-bytes", 200_000),
    "lists": ("flood-lists", "--connections", 4, "--in-flight", 16, *KEYS),
    "watches": ("flood-watches", "--connections", 4, "--in-flight", 64, *KEYS),
}
MEMBER_CPU, *_, CLIENT_CPU = sorted(os.sched_getaffinity(0)) * 2


@contextlib.contextmanager
def running(work: Path, program: Path | str, *flags: object) -> Iterator[Member]:
    with tempfile.TemporaryDirectory(dir=work) as directory, Member("m", program, Path(directory)) as member:
        member.prefix = ["taskset", "-c", MEMBER_CPU]
        member.flags = ["--log-level=error", "--quota-backend-bytes=8589934592", *flags]
        yield member.start()


def load_lines(member: Member, mode: str, *flags: object, background: bool = False) -> list[dict[str, Any]]:
    command = harness.programs.BIN / "fairlead-bench", mode, "--endpoints", member.endpoint, "--pids", member.pid, *flags
    policy = "--idle" if background else "--other"
    output = harness.run("taskset", "-c", CLIENT_CPU, "chrt", policy, 0, *command, timeout=900).stdout
    lines = [json.loads(line) for line in output.splitlines()]
    if lines[-1].get("errors") or lines[-1].get("failure"):
        raise BenchError(f"{mode} had errors: {output}")
    return lines


def load(member: Member, mode: str, *flags: object, background: bool = False) -> dict[str, float]:
    return load_lines(member, mode, *flags, background=background)[-1]


def cpu_per_write(member: Member, seconds: float) -> float:
    lines = load_lines(member, "kubernetes-saturate", "--nodes", 1000, "--seconds", seconds)
    last = [line for line in lines if line.get("phase") == "sample"][-1]
    return float(last["cpu_0"] / last["writes"])


def wait_for_quiet_disk(work: Path) -> None:
    """Waits up to 30 s for 2 s without a slow sync. A disk can stay busy with the files of the previous round after their deletion."""
    os.sync()
    quiet_since = start = time.monotonic()
    with tempfile.TemporaryFile(dir=work) as file:
        while (now := time.monotonic()) < min(quiet_since + 2, start + 30):
            os.pwrite(file.fileno(), b"x", 0)
            os.fdatasync(file.fileno())
            if time.monotonic() - now > 0.01:
                quiet_since = time.monotonic()
            time.sleep(0.01)


def beside_flood(member: Member, flood: Sequence[object], seconds: float) -> tuple[float, float, float]:
    """Returns the light caller's p99 alone and beside the flood, and the share of its rate that the flood keeps."""
    light = "--put-rate", 100, "--connections", 1, "--keys", 1, "--key-bytes", 64, "--seconds", seconds, "--warmup", 0.5
    mode, *flags = flood

    def run_flood(length: float) -> float:
        # The flood's generator must not delay the light caller's on their shared CPU. With only a low priority, it could still
        # finish its time slice first.
        return load(member, str(mode), *flags, "--warmup", 0.5, "--seconds", length, background=True)["rate"]

    load(member, "fill", *KEYS)
    alone, flood_alone = load(member, "paced", *light)["p99_ms"], run_flood(seconds)
    with ThreadPoolExecutor(1) as pool:
        flooding = pool.submit(run_flood, seconds + 0.5)
        return alone, load(member, "paced", *light)["p99_ms"], flooding.result() / flood_alone


def fairness_rows(work: Path, args: argparse.Namespace) -> list[Row]:
    controls: list[float] = []
    results = []
    programs = {"Fairlead": harness.programs.FAIRLEAD} | ({} if args.without_etcd else {"etcd": harness.programs.etcd()})
    for name, flood in FLOODS.items():
        for server, program in programs.items():
            rounds = []
            for _ in range(args.rounds):
                wait_for_quiet_disk(work)  # A busy disk would raise the latency alone, and with it the limit.
                with running(work, program) as member:
                    rounds.append(beside_flood(member, flood, args.seconds))
            alone, beside, kept = zip(*rounds, strict=True)
            p99 = statistics.median(alone)
            print(f"{server}, {name}: p99 {p99:.1f} ms alone, {statistics.median(beside):.1f} ms beside the flood", flush=True)
            if server == "Fairlead":
                controls += alone
                results.append((name, beside, kept))
    # All floods share their control, so that a few disturbed rounds cannot raise the limit of one.
    p99 = statistics.median(controls)
    rows: list[Row] = []
    for name, beside, kept in results:
        rows.append((f"p99 in ms beside {name}", list(beside), max(3 * p99, p99 + 10)))
        rows.append((f"share of their rate that {name} lose", [1 - share for share in kept], 0.3))
    return rows


def cost_rows(work: Path, args: argparse.Namespace) -> list[Row]:
    prefixes = ["/registry/*/", "/registry/pods/*/", "/bench/", *(f"/registry/resource{i}/" for i in range(97))]
    (work / "limits.yaml").write_text(json.dumps({"quotas": [{"prefix": prefix, "bytes": "8GiB"} for prefix in prefixes]}))
    quotas = f"--fairlead-limits-file={work / 'limits.yaml'}"
    variants = {"plain": [], "quotas": [quotas], "audit": [f"--fairlead-audit-log={work / 'audit.log'}"]}
    cpu: dict[str, list[float]] = {name: [] for name in variants}
    for _ in range(args.rounds):
        # The variants run at the same time, so that a change in the machine's speed affects all alike.
        with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(variants)) as pool:
            members = [stack.enter_context(running(work, harness.programs.FAIRLEAD, *flags)) for flags in variants.values()]
            for name, value in zip(variants, pool.map(lambda member: cpu_per_write(member, args.seconds), members), strict=True):
                cpu[name].append(value)

    def restart_seconds(member: Member, *flags: str) -> float:
        member.stop()
        begin = time.monotonic()
        member.spawn(*flags)
        load(member, "first-read")
        return time.monotonic() - begin

    with running(work, harness.programs.FAIRLEAD) as member:
        load(member, "fill", "--keys", 1_000_000)
        restart_seconds(member)  # The first restart also has to wait for the fill's files to be written back.
        os.sync()
        # A restart is so short that one disturbance can double it, so it gets more rounds.
        restarts = [restart_seconds(member, quotas) / restart_seconds(member) for _ in range(4 * args.rounds)]
    relative = {name: [value / plain for value, plain in zip(values, cpu["plain"], strict=True)] for name, values in cpu.items()}
    return [
        ("CPU on the Kubernetes mix with 100 quotas, as a ratio", relative["quotas"], 1.03),
        ("CPU on the Kubernetes mix with the audit log, as a ratio", relative["audit"], 1.1),
        ("restart of 1,000,000 keys with quotas, as a ratio", restarts, 1.2),
    ]


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench sharing", description=__doc__)
    parser.add_argument("--only", choices=["fairness", "cost"], help="run one part")
    parser.add_argument("--without-etcd", action="store_true", help="do not measure etcd")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each measurement (default: 5)")
    parser.add_argument("--seconds", type=float, default=5, help="length of a round under load (default: 5)")
    args = parser.parse_args()
    if min(args.rounds, args.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    parts = {"fairness": fairness_rows, "cost": cost_rows}
    with tempfile.TemporaryDirectory(prefix="bench-sharing-", dir=harness.ROOT / "build") as work:
        return print_rows([row for name, part in parts.items() if args.only in (None, name) for row in part(Path(work), args)])


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench sharing: {error}")

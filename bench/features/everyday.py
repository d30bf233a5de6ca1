"""Measures CPU time and latency of three members at everyday rates, beside etcd and an earlier release."""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from cluster import BenchError, Cluster, harness, machine
from figures import CPU, RELEASE, THEM, US, Row, markdown_table, ratios, rounds_of, share, spread
from runner import alternating, flush

MIX_CLIENT = harness.ROOT / "build/mix-client"
NO_WORSE = 1.1  # Alternating rounds cannot show a smaller difference.
COLUMNS = {CPU: "CPU", "p50_ms": "median latency", "event_p50_ms": "median delay of an event"}


def puts(rate: int, cluster: Cluster, seconds: float, value_bytes: int = 256) -> Row:
    command = harness.programs.BIN / "fairlead-bench", "paced", "--endpoints", cluster.leader_endpoint(), "--pids", cluster.pids
    flags = "--put-rate", rate, "--value-bytes", value_bytes, "--keys", 1000, "--connections", 4, "--in-flight", 4000
    output = harness.run(*command, *flags, "--warmup", 0.5, "--seconds", seconds, timeout=seconds + 60).stdout
    row: Row = json.loads(output.splitlines()[-1])
    if row["errors"]:
        raise BenchError(f"{cluster.contender['name']}: puts failed: {row['first_error']}")
    return row


def mix(rate: int, cluster: Cluster, seconds: float) -> Row:
    command = "timeout", f"{seconds + 60}", str(MIX_CLIENT), f"-endpoints={cluster.endpoints}", f"-rate={rate}", f"-duration={seconds}s"
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout
        client.stdout.readline()
        before = cluster.cpu_seconds()
        result = client.stdout.readline()
        used = cluster.cpu_seconds() - before
    if client.returncode != 0:
        raise BenchError(f"{cluster.contender['name']}: the mix failed")
    row: Row = json.loads(result)
    return {**row, CPU: used * 1e6 / row["writes"]}


def idle(cluster: Cluster, seconds: float) -> Row:
    """One second counts as one operation."""
    before = cluster.cpu_seconds()
    time.sleep(seconds)
    return {CPU: (cluster.cpu_seconds() - before) * 1e6 / seconds}


# Each scenario has its load and its limits. A limit is the highest ratio of Fairlead's figure to another server's.
SCENARIOS: dict[str, tuple[Callable[[Cluster, float], Row], list[tuple[str, str, float]]]] = {
    "idle": (idle, [(CPU, RELEASE, NO_WORSE)]),
    "200 puts/s": (partial(puts, 200), [(CPU, THEM, 1 / 4.3), ("p50_ms", RELEASE, NO_WORSE)]),
    "1,000 puts/s": (partial(puts, 1000), [(CPU, THEM, 1 / 2.7), ("p50_ms", RELEASE, 1 / 2)]),
    "4,000 puts/s": (partial(puts, 4000), [(CPU, THEM, 1 / 2), ("p50_ms", RELEASE, 0.75)]),
    "100 puts/s of 100 KB": (partial(puts, 100, value_bytes=100_000), [(CPU, RELEASE, NO_WORSE)]),
    "the mix at 100 writes/s": (partial(mix, 100), [(CPU, THEM, 1 / 4), ("event_p50_ms", RELEASE, NO_WORSE)]),
    "the mix at 750 writes/s": (partial(mix, 750), [(CPU, THEM, 1 / 3.5), ("event_p50_ms", RELEASE, NO_WORSE)]),
    "the mix at saturation": (partial(mix, 0), [(CPU, THEM, 1 / 10)]),
}


def measure(scenario: str, programs: dict[str, Path], work: str, args: argparse.Namespace) -> list[Row]:
    """Starts new clusters, so that the background work of one scenario is not charged to the next."""
    rows = []
    with contextlib.ExitStack() as stack:
        contenders = [{"name": name, "program": program, "flags": []} for name, program in programs.items()]
        clusters = [stack.enter_context(Cluster(contender, 3, work, harness.programs.FAIRLEADCTL)) for contender in contenders]
        for cluster in clusters:
            for member in cluster.members:
                stack.callback(member.kill)  # etcd can take seconds to shut down.
        for cluster in alternating(clusters, args.rounds):
            rows.append({**SCENARIOS[scenario][0](cluster, args.seconds), "scenario": scenario, "contender": cluster.contender["name"]})
            if scenario != "idle":
                flush(cluster)
    return rows


def report(rows: list[Row], servers: list[str]) -> int:
    table, results = [], []
    for scenario, (_, limits) in SCENARIOS.items():
        for column, figure in COLUMNS.items():
            if rounds_of(rows, scenario, US, column):
                table.append([f"{scenario}: {figure}", *(spread(rounds_of(rows, scenario, name, column), column) for name in servers)])
        for column, reference, limit in limits:
            if each := ratios(rounds_of(rows, scenario, US, column), rounds_of(rows, scenario, reference, column)):
                ratio = statistics.median(each)
                text = f"{scenario}, {COLUMNS[column]}: {share(ratio)} ({share(min(each))} to {share(max(each))}) of {reference}"
                results.append((ratio <= limit, f"{text}, at most {share(limit)}"))
    print("CPU is in microseconds per write, summed over the members. Latency is in milliseconds.\n")
    print(markdown_table(["figure", *servers], table))
    for passed, text in results:
        print("ok  " if passed else "FAIL", text)
    failed = sum(not passed for passed, _ in results)
    print(f"{len(results) - failed} passed, {failed} failed")
    return int(failed > 0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench everyday", description=__doc__, allow_abbrev=False)
    parser.add_argument("--release", metavar="COMMIT", help="also measure the server of this commit, and check the limits that refer to it")
    parser.add_argument("--scenario", default="", help="run only the scenarios whose name contains this")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each scenario (default: 5)")
    parser.add_argument("--seconds", type=float, default=3, help="length of a round (default: 3)")
    args = parser.parse_args()
    if min(args.rounds, args.seconds) < 1:
        parser.error("--rounds and --seconds must be at least 1")
    scenarios = [name for name in SCENARIOS if args.scenario in name]
    if not scenarios:
        parser.error(f"--scenario matches none of: {'; '.join(SCENARIOS)}")
    programs = {US: harness.programs.FAIRLEAD, THEM: harness.programs.etcd()}
    if args.release:
        programs[RELEASE] = Path(os.environ["BASELINE_BIN"]) / "fairlead"
    with tempfile.TemporaryDirectory(prefix="bench-everyday-", dir=harness.ROOT / "build") as work:
        print(machine(Path(work)), flush=True)
        return report([row for scenario in scenarios for row in measure(scenario, programs, work, args)], list(programs))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench everyday: {error}")

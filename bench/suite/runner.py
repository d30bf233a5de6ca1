"""What the parts of bench/run share: clusters, the load generator, the order of the rounds and the measured rows."""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import time
import traceback
from collections.abc import Iterator, Sequence
from typing import Any, TypeVar

import bounds
import duet
from cluster import BenchError, Cluster, Member, wait_for
from figures import THEM, Row, show

Contender = dict[str, Any]  # name, program and flags
T = TypeVar("T")

LOAD_SECONDS_MAX = 3600
PRINTED = ("rate", "p50_ms", "p99_ms", "p999_ms", "cpu_us_per_op")


def say(text: str) -> None:
    print(f"[{time.strftime('%H:%M:%S')}] {text}\n", end="", flush=True)  # one write, as a duet has two threads


def in_turn(items: Sequence[T], round_number: int) -> Sequence[T]:
    """Reverses the order in every second round, so that a drift of the machine's speed favors no contender."""
    return items[::-1] if round_number % 2 else items


def alternating(items: Sequence[T], rounds: int) -> list[T]:
    return [item for number in range(rounds) for item in in_turn(items, number)]


def with_flags(contender: Contender, *flags: object) -> Contender:
    return {**contender, "flags": [*contender["flags"], *flags]}


def defragment(members: Sequence[Member], token: str = "") -> None:
    """etcd responds when it has finished. Fairlead responds at once, writes a checkpoint and then removes obsolete records."""
    for member in members:
        member.call("maintenance/defragment", token=token, timeout=300)
    wait_for("the defragmentation", lambda: not any(member.metric("etcd_disk_defrag_inflight") for member in members), 300)


def flush(cluster: Cluster) -> None:
    """Waits until the applied writes are in the data files."""
    if cluster.contender["name"] == THEM:
        time.sleep(0.1)  # its --backend-batch-interval
    else:
        defragment([member for member in cluster.members if member.running()], cluster.root_token)


def wait_caught_up(member: Member, leader: Member, seconds: float) -> None:
    """Waits until the member has applied nearly all that the leader has. Writes may continue meanwhile."""

    def caught_up() -> bool:
        member.check_alive()
        wanted, applied = (int(m.status().get("raftAppliedIndex", 0)) for m in (leader, member))
        return applied >= wanted - 100

    wait_for(f"{member.name} to catch up", caught_up, seconds)


class Runner:
    def __init__(self, options: argparse.Namespace, programs: dict[str, str]) -> None:
        self.options, self.programs = options, programs
        self.rows: list[Row] = []
        self.duet_rows: list[Row] = []  # those against a baseline
        self.failures: list[str] = []
        self.repeated: set[str] = set()  # If it is not empty, only these scenarios run.

    def wanted(self, scenario: str) -> bool:
        if self.repeated:
            return scenario in self.repeated
        return not self.options.scenario or self.options.scenario in scenario

    def against_baseline(self) -> bool:
        return bool(self.options.baseline) and duet.playing()

    @contextlib.contextmanager
    def attempt(self, what: str) -> Iterator[None]:
        """Records a failure of the block and continues after it, so that the other measurements are not lost."""
        try:
            yield
        except Exception as error:
            if duet.playing():
                raise  # the other side must stop too
            say(f"{what} failed: {error if isinstance(error, BenchError) else traceback.format_exc()}")
            self.failures.append(f"{what} failed: {(str(error) or repr(error)).splitlines()[0]}")

    @contextlib.contextmanager
    def clusters(self, contenders: Sequence[Contender], size: int) -> Iterator[list[Cluster]]:
        """Starts a cluster of each contender. The members are killed at the end, because etcd can take seconds to shut down."""
        started: list[Cluster] = []
        with contextlib.ExitStack() as stack:
            try:
                for contender in contenders:
                    started.append(stack.enter_context(Cluster(contender, size, self.options.dir, self.programs["etcdctl"])))
                yield started
            finally:
                for cluster in started:
                    for member in cluster.members:
                        member.kill()

    def command(self, mode: str, cluster: Cluster, endpoints: str, *flags: object, program: str = "load") -> list[str]:
        return [self.programs[program], mode, "--endpoints", endpoints, "--pids", cluster.pids, *map(str, flags)]

    def phases(
        self, mode: str, cluster: Cluster, endpoints: str, *flags: object, program: str = "load", env: dict[str, str] | None = None
    ) -> list[Row]:
        """Runs the load generator, and returns a row for each phase of the mode."""
        if self.against_baseline() and mode != "fill" and "--user" not in flags:
            bounds.checkpoint(cluster)  # else one side may write that of an earlier load during this one
        command = self.command(mode, cluster, endpoints, *flags, program=program)
        running = [member for member in cluster.members if member.running()]
        with duet.in_step():
            done = subprocess.run(command, capture_output=True, text=True, timeout=LOAD_SECONDS_MAX, env={**os.environ, **(env or {})})
        for member in running:
            member.check_alive()
        if done.returncode != 0:
            raise BenchError(f"{done.stderr.strip()}\n{' '.join(command)}")
        return [json.loads(line) for line in done.stdout.splitlines()]

    def load(self, mode: str, cluster: Cluster, endpoints: str, *flags: object, **options: Any) -> Row:
        return self.phases(mode, cluster, endpoints, *flags, **options)[-1]

    @contextlib.contextmanager
    def paced(self, cluster: Cluster, member: Member, rate: int, *flags: object) -> Iterator[Row]:
        """Sends `rate` puts per second to the member during the block. The row is filled in at the end."""
        # etcd rejects writes when 5,000 wait to be applied.
        command = self.command(
            "paced",
            cluster,
            member.endpoint,
            "--put-rate",
            rate,
            "--connections",
            4,
            "--in-flight",
            4000,
            "--seconds",
            LOAD_SECONDS_MAX,
            *flags,
        )
        row: Row = {}
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                if not (process.stdout and process.stdout.readline()):
                    raise BenchError(f"the load did not start: {process.communicate()[1]}")
                yield row
                process.send_signal(signal.SIGUSR1)
                out, error = process.communicate(timeout=120)
            finally:
                process.kill()
        if process.returncode != 0:
            raise BenchError(error.strip())
        row.update(json.loads(out))
        for column in ("cpu_us_per_op", "server_cores", "disk_bytes_per_op"):  # wrong if a member starts or stops in the block
            del row[column]

    def restart_seconds(self, member: Member) -> float:
        """Restarts the member gracefully. Returns the time from the start of the process to its first linearizable read."""
        member.stop()
        with subprocess.Popen(
            [self.programs["load"], "first-read", "--endpoints", member.endpoint, "--timeout", "120"],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        ) as probe:
            time.sleep(0.1)  # until the probe is running
            started = time.monotonic_ns()
            member.spawn()
            out, error = probe.communicate(timeout=150)
        member.check_alive()
        if probe.returncode != 0:
            raise BenchError(f"after a restart: {error.strip()}")
        return (int(json.loads(out)["monotonic_nanos"]) - started) * 1e-9

    def add(self, row: Row, scenario: str, name: str, printed: Sequence[str] = PRINTED) -> None:
        columns = [column for column in printed if column in row] or list(row)
        errors = f"  errors {row['errors']:.0f}: {row.get('first_error')}" if row.get("errors") else ""
        say(f"  {name:9} {scenario:16} " + "  ".join(f"{column} {show(row[column], column)}" for column in columns) + errors)
        (self.duet_rows if self.against_baseline() else self.rows).append({**row, "scenario": scenario, "contender": name})

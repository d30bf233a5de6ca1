"""The part `housekeeping`: the latency of puts at a fixed rate while three members do background work."""

import contextlib
import math
import os
import resource
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence

import bounds
from cluster import BenchError, Cluster, wait_for
from figures import CONTROL, THEM, US, Row
from runner import Contender, Runner, alternating, defragment, flush, wait_caught_up, with_flags

RATE = 4000
VALUE_BYTES = 5000  # of the data set
SMALL_PUTS = ("--key-bytes", 33, "--keys", 10_000)  # another key length, so that they do not overwrite the data set
BURST_PUTS = 5000  # 25 MB, a little less than what triggers a checkpoint
CATCHUP_ENTRIES = 30_000  # The default of 5,000 lasts 1.25 s at RATE, too short for a restart of etcd.
WINDOW_SECONDS_MIN, CONTROL_SECONDS_MAX = 1, 3
PRINTED = ("p50_ms", "p99_ms", "p999_ms", "seconds", "busy_cores")
SPIN = """
import sys, time
print(flush=True)
start, used = time.monotonic(), time.process_time()
while (elapsed := time.monotonic() - start) < 60:
    if time.process_time() - used > elapsed * float(sys.argv[1]):
        time.sleep(0.005)
"""


@contextlib.contextmanager
def unrelated_work(cores: float) -> Iterator[None]:
    """Keeps so many cores busy with processes that do nothing else."""
    count = math.ceil(cores)
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-Sc", SPIN, str(cores / count)], stdout=subprocess.PIPE))
            stack.callback(process.kill)
            assert process.stdout
            process.stdout.readline()
        yield


class Housekeeping:
    """One contender's cluster. Each kind of housekeeping is a method that prepares it and returns the measurement."""

    def __init__(self, runner: Runner, cluster: Cluster) -> None:
        self.runner, self.cluster, self.name = runner, cluster, cluster.contender["name"]
        self.keys = runner.options.housekeeping_mb * 1_000_000 // VALUE_BYTES
        self.leader, self.follower = bounds.leader_and_follower(cluster)
        self.quiet_cores = 0.0
        self.log_kept_until = 0.0
        self.overwritten = self.compacted = False  # whether there is work for a compaction, and for cleaning
        runner.load("fill", cluster, self.leader.endpoint, "--keys", self.keys, "--value-bytes", VALUE_BYTES, "--timeout", 600)
        flush(cluster)

    def cpu_seconds(self) -> float:
        """Includes this script and its finished children, which request the housekeeping and poll for its end."""
        return self.cluster.cpu_seconds() + time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    def during(self, action: Callable[[], object], seconds_min: float = WINDOW_SECONDS_MIN) -> Row:
        with self.runner.paced(self.cluster, self.leader, RATE, *SMALL_PUTS, "--warmup", 0.2) as row:
            start, used = time.monotonic(), self.cpu_seconds()
            action()
            time.sleep(max(0, start + seconds_min - time.monotonic()))
            row["cores"] = (self.cpu_seconds() - used) / (time.monotonic() - start)
        return row

    def burst(self, puts: int, *flags: object) -> None:
        row = self.runner.load(
            "paced", self.cluster, self.leader.endpoint, "--put-rate", puts * 100, "--seconds", 0.01, "--warmup", 0, *flags
        )
        if row["errors"]:
            raise BenchError(f"a put failed: {row['first_error']}")

    def overwrite(self) -> None:
        """Overwrites random keys in a tenth of the data set, which leaves its data files partly obsolete."""
        self.burst(min(BURST_PUTS, self.keys // 20), "--keys", self.keys // 10, "--value-bytes", VALUE_BYTES)
        self.overwritten = True

    def compact(self) -> None:
        self.leader.call("kv/compaction", {"revision": bounds.header(self.leader)["revision"], "physical": True}, timeout=300)
        self.overwritten, self.compacted = False, True

    def save(self) -> Row:
        def download() -> None:
            done = subprocess.run(
                [
                    "curl",
                    "-sS",
                    "--noproxy",
                    "*",
                    "--max-time",
                    "300",
                    "--http2-prior-knowledge",
                    "--data-binary",
                    "@-",
                    "-H",
                    "content-type: application/grpc",
                    "-H",
                    "te: trailers",
                    "-o",
                    os.devnull,
                    "-w",
                    "%{size_download}",
                    f"{self.leader.url}/etcdserverpb.Maintenance/Snapshot",
                ],
                input=bytes(5),
                capture_output=True,
            )
            if done.returncode != 0 or int(done.stdout) < self.keys * VALUE_BYTES:
                raise BenchError(f"the snapshot ended after {done.stdout.decode()} bytes: {done.stderr.decode()}")

        return self.during(download)

    def checkpoint(self) -> Row:
        flush(self.cluster)
        self.overwrite()
        return self.during(lambda: flush(self.cluster))

    def compaction(self) -> Row:
        if not self.overwritten:
            self.overwrite()
        return self.during(self.compact)

    def cleaning(self) -> Row:
        if not self.compacted:
            self.overwrite()
            self.compact()
        self.compacted = False
        # Fairlead's members clean at the same time after a compaction. etcd's are defragmented one at a time.
        return self.during(lambda: defragment([self.leader] if self.name == THEM else self.cluster.members))

    def rejoin(self, by_snapshot: bool) -> Row:
        row = self.during(lambda: wait_caught_up(self.follower.spawn(), self.leader, 60))
        received = ("etcd_network_snapshot_receive_success", "fairlead_snapshots_installed_total")
        if any(value for name, value in self.follower.metrics().items() if name.startswith(received)) != by_snapshot:
            raise BenchError(f"the follower caught up {'without' if by_snapshot else 'from'} a snapshot")
        return row

    def catch_up_by_log(self) -> Row:
        self.follower.kill()
        self.overwrite()
        return self.rejoin(by_snapshot=False)

    def catch_up_by_snapshot(self) -> Row:
        time.sleep(max(0, self.log_kept_until - time.monotonic()))
        self.follower.kill()
        inactive_at = time.monotonic() + 2  # Fairlead keeps the log for a follower for up to two election timeouts.
        self.burst(CATCHUP_ENTRIES, *SMALL_PUTS)
        flush(self.cluster)
        time.sleep(max(0, inactive_at - time.monotonic()))
        self.burst(1000, *SMALL_PUTS)
        flush(self.cluster)  # The second checkpoint releases the log.
        row = self.rejoin(by_snapshot=True)
        if self.name == THEM:
            self.log_kept_until = time.monotonic() + 30  # etcd's releaseDelayAfterSnapshot
        return row

    def measure(self, scenario: str) -> None:
        if not self.follower.running():  # after a failed measurement
            self.follower.spawn()
            self.cluster.wait_ready()
        self.leader, self.follower = bounds.leader_and_follower(self.cluster)
        row = KINDS[scenario](self)
        if scenario == QUIET:
            self.quiet_cores = row["cores"]
        row["busy_cores"] = max(0, row["cores"] - self.quiet_cores)
        self.runner.add(row, scenario, self.name, PRINTED)
        if self.name == US and scenario != QUIET:
            # Work that is still running would make the control look worse.
            wait_for("the cleaner", lambda: not any(member.metric("fairlead_cleaner_running") for member in self.cluster.members))
            with unrelated_work(row["busy_cores"]):
                control = self.during(lambda: None, min(row["seconds"], CONTROL_SECONDS_MAX))
            self.runner.add(control, scenario, CONTROL, PRINTED)


QUIET = "housekeeping-none"
KINDS: dict[str, Callable[[Housekeeping], Row]] = {
    QUIET: lambda side: side.during(lambda: None),
    "housekeeping-save": Housekeeping.save,
    "housekeeping-checkpoint": Housekeeping.checkpoint,
    "housekeeping-catchup-log": Housekeeping.catch_up_by_log,
    "housekeeping-catchup-snapshot": Housekeeping.catch_up_by_snapshot,
    "housekeeping-compaction": Housekeeping.compaction,
    "housekeeping-cleaning": Housekeeping.cleaning,
}


def run(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    with runner.clusters([with_flags(c, "--snapshot-catchup-entries", CATCHUP_ENTRIES) for c in contenders], 3) as clusters:
        for side in alternating([Housekeeping(runner, cluster) for cluster in clusters], rounds):
            for scenario in KINDS:
                if scenario == QUIET or runner.wanted(scenario):
                    with runner.attempt(f"{scenario} with {side.name}"):
                        side.measure(scenario)
            with runner.attempt(f"the checkpoint after a round of {side.name}"):
                flush(side.cluster)  # else it would be written during the next contender's round

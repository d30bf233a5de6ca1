#!/usr/bin/env python3
"""What a backup costs: `snapshot save --to` a folder from a follower of three members, against a plain copy of the snapshot with SHA-256
and the same compression; the leader's p99 of puts during it, against quiet; `snapshot restore`, and the start of a member from it.

The p99 is measured with shared processors, then with the follower and the backup on a processor of their own, as on another node.
Busy loops of the lowest priority in the place of the backup show what any use of those processors costs. On a virtual machine that can be
most of the delay, because the host serves the disk with the same processors.

Needs FAIRLEAD_BIN (folder with fairlead and fairleadctl), the program zstd, and eight times --mib of disk."""

import argparse
import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import os
import random
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from cluster import BenchError, Cluster, Member, file_system_of

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("FAIRLEAD_BIN", ROOT / "build/bin")).resolve()
CTL = str(BIN / "fairleadctl")
CONTENDER = {"name": "fairlead", "program": str(BIN / "fairlead"), "flags": ["--quota-backend-bytes=-1", "--election-timeout=5000"]}
ZSTD_LEVEL = 3  # the same as in ctl/backup/format/compress.cc
VALUE_BYTES = 8000  # two pages with its key: 128 of them are a MiB of the snapshot
PUT_PAUSE_SECONDS = 0.002


def run(*words: object) -> None:
    done = subprocess.run([CTL, "snapshot", *map(str, words)], capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        raise BenchError(done.stderr)


def seconds_of(work: Callable[[], None]) -> float:
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


def put(connection: http.client.HTTPConnection, values: dict[str, bytes]) -> None:
    one = b'{"requestPut":{"key":"%s","value":"%s"}}'
    puts = b",".join(one % (base64.b64encode(key.encode()), base64.b64encode(value)) for key, value in values.items())
    connection.request("POST", "/v3/kv/txn", b'{"success":[%s]}' % puts)
    reply = connection.getresponse()
    text = reply.read()
    if reply.status != 200:
        raise BenchError(f"a put failed: {text!r}")


def fill(endpoint: str, mib: int) -> None:
    """A quarter of each value is random hexadecimal digits; the rest is the same in all, as the field names of objects are."""
    connection, chance = http.client.HTTPConnection(endpoint, timeout=60), random.Random(1)
    same = chance.randbytes(VALUE_BYTES * 3 // 4)
    for n in range(mib):
        put(connection, {f"/bench/{n:06}/{i:03}": same + chance.randbytes(VALUE_BYTES // 8).hex().encode() for i in range(128)})


def p99_ms_during(endpoint: str, work: Callable[[], None]) -> float:
    """Returns the p99 put latency of one client. It pauses between puts to leave the CPUs to the measured work."""
    connection, latencies = http.client.HTTPConnection(endpoint, timeout=60), list[float]()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        while not running.done() or not latencies:
            latencies.append(seconds_of(lambda: put(connection, {"/probe": b"x" * 256})))
            time.sleep(PUT_PAUSE_SECONDS)
        running.result()
    return sorted(latencies)[len(latencies) * 99 // 100] * 1000


def plain_copy(source: Path, target: Path) -> None:
    sha = hashlib.sha256()
    with source.open("rb") as file, target.open("wb") as out:
        with subprocess.Popen(["zstd", f"-{ZSTD_LEVEL}", "--single-thread", "-c"], stdin=subprocess.PIPE, stdout=out) as zstd:
            assert zstd.stdin
            while piece := file.read(2**20):
                sha.update(piece)
                zstd.stdin.write(piece)
        if zstd.returncode != 0:
            raise BenchError(f"zstd ended with code {zstd.returncode}")
        os.fsync(out.fileno())


def busy_loops() -> None:
    """Runs a busy loop on each CPU that a backup would use: one for the sending member and one for fairleadctl."""
    loops = [
        subprocess.Popen(["chrt", "--idle", "0", "timeout", "3", "sh", "-c", "while :; do :; done"])
        for _ in range(min(2, len(os.sched_getaffinity(0))))
    ]
    for loop in loops:
        loop.wait()


def set_affinity(member: Member, processors: set[int]) -> None:
    for thread in os.listdir(f"/proc/{member.pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(int(thread), processors)


def measure_p99(cluster: Cluster, follower: Member, save: Callable[[], None], apart: int | None) -> None:
    """`apart` is the CPU that is reserved for the follower and the backup."""
    leader, every = cluster.leader_endpoint(), os.sched_getaffinity(0)
    backup_cpus, other_cpus = (every, every) if apart is None else ({apart}, every - {apart})
    for member in cluster.members:
        set_affinity(member, backup_cpus if member is follower else other_cpus)

    def p99_ms(work: Callable[[], None]) -> float:
        def placed() -> None:
            os.sched_setaffinity(0, backup_cpus)  # applies to this thread and its children
            work()

        return p99_ms_during(leader, placed)

    os.sched_setaffinity(0, other_cpus)
    quiet, control, busy = p99_ms(lambda: time.sleep(3)), p99_ms(busy_loops), p99_ms(save)
    os.sched_setaffinity(0, every)
    where = "shared processors" if apart is None else f"backup on processor {apart}"
    print(
        f"{where}: leader's p99 {busy:.2f} ms, quiet {quiet:.2f} ms: {busy / quiet:.2f} times (goal: 2);"
        f" beside busy loops {control / quiet:.2f} times",
        flush=True,
    )


def measure_backup(work: Path, mib: int, rounds: int) -> None:
    with Cluster(CONTENDER, 3, work, CTL) as cluster:
        leader = cluster.leader_endpoint()
        follower = next(m for m in cluster.members if m.endpoint != leader)
        fill(leader, mib)
        run("save", work / "plain.db", "--endpoints", follower.endpoint)

        def save() -> None:
            run("save", "--to", work / "store", "--endpoints", follower.endpoint)

        copies, backups = [], []
        for _ in range(rounds):
            copies.append(seconds_of(lambda: plain_copy(work / "plain.db", work / "copy")))
            backups.append(seconds_of(save))
            (work / "copy").unlink()
            shutil.rmtree(work / "store")
        copy, backup = statistics.median(copies), statistics.median(backups)
        print(f"backup {backup:.2f} s, plain copy {copy:.2f} s: {backup / copy:.2f} times (goal: 1.5)", flush=True)
        processors = sorted(os.sched_getaffinity(0))
        for apart in [None, processors[0], processors[-1]] if len(processors) > 1 else [None]:
            measure_p99(cluster, follower, save, apart)


def measure_restore(work: Path) -> None:
    cluster = Cluster(CONTENDER, 1, work, CTL)
    member = cluster.members[0]
    restore = seconds_of(
        lambda: run(
            "restore",
            work / "store",
            "--data-dir",
            member.directory / "data",
            "--name",
            member.name,
            "--initial-cluster",
            cluster.initial,
            "--initial-advertise-peer-urls",
            f"http://127.0.0.1:{member.peer_port}",
            "--bump-revision",
            10**9,
            "--mark-compacted",
            "--initial-cluster-token",
            "bench",
            "--result-file",
            work / "result",
        )
    )
    begin = time.monotonic()
    with cluster:
        print(f"restore {restore:.2f} s, then {time.monotonic() - begin:.2f} s until its member leads")
    result = json.loads((work / "result").read_text())
    print(
        f"{result['restored']['keys']} keys, snapshot {result['snapshot']['bytes'] >> 20} MiB, stored {result['object']['bytes'] >> 20} MiB"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=1024, help="size of the snapshot (default: 1024)")
    parser.add_argument("--rounds", type=int, default=2, help="of backup and copy, taking turns (default: 2)")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="a folder on the disk to measure (default: build)")
    args = parser.parse_args()
    if args.mib < 1 or args.rounds < 1 or not args.dir.is_dir():
        parser.error("--mib and --rounds must be at least 1, and --dir must be a folder")
    if not shutil.which("zstd"):
        parser.error("there is no program zstd: Debian has it in the package zstd")
    print(f"{args.mib} MiB, {os.cpu_count()} processors, {file_system_of(args.dir)}, load {os.getloadavg()[0]:.1f}", flush=True)
    with tempfile.TemporaryDirectory(prefix="bench-backup-", dir=args.dir.resolve()) as work:
        measure_backup(Path(work), args.mib, args.rounds)
        measure_restore(Path(work))


if __name__ == "__main__":
    main()

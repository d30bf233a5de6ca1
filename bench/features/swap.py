#!/usr/bin/env python3
"""Measures how long writes pause when three etcd members are replaced by Fairlead, and what an import needs.

The baseline is a restart of the same three etcd members. Every round starts from copies of the same data directories.
"""

import argparse
import contextlib
import itertools
import json
import os
import shutil
import signal
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import cluster as bench
import harness
from harness import CallError, Cluster, Member, b64, programs, run

GIB = 1 << 30
VALUE_BYTES = 4096
PAUSE_RATIO_MAX = 1.5
FLAGS = [f"--quota-backend-bytes={16 * GIB}"]
IMPORTED = "imported etcd's data"


def fill(member: Member, size: int) -> None:
    """Writes random values, which do not compress, until etcd's database has this size."""
    numbers = itertools.count()
    while int(member.status()["dbSizeInUse"]) < size:
        for _ in range(8):
            puts = [{"requestPut": {"key": b64(f"/data/{next(numbers):09}"), "value": b64(os.urandom(VALUE_BYTES))}} for _ in range(128)]
            member.call("kv/txn", {"success": puts})


@contextlib.contextmanager
def writing(members: Cluster) -> Iterator[list[float]]:
    """Writes through every member, and yields the times at which writes were acknowledged."""
    times: list[float] = []
    done = threading.Event()

    def write(member: Member) -> None:
        while not done.wait(0.02):
            with contextlib.suppress(CallError, OSError):
                member.call("kv/put", {"key": b64("probe")}, timeout=0.5)
                times.append(time.monotonic())

    writers = [threading.Thread(target=write, args=(member,)) for member in members]
    for writer in writers:
        writer.start()
    try:
        bench.wait_for("a write", lambda: times)
        yield times
        count = len(times)
        bench.wait_for("more writes", lambda: len(times) > count + 30)
    finally:
        done.set()
        for writer in writers:
            writer.join()


def replace(member: Member, program: Path) -> None:
    member.stop()
    member.program = program
    member.spawn()


def all_at_once(members: Cluster, program: Path) -> None:
    threads = [threading.Thread(target=replace, args=(member, program)) for member in members]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def one_by_one(members: Cluster) -> None:
    replace(members[0], programs.FAIRLEAD)
    members[0].wait_for_log("recovered the data directory")
    for member in members.members[1:]:
        replace(member, programs.FAIRLEAD)
        member.ready()


def measure_pause(members: Cluster, change: Callable[[], None]) -> float:
    for member in members:
        shutil.rmtree(member.data, ignore_errors=True)
        run("cp", "-a", f"{member.data}.original", member.data)
        member.program = programs.etcd()
    os.sync()
    with writing(members.start()) as times:
        change()
        members.start()
    members.kill()
    return max(later - earlier for earlier, later in itertools.pairwise(sorted(times)))


def compare_pauses(work: Path, size: int, rounds: int) -> bool:
    with Cluster(work, program=programs.etcd(), flags=FLAGS) as members:
        fill(members.start()[0], size)
        members.stop()
        for member in members:
            member.data.rename(f"{member.data}.original")
        changes: dict[str, Callable[[], None]] = {
            "restart of etcd": lambda: all_at_once(members, programs.etcd()),
            "all at once": lambda: all_at_once(members, programs.FAIRLEAD),
            "one by one": lambda: one_by_one(members),
        }
        pauses: dict[str, list[float]] = {name: [] for name in changes}
        for _, name in itertools.product(range(rounds), changes):
            pauses[name].append(measure_pause(members, changes[name]))
    for name, seconds in pauses.items():
        print(f"Pause, {name}: {statistics.median(seconds):.1f} s ({min(seconds):.1f} to {max(seconds):.1f})")
    ratio = statistics.median(pauses["all at once"]) / statistics.median(pauses["restart of etcd"])
    print(f"All at once, compared with the restart: {ratio:.2f} times (the limit is {PAUSE_RATIO_MAX})")
    return ratio <= PAUSE_RATIO_MAX


def measure_import(work: Path, size: int) -> None:
    with bench.Member("import", programs.etcd(), work) as member:
        member.flags = [*FLAGS, "--unsafe-no-fsync"]
        fill(member.start(), size)
        member.stop(signal.SIGTERM)
        os.sync()
        member.flags = list(FLAGS)
        began = time.monotonic()
        replace(member, programs.FAIRLEAD)
        report = json.loads(member.wait_for_log(IMPORTED, seconds=1800))
        member.wait_for_log("ready to serve", seconds=1800)
        print(
            f"Import of {size / GIB:g} GiB: {report['seconds']:.1f} s, ready after {time.monotonic() - began:.1f} s, "
            f"peak memory {member.peak_bytes() >> 20} MiB, {report['written-bytes'] / GIB:.2f} GiB of new files"
        )


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench swap", description=__doc__)
    parser.add_argument("--gib", type=float, default=1, help="the size of etcd's database for the pauses")
    parser.add_argument("--rounds", type=int, default=3, help="0 skips the pauses")
    parser.add_argument("--import-gib", type=float, nargs="*", default=[1, 8], help="the sizes for the import of one member")
    args = parser.parse_args()
    passed = True
    with tempfile.TemporaryDirectory(dir=harness.ROOT / "build") as work:
        print(bench.machine(Path(work)))
        if args.rounds > 0:
            passed = compare_pauses(Path(work), int(args.gib * GIB), args.rounds)
    for gib in args.import_gib:
        with tempfile.TemporaryDirectory(dir=harness.ROOT / "build") as work:
            measure_import(Path(work), int(gib * GIB))
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())

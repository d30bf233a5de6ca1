"""Counts the elections of three members under conditions that should not replace their leader. It needs root."""

import argparse
import collections
import concurrent.futures
import contextlib
import fcntl
import os
import random
import select
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import BenchError, harness
from figures import RELEASE, THEM, US
from links import Links
from members import Cluster, Member
from namespaces import namespace
from processes import Process

LOCAL, REMOTE = "10.99.0.1", "10.99.0.2"  # Both exist only in the private network namespace.
FAULT_PERIOD = 4
MORE_THAN_ETCD_MAX = 2


@dataclass(frozen=True)
class Condition:
    busy_processes: int = 0
    stalls_disk: bool = False
    pauses_leader: bool = False
    loss: float = 0
    round_trip: float = 0
    value_bytes: int = 256
    outage: float = 0  # of the leader's link, every FAULT_PERIOD seconds
    megabits: int = 0  # what each member can send in a second; a client also writes a large value every FAULT_PERIOD seconds

    @property
    def compares_with_etcd(self) -> bool:
        return bool(self.outage or self.megabits)


CONDITIONS = {
    "saturated CPUs": Condition(busy_processes=8 * len(os.sched_getaffinity(0))),
    "slow disk": Condition(stalls_disk=True),
    "1 % packet loss": Condition(loss=0.01),
    "200 ms round trips": Condition(round_trip=0.2),
    # Large forwarded writes fill the receive window of the paused leader.
    "paused leader": Condition(pauses_leader=True, value_bytes=200_000),
    "flapping link": Condition(outage=0.4),
    "10 Mbit/s": Condition(megabits=10),
}


class AbandonedLease:
    """Grants one lease after another, never renews them, and records the longest life."""

    def __init__(self, cluster: Cluster, ttl: int) -> None:
        self.cluster, self.ttl, self.longest = cluster, ttl, 0.0
        self.id, self.granted_at = "", 0.0

    def check(self) -> None:
        with contextlib.suppress(harness.CallError):
            if self.id:
                self.longest = max(self.longest, time.monotonic() - self.granted_at)
            if not self.id or self.cluster[0].call("lease/timetolive", {"ID": self.id}).get("TTL") == "-1":
                self.id, self.granted_at = "", time.monotonic()
                self.id = self.cluster[0].call("lease/grant", {"TTL": self.ttl})["ID"]


@contextlib.contextmanager
def peer_network(condition: Condition) -> Iterator[None]:
    """Returns each packet for REMOTE with its addresses exchanged, which keeps its checksums valid, or drops it.

    A TCP proxy would test nothing, because it acknowledges segments itself.
    """
    tunsetiff, tun_without_packet_info = 0x400454CA, 0x1001
    stop = threading.Event()

    def relay(device: int) -> None:
        delayed: collections.deque[tuple[float, bytes]] = collections.deque()
        while not stop.is_set():
            if select.select([device], [], [], max(0, delayed[0][0] - time.monotonic()) if delayed else 0.1)[0]:
                packet = os.read(device, 1 << 16)
                if packet[0] >> 4 == 4 and random.random() >= condition.loss:
                    delayed.append((time.monotonic() + condition.round_trip / 2, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))
            while delayed and delayed[0][0] <= time.monotonic():
                os.write(device, delayed.popleft()[1])

    with open("/dev/net/tun", "r+b", buffering=0) as tun:
        fcntl.ioctl(tun, tunsetiff, struct.pack("16sH22x", b"peers", tun_without_packet_info))
        harness.run("ip", "address", "add", LOCAL, "peer", REMOTE, "dev", "peers")
        harness.run("ip", "link", "set", "peers", "up")
        thread = threading.Thread(target=relay, args=[tun.fileno()])
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


@contextlib.contextmanager
def own_file_system(work: Path) -> Iterator[Path]:
    harness.run("mkfs.ext4", "-q", work / "image", "16G")
    harness.run("mount", "--mkdir", "-o", "loop", work / "image", work / "disk")
    try:
        yield work / "disk"
    finally:
        harness.run("umount", work / "disk")


def disturb(condition: Condition, clusters: list[Cluster], disk: Path) -> None:
    """Applies the condition's fault for half a second, and then lets the members recover for as long."""
    with contextlib.ExitStack() as stack:
        if condition.stalls_disk:
            stack.callback(harness.run, "fsfreeze", "--unfreeze", disk)
            harness.run("fsfreeze", "--freeze", disk)
        # All leaders are found first, so that the search for one does not lengthen the pause of another.
        for leader in [cluster.leader() for cluster in clusters if condition.pauses_leader]:
            stack.enter_context(leader.paused())
        time.sleep(0.5)
    time.sleep(0.5)


def strain_links(condition: Condition, clusters: list[Cluster], links: Links, leases: list[AbandonedLease]) -> None:
    """Applies the condition's fault once, and returns after FAULT_PERIOD seconds."""
    end = time.monotonic() + FAULT_PERIOD
    leaders = [cluster.leader() for cluster in clusters]
    if condition.outage:
        with links.cut(leaders):
            time.sleep(condition.outage)
    else:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            puts = [pool.submit(leader.put, "large", os.urandom(1_400_000)) for leader in leaders]
        if error := puts[0].exception():
            raise BenchError(f"a large put failed: {error}")
    while time.monotonic() < end:
        for lease in leases:
            lease.check()
        time.sleep(0.1)


def highest(cluster: Cluster, field: str) -> int:
    return max(int(member.status()["header"][field]) for member in cluster)


def start_load(member: Member, condition: Condition, seconds: float, work: Path) -> Process:
    flags = "--endpoints", member.address, "--put-rate", 20, "--keys", 10, "--value-bytes", condition.value_bytes, "--in-flight", 100
    return Process(work / f"load-{member.name}.log", harness.programs.BIN / "fairlead-bench", "paced", *flags, "--seconds", seconds).spawn()


def count_elections(condition: Condition, programs: dict[str, Path], seconds: float, work: Path) -> dict[str, int]:
    """Runs a cluster of each program at the same time. Clients write through the followers for the first half of the time."""
    with namespace("net"), namespace("mnt"), contextlib.ExitStack() as stack:
        disk = stack.enter_context(own_file_system(work)) if condition.stalls_disk else work
        links = stack.enter_context(Links(work, condition.megabits)) if condition.compares_with_etcd else None
        options: dict[str, Any] = {"flags": ["--auto-compaction-retention=10s"], "member_class": links.new_member if links else Member}
        clusters = [Cluster(disk, name=name, program=path, **options) for name, path in programs.items()]
        if condition.loss or condition.round_trip:
            stack.enter_context(peer_network(condition))
            for cluster in clusters:
                for member in cluster:
                    member.peer_url = f"http://{REMOTE}:{member.peer_port}"
                    member.flags.append(f"--listen-peer-urls=http://{LOCAL}:{member.peer_port}")
                for member in cluster:
                    member.initial_cluster = cluster.initial_cluster
        if condition.pauses_leader:  # Otherwise the kernel would enlarge the window until it holds all writes of a pause.
            Path("/proc/sys/net/ipv4/tcp_rmem").write_text("4096 131072 524288")
        terms = [highest(stack.enter_context(cluster).start(), "raft_term") for cluster in clusters]
        for cluster in clusters:
            for member in cluster.followers():
                stack.enter_context(start_load(member, condition, seconds / 2, work))
        for _ in range(condition.busy_processes):
            stack.enter_context(Process(work / "busy.log", "bash", "-c", f"while ((SECONDS < {seconds:.0f})); do :; done").spawn())
        end = time.monotonic() + seconds
        leases = [AbandonedLease(clusters[0], ttl) for ttl in (10, 30) if condition.outage]
        while time.monotonic() < end:
            if links:
                strain_links(condition, clusters, links, leases)
            else:
                disturb(condition, clusters, disk)
        for lease in leases:
            print(f"an abandoned lease of {lease.ttl} s lived for up to {lease.longest:.1f} s")
            if lease.longest > 2 * lease.ttl + 5:
                raise BenchError("that is more than twice its TTL plus 5 s")
        for line in (line for member in clusters[0] for line in member.lines("does not acknowledge|lost the leader")):
            print(line)
        if any(highest(cluster, "revision") < seconds for cluster in clusters):
            raise BenchError("a cluster completed almost no writes")
        return {name: highest(cluster, "raft_term") - term for name, cluster, term in zip(programs, clusters, terms, strict=True)}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench elections", description=__doc__, allow_abbrev=False)
    parser.add_argument("--release", metavar="COMMIT", help="allow as many elections as the server of this commit has, instead of none")
    parser.add_argument("--condition", choices=CONDITIONS, metavar="NAME", help="run only this condition, such as 'slow disk'")
    parser.add_argument("--seconds", type=float, default=300, help="length of each condition (default: 300)")
    args = parser.parse_args()
    programs = {US: harness.programs.FAIRLEAD} | ({RELEASE: Path(os.environ["BASELINE_BIN"]) / "fairlead"} if args.release else {})
    results = []
    for name in [args.condition] if args.condition else CONDITIONS:
        with tempfile.TemporaryDirectory(prefix="bench-elections-", dir=harness.ROOT / "build") as work:
            condition = CONDITIONS[name]
            compared = {US: programs[US], THEM: harness.programs.etcd()} if condition.compares_with_etcd else programs
            counts = count_elections(condition, compared, args.seconds, Path(work))
        allowed = counts[THEM] + MORE_THAN_ETCD_MAX if THEM in counts else counts.get(RELEASE, 0)
        results.append(counts[US] <= allowed)
        theirs = f" (etcd: {counts[THEM]})" if THEM in counts else ""
        print("ok  " if results[-1] else "FAIL", f"{name}: {counts[US]} elections, at most {allowed}{theirs}", flush=True)
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return int(not all(results))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench elections: {error}")

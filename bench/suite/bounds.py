"""The benchmark `bounds`: loads that must not stall a member's event loop or multiply its memory. It does not run etcd."""

import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import selectors
import signal
import socket
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import iterations
from cluster import BenchError, Cluster, Member, wait_for

Figures = dict[str, float]

WAIT_SECONDS = 60
ALL_KEYS = dict.fromkeys(("key", "range_end"), base64.b64encode(b"\0").decode())
ALL_KEYS_GRPC = b"\0\0\0\0\x06\x0a\x01\0\x12\x01\0"  # the same RangeRequest with gRPC's length prefix
WATCHERS = "etcd_debugging_mvcc_watcher_total"
EVENTS = "etcd_debugging_mvcc_events_total"
GATEWAY_WATCHERS = 100
SLOW_READERS = 6
CURL_TIMED_OUT = 28


def post(member: Member, path: str, request: dict[str, Any]) -> Any:
    with urllib.request.urlopen(f"http://{member.endpoint}/v3/{path}", json.dumps(request).encode(), WAIT_SECONDS) as reply:
        return json.load(reply)


def header(member: Member) -> dict[str, str]:
    """Uses a linearizable read, so the member has caught up when this returns."""
    return post(member, "kv/range", {"key": ALL_KEYS["key"]})["header"]


def checkpoint(cluster: Cluster) -> None:
    """Waits for the checkpoint of the loaded data, so that it does not run during a measurement."""
    post(cluster.members[0], "kv/put", {"key": ALL_KEYS["key"]})
    for member in cluster.members:
        header(member)
        post(member, "maintenance/hashkv", {})  # waits until the put's revision is in a segment


def leader_and_follower(cluster: Cluster) -> tuple[Member, Member]:
    leader = cluster.leader_endpoint()
    first, second, *_ = sorted(cluster.members, key=lambda member: member.endpoint != leader)
    return first, second


@contextlib.contextmanager
def peak_memory(member: Member) -> Iterator[Figures]:
    """The peak is filled in at the end of the block. It is the kernel's high-water mark, which misses no short peak."""
    process = pathlib.Path(f"/proc/{member.pid}")
    (process / "clear_refs").write_text("5")  # resets VmHWM
    figures = {"rss_before_bytes": member.memory()["rss_bytes"]}
    yield figures
    member.check_alive()
    figures["rss_peak_bytes"] = member.peak_bytes()


@contextlib.contextmanager
def gateway_watchers(member: Member) -> Iterator[None]:
    """Watchers of all keys, on a connection each, that discard their events."""
    body = json.dumps({"create_request": ALL_KEYS})
    request = f"POST /v3/watch HTTP/1.1\r\nHost: {member.endpoint}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    stop = threading.Event()

    def discard(selector: selectors.BaseSelector) -> None:
        buffer = bytearray(4 << 20)
        while not stop.is_set():
            for ready, _ in selector.select(0.1):
                if not ready.data.recv_into(buffer, 0, socket.MSG_TRUNC):  # copies nothing, to save CPU time
                    raise BenchError("the gateway closed a watcher's connection")

    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for _ in range(GATEWAY_WATCHERS):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", member.port)))
            connection.sendall(request)
            selector.register(connection, selectors.EVENT_READ, connection)
        wait_for("the gateway's watchers", lambda: member.metric(WATCHERS) == GATEWAY_WATCHERS)
        reader = stack.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(discard, selector)
        stack.callback(stop.set)
        yield
    reader.result()


class Bounds:
    """The scenarios for one contender. `load` runs fairlead-bench."""

    def __init__(self, contender: dict[str, Any], directory: pathlib.Path, ctl: str, load: Callable[..., Figures]) -> None:
        self.contender, self.directory, self.ctl, self.load = contender, directory, ctl, load

    def cluster(self, size: int, *flags: str) -> Cluster:
        return Cluster({**self.contender, "flags": [*self.contender["flags"], *flags]}, size, self.directory, self.ctl)

    def leader_change(self) -> Figures:
        with self.cluster(3) as cluster:
            self.load("leases", cluster, cluster.leader_endpoint(), "--leases", 300_000, "--seconds", 0.01, "--warmup", 0)
            checkpoint(cluster)
            leader, follower = leader_and_follower(cluster)
            with iterations.longest(cluster.members) as figures:
                post(leader, "maintenance/transfer-leadership", {"targetID": header(follower)["member_id"]})
                time.sleep(1.2)  # two of the new leader's scans for expired leases
            if cluster.leader_endpoint() != follower.endpoint:
                raise BenchError("the leader did not change")
        return figures

    def fan_out(self, puts_at_once: int) -> Figures:
        watchers = 100_000
        with self.cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            member = cluster.members[0]
            load = pool.submit(
                self.load,
                "watch-bursts",
                cluster,
                member.endpoint,
                "--watchers",
                watchers,
                "--streams",
                1000,
                "--in-flight",
                puts_at_once,
                "--value-bytes",
                16,
                "--seconds",
                3.5,
                "--warmup",
                0,
            )
            wait_for("the watchers", lambda: load.done() or member.metric(WATCHERS) == watchers)
            with iterations.longest([member]) as figures:
                time.sleep(2)
            watching = member.metric(WATCHERS)
            load.result()
            if watching != watchers:
                raise BenchError("the watchers left before the end of the measurement; is the machine busy?")
        return figures

    def compaction(self) -> Figures:
        revision = 175_002  # the first put has revision 2, and the compacted revision itself stays
        with self.cluster(1) as cluster:
            member = cluster.members[0]
            while int(header(member)["revision"]) < revision:
                self.load("put", cluster, member.endpoint, "--keys", 1, "--seconds", 0.3, "--warmup", 0)
            with iterations.longest([member]) as figures:
                post(member, "kv/compaction", {"revision": revision, "physical": True})
                post(member, "maintenance/defragment", {})  # the checkpoint and the cleaning that would follow later
                time.sleep(1)
            if member.metric("etcd_debugging_mvcc_db_compaction_keys_total") != revision - 2:
                raise BenchError("the compaction did not end within the measurement")
        return figures

    def gateway(self) -> Figures:
        with self.cluster(1) as cluster:
            member = cluster.members[0]
            puts = ("put", cluster, member.endpoint, "--keys", 1000, "--in-flight", 64, "--seconds", 2, "--warmup", 0.5)
            alone = self.load(*puts)
            with gateway_watchers(member):
                watched = self.load(*puts)
                # Watchers that fall behind would inflate the rate.
                sent = member.metric(EVENTS) / (GATEWAY_WATCHERS * watched["operations_total"])
        return {"rate_alone": alone["rate"], "rate_watched": watched["rate"], "events_sent_percent": 100 * sent}

    def slow_readers(self, path: str, request: bytes, *curl_flags: str) -> Figures:
        with self.cluster(1, "--fairlead-memory-limit", "64MiB") as cluster:
            member = cluster.members[0]
            self.load("fill", cluster, member.endpoint, "--keys", 10_000, "--value-bytes", 10_000, "--in-flight", 32)

            def read(_: int) -> bool:
                """False if the reader had to wait all the time, or was refused."""
                done = subprocess.run(
                    [
                        "curl",
                        "-sS",
                        "--noproxy",
                        "*",
                        "--limit-rate",
                        "1M",
                        "--max-time",
                        "4",
                        "--data-binary",
                        "@-",
                        *curl_flags,
                        f"http://{member.endpoint}{path}",
                    ],
                    input=request,
                    capture_output=True,
                )
                if done.returncode not in (0, CURL_TIMED_OUT):
                    raise BenchError(f"a slow reader: {done.stderr.decode().strip()}")
                return len(done.stdout) > 10_000

            with peak_memory(member) as figures, concurrent.futures.ThreadPoolExecutor(SLOW_READERS) as pool:
                figures["readers_served"] = sum(pool.map(read, range(SLOW_READERS)))
        return figures

    def snapshot(self) -> Figures:
        # With a small value cache, most of the memory is the index.
        with self.cluster(
            3,
            "--fairlead-value-cache",
            "8MiB",
            "--fairlead-checkpoint-tail",
            "8MiB",
            "--fairlead-log-segment",
            "8MiB",
            "--snapshot-catchup-entries",
            "1",
        ) as cluster:
            self.load("fill", cluster, cluster.leader_endpoint(), "--keys", 1_000_000, "--value-bytes", 16, "--timeout", 300)
            leader, follower = leader_and_follower(cluster)
            checkpoint(cluster)
            installed = follower.metric("fairlead_snapshots_installed_total")
            with peak_memory(follower) as figures:
                os.kill(follower.pid, signal.SIGSTOP)
                try:
                    time.sleep(2)  # until the leader no longer keeps its log for this follower
                    self.load("fill", cluster, leader.endpoint, "--keys", 2000, "--value-bytes", 100_000, "--in-flight", 8)
                finally:
                    os.kill(follower.pid, signal.SIGCONT)
                wait_for("the follower's snapshot", lambda: follower.metric("fairlead_snapshots_installed_total") > installed)
        return figures


SCENARIOS: dict[str, Callable[[Bounds], Figures]] = {
    "bounds-leader-change": Bounds.leader_change,
    "bounds-fan-out-1": lambda bounds: bounds.fan_out(1),
    "bounds-fan-out-32": lambda bounds: bounds.fan_out(32),
    "bounds-compaction": Bounds.compaction,
    "bounds-gateway": Bounds.gateway,
    "bounds-slow-grpc": lambda bounds: bounds.slow_readers(
        "/etcdserverpb.KV/Range", ALL_KEYS_GRPC, "--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "te: trailers"
    ),
    "bounds-slow-json": lambda bounds: bounds.slow_readers("/v3/kv/range", json.dumps(ALL_KEYS).encode()),
    "bounds-snapshot": Bounds.snapshot,
}

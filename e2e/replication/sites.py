"""Helpers for tests with a source and a target cluster."""

import contextlib
import functools
import itertools
import json
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from http.client import HTTPException
from typing import Any

from harness import CallError, Cluster, Json, Process, fairleadctl, programs, wait_for

_numbers = itertools.count()


class Pair:
    """`flags` are added to every command."""

    def __init__(self, source: Cluster, target: Cluster, *flags: object) -> None:
        self.source, self.target = source, target
        self.flags = [f"--from={source.endpoints}", f"--to={target.endpoints}", "--command-timeout=30s", *flags]

    def run(self, verb: str, *flags: object, **options: Any) -> subprocess.CompletedProcess[str]:
        return fairleadctl(verb, *self.flags, *flags, **options)

    def error(self, verb: str, *flags: object) -> str:
        return self.run(verb, *flags, code=1).stderr

    def spawn(self, verb: str, *flags: object) -> Process:
        return Process(self.target.work / f"{verb}-{next(_numbers)}.log", programs.FAIRLEADCTL, verb, *self.flags, *flags).spawn()

    def replicate(self, *flags: object) -> Process:
        process = self.spawn("replicate", *flags)
        process.wait_for_log("replicating timeline")
        process.wait_until("the standby to catch up", self.caught_up())
        return process

    def caught_up(self) -> Callable[[], bool]:
        """Returns a condition: every member of the target has what the source has now."""
        now = time.monotonic()

        def condition() -> bool:
            elapsed = time.monotonic() - now
            samples = [member.metrics() for member in self.target.running()]
            return all(
                role_in(m) == "standby"
                and not m["fairlead_replication_seeding"]
                and m["fairlead_replication_lag_seconds"] < elapsed - 0.1
                and m["etcd_debugging_mvcc_current_revision"] >= revision
                for m in samples
            )

        revision = max(member.metrics()["etcd_debugging_mvcc_current_revision"] for member in self.source.running())
        return condition

    def assert_equal(self, *flags: object) -> None:
        wait_for("the standby to catch up", self.caught_up())
        wait_for("equal hashes", lambda: len(hashes(self.source, *flags) | hashes(self.target, *flags)) == 1, 30)


def role_in(metrics: dict[str, float]) -> str:
    return next(name for name in metrics if name.startswith("fairlead_replication_info")).split('role="')[1].split('"')[0]


def role(cluster: Cluster) -> str:
    return role_in(cluster.leader().metrics())


def hashes(cluster: Cluster, *flags: object) -> set[tuple[int, int]]:
    rows = json.loads(cluster.ctl("endpoint", "hashkv", "-w=json", *flags).stdout)
    return {(row["HashKV"]["header"]["revision"], row["HashKV"]["hash"]) for row in rows}


def read(cluster: Cluster, *flags: object) -> Json:
    return dict(json.loads(cluster.ctl("get", "", "--prefix", "--consistency=s", "-w=json", *flags).stdout))


def enable_auth(cluster: Cluster, password: str) -> None:
    for command in f"user add root:{password}", "role add root", "user grant-role root root":
        cluster.ctl("--command-timeout=30s", *command.split())
    for member in cluster:  # The call is idempotent, and returns after that member has applied it.
        wait_for("auth to be enabled", functools.partial(member.ctl, f"--user=root:{password}", "auth", "enable"))


@contextlib.contextmanager
def writing(write: Callable[[int], Any]) -> Iterator[dict[int, Any]]:
    """Calls write(0), write(1) and so on during the block. Yields the results of the calls that succeed."""
    results: dict[int, Any] = {}
    stop = threading.Event()

    def run() -> None:
        for number in itertools.count():
            if stop.wait(0.01):
                return
            with contextlib.suppress(CallError, OSError, HTTPException):
                results[number] = write(number)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        wait_for_more(results)
        yield results
    finally:
        stop.set()
        thread.join()


def wait_for_more(results: dict[int, Any], count: int = 10) -> None:
    goal = len(results) + count
    wait_for("more acknowledged writes", lambda: len(results) >= goal)


class Link:
    """Forwards TCP connections to the first of some local ports that accepts them, with a delay. Clearing `up` holds all bytes back."""

    def __init__(self, ports: Sequence[int], delay: float = 0) -> None:
        self.ports, self.delay, self.up = ports, delay, threading.Event()
        self.up.set()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def refuse_new_connections(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        while True:
            try:
                client = self._listener.accept()[0]
            except OSError:
                return
            for port in self.ports:
                with contextlib.suppress(OSError):
                    server = socket.create_connection(("127.0.0.1", port))
                    for ends in (client, server), (server, client):
                        threading.Thread(target=self._copy, args=ends, daemon=True).start()
                    break
            else:
                client.close()

    def _copy(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 20):
                time.sleep(self.delay)
                self.up.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

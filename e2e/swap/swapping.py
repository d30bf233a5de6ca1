"""Members that change between etcd and Fairlead on the same data directory."""

import functools
import signal
from collections.abc import Iterable, Sequence
from pathlib import Path

from harness import CallError, Cluster, Member, b64, programs, unb64, wait_for

VERSIONS = ["3.5", "3.6", "3.7"]
QUICK_ELECTIONS = ["--heartbeat-interval=50", "--election-timeout=500"]
IMPORTED = "imported etcd's data"
MOVED = "moved etcd's files aside"


def etcd_cluster(work: Path, size: int, version: str = "3.7", flags: Sequence[object] = ()) -> Cluster:
    return Cluster(work, size, program=programs.etcd(version=version), flags=[*QUICK_ELECTIONS, *flags]).start()


def runs_fairlead(member: Member) -> bool:
    return member.program == programs.FAIRLEAD


def replace(members: Iterable[Member], program: Path = programs.FAIRLEAD, stop: int = signal.SIGTERM) -> None:
    """Stops the members together, and starts the other program without waiting for it."""
    members = list(members)
    for member in members:
        if member.running():
            member.send_signal(stop)
    for member in members:
        member.stop(stop, seconds=10)
        member.program = program
        member.spawn()


def has_placeholder(member: Member) -> bool:
    database = member.data / "member/snap/db"
    return database.exists() and database.stat().st_size < 4096 and b"Fairlead" in database.read_bytes()


def assert_etcd_refuses(member: Member, version: str = "3.7") -> None:
    """Stops a Fairlead member, and starts etcd on its directory."""
    member.stop()
    before = files_of(member.data)
    replace([member], programs.etcd(version=version))
    assert member.wait() != 0
    assert "member/snap/db" in member.log()
    assert files_of(member.data) == before
    member.program = programs.FAIRLEAD


def files_of(directory: Path) -> dict[Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in directory.rglob("*") if path.is_file()}


class Writes:
    """Writes numbered keys, and remembers those that were acknowledged."""

    def __init__(self, keys: Iterable[str] = ()) -> None:
        self.keys = set(keys)

    def add(self, member: Member, count: int = 5) -> None:
        for _ in range(count):
            key = f"/key/{len(self.keys)}"
            wait_for("a write", functools.partial(member.put, key, "value"))
            self.keys.add(key)

    def check(self, member: Member) -> None:
        found = wait_for("a read", lambda: member.call("kv/range", {"key": b64("/key/"), "range_end": b64("/key0")}))
        assert {unb64(item["key"]) for item in found.get("kvs", [])} == self.keys


def wait_for_equal_hashes(members: Iterable[Member]) -> None:
    members = list(members)

    def equal() -> bool:
        responses = [member.call("maintenance/hashkv", {}) for member in members]
        if len({(response["header"]["revision"], response.get("compact_revision")) for response in responses}) > 1:
            raise CallError(0, "the members are at different revisions")
        assert len({response["hash"] for response in responses}) == 1, responses
        return True

    wait_for("equal hashes", equal)
    assert not members[0].call("maintenance/alarm", {}).get("alarms")

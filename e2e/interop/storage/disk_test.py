"""Tests data and log disks that run out of space or inodes, through the member's own writes or another program's.

The member must reject writes that add data, keep running, and recover by itself when space is freed. Requires root."""

import contextlib
import os
import shutil
import signal
from pathlib import Path

import pytest
from ctl_support import send_many, shared_library
from harness import CallError, Member, b64, run, wait_for

MIB = 1 << 20
RESERVED = 16 * MIB
NIGHTLY = pytest.mark.skipif("FAIRLEAD_NIGHTLY" not in os.environ, reason="takes minutes on a busy machine; ./dev nightly runs it")


def start(member):
    """Waits for a successful read, because /health fails while an alarm is active."""
    member.spawn().wait_until("a read", lambda: member.call("kv/range", {"key": b64("any")}))
    return member


@pytest.fixture
def member_on_disk(work, tmpfs):
    """A function that starts a member whose data directory is a tmpfs with the given mount options."""

    def create(options, *flags):
        member = Member(work, flags=flags)
        member.data = tmpfs("data", options)
        return start(member)

    return create


def put_error(member, key="more", value="1"):
    """Returns the error message of a put, or "" if it succeeds."""
    try:
        member.put(key, value)
    except CallError as error:
        return str(error)
    return ""


def fill(member, value_size, limit):
    """Overwrites one key until the write is rejected, and returns the number of bytes accepted."""
    sent = iter(range(0, limit, value_size))
    with pytest.raises(CallError, match="database space exceeded"):
        send_many(member, "kv/put", ({"key": b64("filler"), "value": b64(os.urandom(value_size))} for _ in sent))
    return next(sent, limit) - value_size


def delete(member, prefix, count):
    send_many(member, "kv/deleterange", ({"key": b64(f"{prefix}{i}")} for i in range(count)))


def delete_all_and_compact(member):
    response = member.call("kv/deleterange", {"key": b64("\0"), "range_end": b64("\0")})
    member.call("kv/compaction", {"revision": response["header"]["revision"]})


def alarms(member):
    return member.call("maintenance/alarm", {"action": "GET"}).get("alarms", [])


def free_bytes(member):
    return shutil.disk_usage(member.data).free


def assert_recovers(member):
    member.wait_until("a successful write", lambda: member.put("after", "1"), 90)
    assert not alarms(member)
    assert member.running()


@pytest.mark.parametrize(("size", "value_size"), [("300m", 400_000), ("300m", 8_000), pytest.param("2g", 1_000_000, marks=NIGHTLY)])
def test_filled_by_writes(member_on_disk, size, value_size):
    member = member_on_disk(f"size={size}")
    member.put("small", "kept")
    total = free_bytes(member)
    assert fill(member, value_size, 2 * total) > total / 3
    assert alarms(member)
    assert member.running()
    delete_all_and_compact(member)
    wait_for("free space", lambda: free_bytes(member) > total * 3 // 4, 60)
    assert_recovers(member)
    member.stop()
    assert start(member).get("after") == "1"


def take_free_space(directory):
    output = f"of={directory / 'foreign'}"
    assert "No space left" in run("dd", "if=/dev/zero", output, "bs=1M", "oflag=append", "conv=notrunc", code=1).stderr


@contextlib.contextmanager
def filled(directory):
    """Fills all remaining space with a file for the duration of the block."""
    take_free_space(directory)
    yield
    os.remove(directory / "foreign")


def wait_for_a_rejected_write(member, directory):
    """Keeps a filled disk full meanwhile, because the member may free enough space by shrinking its log."""

    def rejected():
        take_free_space(directory)
        return "space exceeded" in put_error(member)

    wait_for("a rejected write", rejected, 30)


def test_a_disarm_measures_the_disk_again(member_on_disk):
    member = member_on_disk("size=300m")

    def disarm():
        member.call("maintenance/alarm", {"action": "DEACTIVATE", **wait_for("the alarm", lambda: alarms(member), 30)[0]})

    with filled(member.data):
        fill(member, 100_000, 100 * MIB)  # The log runs out of space before the next measurement.
        take_free_space(member.data)
        disarm()
        assert "space exceeded" in put_error(member)
    disarm()
    member.put("more", "1")
    assert not alarms(member)


def test_filled_by_another_program(member_on_disk):
    member = member_on_disk("size=300m")
    for i in range(100):
        member.put(f"k{i}", os.urandom(100_000))
    with filled(member.data):
        wait_for_a_rejected_write(member, member.data)
        delete(member, "k", 50)  # Reads and requests that free space still work.
        response = member.call("kv/range", {"key": b64("k60")})
        assert response["count"] == "1"
        member.call("kv/compaction", {"revision": response["header"]["revision"]})
        wait_for("the deleted keys to be freed", lambda: free_bytes(member) > 2 * MIB, 60)
        member.stop()
        assert start(member).call("kv/range", {"key": b64("k60")})["count"] == "1"
    assert_recovers(member)


def test_no_inodes_left(member_on_disk):
    member = member_on_disk("size=300m,nr_inodes=200")
    member.put("k", "1")
    wait_for("the reserved space", (member.data / "ballast").exists, 30)
    files = []
    with contextlib.suppress(OSError):
        for i in range(300):
            files.append(Path(member.data, f"foreign{i}"))
            files[-1].touch()
    wait_for("a rejected write", lambda: "space exceeded" in put_error(member), 30)
    delete(member, "x", 3000)
    assert member.running()
    for path in files[:-1]:
        path.unlink()
    assert_recovers(member)


def test_full_wal_disk(tmpfs, member_on_disk):
    wal_disk = tmpfs("wal", "size=60m")
    member = member_on_disk("size=1g", "--wal-dir", wal_disk / "log")
    for i in range(200):  # This exceeds the size of the log's disk, so its segments must be reclaimed.
        if put_error(member, f"k{i % 10}", os.urandom(1_000_000)):
            assert_recovers(member)  # Writes can outpace checkpoints.
    with filled(wal_disk):
        wait_for_a_rejected_write(member, wal_disk)
        delete(member, "x", 300)
        assert member.running()
    assert_recovers(member)


def size_of(directory):
    return sum(f.stat().st_blocks * 512 for f in Path(directory).rglob("*") if f.is_file())


def test_restarts_do_not_leak_space(member_on_disk):
    member = member_on_disk("size=1g")
    for i in range(10):
        member.put(f"k{i}", "1")
        member.stop(signal.SIGKILL if i % 2 else signal.SIGTERM)
        start(member)
    wait_for("the reserved space", (member.data / "ballast-7").exists, 30)
    assert size_of(member.data) - RESERVED <= 16 * MIB


# Aborts the process on any kind of sync.
NO_SYNC = r"""
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>
int fsync(int fd) { abort(); }
int fdatasync(int fd) { abort(); }
ssize_t pwritev2(int fd, const struct iovec *v, int n, off_t at, int flags) {
  if (flags) abort();
  return pwritev(fd, v, n, at);
}
"""


def test_without_syncs(work):
    env = {"LD_PRELOAD": shared_library(work / "nosync.so", NO_SYNC)}
    assert Member(work, "syncing", env=env).spawn().wait() == -signal.SIGABRT
    member = Member(work, flags=["--unsafe-no-fsync"], env=env).start()
    for i in range(100):
        member.put(f"k{i}", os.urandom(100_000))
    delete_all_and_compact(member)
    assert member.restart().get("k1") is None
    member.wait_for_log("ready to serve client requests")
    assert '"log-io":"no-sync"' in member.log()
    assert "--unsafe-no-fsync is set: this member loses acknowledged writes" in member.log()

"""Tests recovery from a stopped member's data directory after a permanent loss of quorum.

`snapshot save --data-dir` must save all acknowledged writes and leave the directory unchanged. The full disk requires root."""

import contextlib
import filecmp
import hashlib
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from ctl_support import CTL, ctl, start_in
from harness import Member, b64, fairleadctl, is_listening, programs, run

KEYS = 40


def save(file, data, *args, **options):
    return fairleadctl("snapshot", "save", file, "--data-dir", data, *args, **options)


def restore(source, target, *args, **options):
    return fairleadctl("snapshot", "restore", source, "--data-dir", target, *args, **options)


def checksums(directory):
    return {str(f): hashlib.sha256(f.read_bytes()).hexdigest() for f in Path(directory).rglob("*") if f.is_file()}


def test_acknowledged_writes_are_saved(work, cluster):
    for i in range(KEYS):
        cluster[i % 3].put(f"k{i}", f"v{i}")
    revision = cluster[0].call("kv/range", {"key": b64("k0")})["header"]["revision"]
    cluster.kill()
    # A service manager restarts the survivor. Without a quorum it does not open its client port.
    survivor = cluster[2].spawn()
    data, file = survivor.data, f"{work}/saved.db"
    survivor.wait_until("the peer port", lambda: is_listening(survivor.peer_port))
    assert not is_listening(survivor.port)
    error = save(file, data, "--timeout", "300ms", code=2).stderr
    assert "is locked" in error and "Omit --data-dir" in error
    assert not os.path.exists(file) and not os.path.exists(file + ".part")

    survivor.kill()
    before = checksums(data)
    done = save(file, data)
    assert done.stderr == ""
    expected = rf"Snapshot saved at {file}\nServer version 3\.7\.0\nRevision {revision}\nLast log entry: term \d+, index \d+\n"
    assert re.fullmatch(expected, done.stdout), done.stdout
    assert checksums(data) == before
    assert os.stat(file).st_mode & 0o777 == 0o600

    save(file + "2", data)
    assert filecmp.cmp(file, file + "2", shallow=False)
    for program in (CTL, programs.etcd("etcdutl")):
        assert f'"revision":{revision},' in run(program, "snapshot", "status", file, "-w", "json").stdout

    restore(file, work / "new/data")
    assert f"Revision {revision}\n" in save(file + "3", work / "new/data").stdout  # No member has used this directory yet.
    lines = ctl(start_in(work / "new"), "get", "--prefix", "k").stdout.split()
    assert dict(zip(lines[::2], lines[1::2], strict=True)) == {f"k{i}": f"v{i}" for i in range(KEYS)}
    cluster.start()  # The survivor's directory is still usable.


def test_repeated_restore_from_a_directory(work, member):
    member.put("a", "1")
    member.kill()
    before, target = checksums(member.data), work / "new/data"
    os.makedirs(f"{target}.part/log")  # An interrupted restore leaves these files.
    Path(f"{target}.part/seg-1").write_bytes(b"half a segment")
    Path(f"{target}.part.snapshot").write_bytes(b"half a snapshot")
    assert "revision 2, 1 key version," in restore(member.data, target, "--skip-existing").stderr
    assert os.listdir(work / "new") == ["data"]
    assert checksums(member.data) == before
    restored = checksums(target)
    assert "already exists: skipping the restore" in restore(member.data, target, "--skip-existing").stderr
    assert checksums(target) == restored
    assert start_in(work / "new").get("a") == "1"
    restore(member.data, f"{work}/a/b/")
    assert os.listdir(work / "a") == ["b"]

    member.start()
    assert "is locked" in restore(member.data, work / "c", "--timeout", "300ms", code=2).stderr
    member.stop()
    (work / "others").mkdir()
    (work / "others/notes").write_text("kept")
    assert "not empty" in restore(member.data, work / "others", "--skip-existing", code=1).stderr
    assert checksums(work / "others").keys() == {f"{work}/others/notes"}


def test_separate_wal_dir(work):
    file, wal = work / "f", work / "wal"
    with Member(work).start("--wal-dir", wal) as member:
        member.put("a", "1")
    before = checksums(work)
    assert "--wal-dir" in save(file, member.data, code=1).stderr
    assert "--data-dir" in save(file, wal, code=1).stderr
    assert checksums(work) == before
    assert "Revision 2\n" in save(file, member.data, "--wal-dir", wal).stdout
    file.unlink()
    assert checksums(work) == before


@pytest.fixture(scope="module")
def stopped(module_work):
    """A directory with the data of a stopped Fairlead and a stopped etcd, an empty directory and an empty file."""
    for program in (programs.FAIRLEAD, programs.etcd()):
        member = Member(module_work, program.name, program=program).start()
        member.put("a", "x" * 200_000)
        member.stop()
    (module_work / "empty").mkdir()
    (module_work / "file").touch()
    return module_work


@pytest.mark.parametrize(
    ("args", "code", "message"),
    [
        ("f --data-dir nowhere", 1, "no such file or directory"),
        ("f --data-dir file", 1, "Not a directory"),
        ("f --data-dir empty", 1, "is empty"),
        ("f --data-dir .", 1, "not a member's data directory"),
        ("f --data-dir etcd.data", 1, "--skip-hash-check"),
        ("file --data-dir fairlead.data", 5, "exists: remove it, or specify another file"),
        ("empty --data-dir fairlead.data", 5, "is a directory: specify a new file"),
        ("nowhere/f --data-dir fairlead.data", 5, "could not open"),
        ("f --wal-dir fairlead.data", 128, "--data-dir"),
    ],
)
def test_invalid_arguments_change_nothing(stopped, args, code, message):
    before = checksums(stopped)
    assert message in fairleadctl("snapshot", "save", *args.split(), cwd=stopped, code=code).stderr
    assert checksums(stopped) == before


def test_full_disk(tmpfs, stopped):
    disk = tmpfs("disk", "size=64k")
    done = save(disk / "f", stopped / "fairlead.data", code=5)
    assert "No space left" in done.stderr and "another disk" in done.stderr
    assert not done.stdout and not os.listdir(disk)


def test_corrupt_segment_is_reported_and_leaves_no_snapshot(work, stopped):
    data = shutil.copytree(stopped / "fairlead.data", work / "data")
    segment = max(data.glob("seg-*"), key=os.path.getsize)
    with segment.open("r+b") as file:
        file.seek(100_000)
        file.write(b"rot")
    assert segment.name in save(work / "f", data, code=2).stderr
    assert os.listdir(work) == ["data"]


def test_killed_save_leaves_at_most_a_partial_file(work, member):
    for i in range(30):
        member.put(f"k{i}", "x" * 1_000_000)
    member.kill()
    before, file = checksums(work), work / "f"
    for seconds in (0.02, 0.05, 0.1, 0.2):
        with contextlib.suppress(subprocess.TimeoutExpired):
            save(file, member.data, timeout=seconds)
        assert set(checksums(work)) - set(before) <= {f"{file}.part", str(file)}
        file.unlink(missing_ok=True)
    save(file, member.data)
    file.unlink()
    assert checksums(work) == before

"""Tests the backup commands as a Kubernetes Job runs them: a program reads the result, and the process may be killed and restarted.

Requires a C compiler and root."""

import concurrent.futures
import gzip
import hashlib
import itertools
import json
import os
import secrets
import shutil
import signal
import socket
import time
from pathlib import Path

import pytest
from backup_support import fails, snapshot
from ctl_support import CTL, ctl, shared_library, start_in
from harness import TIMEOUT, Member, Process, fairleadctl, free_port, run

BUMP = ("--bump-revision", "1000", "--mark-compacted")
MANIFEST_BYTES = 4096  # The manifest counts toward a member's size but not toward its quota.


def ctl_json(member, *args):
    return json.loads(ctl(member, *args, "-w", "json").stdout)


@pytest.fixture
def member(work):
    """A member at revision 6 with two live keys. Its data directory is old/data."""
    member = start_in(work / "old")
    for line in ("put a 1", "put a 2", "put b 1", "put c 1", "del c"):
        ctl(member, *line.split())
    return member


def job(work, *args, **options):
    """Runs a snapshot command that must succeed, and returns the contents of its result file."""
    result = Path(work, "result-" + secrets.token_hex(4))
    snapshot(*args, "--result-file", str(result), **options)
    return json.loads(result.read_text())


def save_many(member, work, count, *args, to="", **options):
    """Saves `count` backups and returns their locations, oldest first."""
    out = []
    for _ in range(count):
        ctl_json(member, "put", "a", "again")
        result = job(work, "save", "--endpoints", member.url, "--to", to or f"{work}/store", "--name", "prod", *args, **options)
        out.append(result["location"])
    return out


def save_file(member, path, *args):
    ctl(member, "snapshot", "save", path, *args)
    return Path(path).read_bytes()


def flip_bit(path):
    data = bytearray(Path(path).read_bytes())
    data[len(data) // 2] ^= 1
    Path(path).write_bytes(data)


def new_dir(work):
    return "--data-dir", f"{work}/{secrets.token_hex(4)}/data"


def hash_of(member):
    return ctl_json(member, "endpoint", "hashkv")[0]["HashKV"]["hash"]


def test_restore_result_for_each_kind_of_source(work, member, bucket):
    saved = job(work, "save", "--endpoints", member.url, "--to", "s3://backups/a", env=bucket.env)
    data = save_file(member, f"{work}/plain.db")
    (bucket.root / "backups/other.gz").write_bytes(gzip.compress(data))
    want = {"revision": 6, "keys": 2, "hash": hash_of(member), "authEnabled": False, "skipped": 0}
    member.stop()
    result = job(work, "restore", "s3://backups/a", "--data-dir", f"{work}/new/data", env=bucket.env)
    want["bytes"] = result["restored"]["bytes"]
    assert result == {**saved, "restored": want} and want["bytes"] > 0
    summary = {"bytes": len(data), "sha256": hashlib.sha256(data).hexdigest()}
    for url in ("s3://backups/other.gz", f"file://{work}/plain.db", f"{work}/plain.db"):
        result = job(work, "restore", url, *new_dir(work), "--backup-name", "*", "--skip-damaged", env=bucket.env)
        assert result == {"snapshot": summary, "location": url.removeprefix("file://"), "restored": want}
    for url in (f"{work}/old/data", f"file://{work}/old/data"):
        assert job(work, "restore", url, *new_dir(work))["restored"] == want
    assert job(work, "restore", f"{work}/plain.db", *new_dir(work), "--wal-dir", f"{work}/wal")["restored"] == want


def test_restore_result_has_the_v2_index(work):
    member = Member(work).start()
    fairleadctl("v2", "--endpoints", member.url, "--timeout=60s", "--total-timeout=60s", "set", "/a", "1")
    save_file(member, f"{work}/plain.db")
    result = job(work, "restore", f"{work}/plain.db", *new_dir(work))["restored"]
    assert result["revision"] == 1 and result["v2Index"] > 0


def test_restored_bytes_match_the_member_size(work, source):
    save_file(source, f"{work}/plain.db")
    result = job(work, "restore", f"{work}/plain.db", "--data-dir", f"{work}/new/data")["restored"]
    with start_in(f"{work}/new") as member:
        assert result["bytes"] + MANIFEST_BYTES == ctl_json(member, "endpoint", "status")[0]["Status"]["dbSizeInUse"] > 20_000_000


def test_min_revision(work, member):
    save_file(member, f"{work}/plain.db")
    restore = ("restore", f"{work}/plain.db")
    for least, revision in ((5_000_000_000, 5_000_000_000), (1005, 1006), (2**53, 2**53)):
        result = job(work, *restore, "--data-dir", f"{work}/{least}/data", *BUMP, "--min-revision", str(least))["restored"]
        with start_in(f"{work}/{least}") as new:
            assert (result["revision"], result["keys"], result["hash"]) == (6, 2, hash_of(new))
            assert "compacted" in ctl(new, "get", "a", "--rev", revision - 1, code=None).stderr
            ctl_json(new, "put", "a", "3")
            assert ctl_json(new, "get", "a")["kvs"][0]["mod_revision"] == revision + 1
    fails(work, "InvalidArgument", *restore, *new_dir(work), "--min-revision", "7")
    fails(work, "InvalidArgument", *restore, *new_dir(work), *BUMP, "--min-revision", str(2**53 + 1))


def test_users_stay_unless_they_are_reset(work, member):
    root = "root:" + secrets.token_hex(8)
    for line in (f"user add {root}", "role add readers", "user grant-role root root", "auth enable"):
        ctl(member, *line.split())
    url = job(work, "save", "--endpoints", member.url, "--user", root, "--to", f"{work}/store")["location"]
    assert job(work, "restore", url, *new_dir(work))["restored"]["authEnabled"] is True
    assert job(work, "restore", url, "--data-dir", f"{work}/new/data", "--reset-auth")["restored"]["authEnabled"] is False
    with start_in(f"{work}/new") as new:
        assert not ctl_json(new, "user", "list").get("users") and not ctl_json(new, "role", "list").get("roles")
        assert ctl_json(new, "get", "a")["count"] == 1
        for line in (f"user add {root}", "user grant-role root root", "auth enable", f"--user {root} get a"):
            ctl(new, *line.split())


def test_each_failure_of_a_restore_has_its_reason(work, member):
    file, old = f"{work}/plain.db", f"{work}/old/data"
    save_file(member, file)
    fails(work, "NotFound", "restore", f"{work}/none", *new_dir(work))
    fails(work, "InvalidArgument", "restore")
    fails(work, "InvalidArgument", "restore", file, *new_dir(work), "--name", "stranger")
    fails(work, "AlreadyExists", "restore", file, "--data-dir", old)
    fails(work, "Error", "restore", file, *new_dir(work), "--wal-dir", old)
    assert "is locked" in fails(work, "Unreachable", "restore", old, *new_dir(work), "--timeout", "100ms")
    member.stop()
    assert job(work, "restore", file, "--data-dir", old, "--skip-existing") == {"existing": True}
    flip_bit(file)
    Path(old, "manifest").write_bytes(b"x" * 8192)
    for url in (file, old):
        fails(work, "Damaged", "restore", url, *new_dir(work))


def test_restore_to_a_full_disk(work, tmpfs, source):
    save_file(source, f"{work}/plain.db")
    job(work, "save", "--endpoints", source.url, "--to", f"{work}/store")
    job(work, "restore", f"{work}/store", "--data-dir", f"{work}/stopped")
    for size, names in (("5m", ("store", "stopped", "plain.db")), ("30m", ("store", "stopped"))):  # The snapshot alone fits in 30m.
        disk = tmpfs(size, f"size={size}")
        for name in names:
            assert "No space left" in fails(work, "DiskFull", "restore", work / name, "--data-dir", disk / "data", "--skip-existing")
            assert os.listdir(disk) == []


# Kills the process after KILL_AT successful calls that create, sync, rename or remove a file.
KILLER = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdlib.h>
static _Atomic int calls;
#define STEP(name, parameters, ...) int name parameters { \
  int result = ((int (*) parameters)dlsym(RTLD_NEXT, #name))(__VA_ARGS__); \
  if (result == 0 && ++calls == atoi(getenv("KILL_AT"))) raise(SIGKILL); \
  return result; }
STEP(fsync, (int fd), fd)
STEP(fdatasync, (int fd), fd)
STEP(mkdir, (const char* path, unsigned mode), path, mode)
STEP(remove, (const char* path), path)
STEP(unlink, (const char* path), path)
STEP(rename, (const char* from, const char* to), from, to)
STEP(link, (const char* from, const char* to), from, to)
"""


def kill_at_each_step(work, *args):
    """Runs a command repeatedly and kills it one step later each time, until it completes."""
    env = {"LD_PRELOAD": shared_library(work / "killer.so", KILLER), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    for step in itertools.count(1):
        done = snapshot(*args, "--result-file", f"{work}/killed", env={**env, "KILL_AT": step}, code=None)
        if done.returncode != -signal.SIGKILL:
            assert done.returncode == 0 and step > 1, done
            return
        yield step


@pytest.mark.parametrize("name", ["store", "plain.db", "old/data"])
def test_a_restore_is_killed_at_every_step(work, member, name):
    flip_bit(save_many(member, work, 2)[-1])
    save_file(member, f"{work}/plain.db")
    member.stop()
    restore = ("restore", f"{work}/{name}", "--data-dir", f"{work}/new/data", "--skip-existing", "--skip-damaged", *BUMP)
    want, renamed = job(work, *restore), set()
    shutil.rmtree(f"{work}/new")
    for step in kill_at_each_step(work, *restore):
        renamed.add(os.path.exists(f"{work}/new/data"))
        assert job(work, *restore) == want and os.listdir(f"{work}/new") == ["data"], (name, step)
        shutil.rmtree(f"{work}/new")
    assert renamed == {False, True}
    os.rename(f"{work}/{name}", f"{work}/{name}.gone")
    with start_in(f"{work}/new") as new:
        ctl_json(new, "put", "later", "1")
        assert job(work, *restore) == want


def test_a_save_is_killed_at_every_step(work, member):
    save = ("save", "--endpoints", member.url, "--to", f"file://{work}/store/namespace/cluster")
    for _ in kill_at_each_step(work, *save):
        saved = job(work, *save)
        assert job(work, "verify", f"{work}/store") == saved
        assert "damaged" not in snapshot("list", f"{work}/store").stdout
        shutil.rmtree(f"{work}/store")


def test_backup_name_selects_the_backup(work, member):
    prod, other = save_many(member, work, 1) + save_many(member, work, 1, "--name", "other")
    for url, name, want in ((f"{work}/store", "*", other), (prod, "*", prod), (prod, "prod", prod)):
        assert job(work, "restore", url, *new_dir(work), "--backup-name", name)["location"] == want
    assert "not of prod" in fails(work, "InvalidArgument", "restore", other, "--data-dir", f"{work}/new/data", "--backup-name", "prod")
    assert not os.path.exists(f"{work}/new")


def test_only_damaged_backups_are_skipped(work, member):
    urls = save_many(member, work, 4)
    flip_bit(urls[1])
    os.truncate(urls[2], 10)
    Path(urls[3] + ".json").write_text("{")
    restore = ("restore", f"{work}/store", "--skip-damaged")
    fails(work, "Damaged", *restore[:2], *new_dir(work))
    for url in urls[1:]:
        fails(work, "Damaged", "restore", url, "--skip-damaged", *new_dir(work))
    result = job(work, *restore, *new_dir(work))
    assert (result["location"], result["restored"]["skipped"]) == (urls[0], 3)
    assert snapshot(*restore, *new_dir(work)).stderr.count("trying an older backup") == 3
    for url in save_many(member, work, 8):
        flip_bit(url)
    assert job(work, *restore, *new_dir(work))["restored"]["skipped"] == 10  # The backup without a manifest has no timeline.
    flip_bit(save_many(member, work, 1)[0])  # This is the tenth damaged backup that must be downloaded.
    fails(work, "Damaged", *restore, *new_dir(work))

    save_many(member, work, 1)
    Path(work, "key").write_text(secrets.token_hex(32))
    (newest,) = save_many(member, work, 1, "--encryption-key-file", f"{work}/key")
    fails(work, "WrongKey", *restore, *new_dir(work))
    Path(newest + ".json").write_text('{"format": 2}')
    fails(work, "Unsupported", *restore, *new_dir(work))


def test_directory_written_by_etcd_backup_restore(work, member):
    data = save_file(member, f"{work}/plain.db")
    os.makedirs(v2 := f"{work}/store/v2")
    older, newer = f"{v2}/Full-00000000-00000009-1700000000.gz", f"{v2}/Full-00000000-00000006-1700000100.final"
    Path(older).write_bytes(gzip.compress(data))
    Path(newer).write_bytes(data)
    Path(v2, "Incr-00000007-00000008-1700000200.gz").write_bytes(b"a delta")
    restore = ("restore", f"file://{work}/store", "--skip-damaged")
    result = job(work, *restore, *new_dir(work))
    assert (result["location"], result["created"]) == (newer, "2023-11-14T22:15:00Z")
    flip_bit(newer)
    result = job(work, *restore, *new_dir(work), "--backup-name", "*")
    assert (result["location"], result["restored"]["skipped"]) == (older, 1)
    Path(v2, "Full-00000000-00000010-4000000000.Z").write_bytes(b"LZW")
    fails(work, "Unsupported", *restore, *new_dir(work))
    shutil.copytree(v2, f"{work}/store/events/v2")
    fails(work, "InvalidArgument", *restore, *new_dir(work))
    assert save_many(member, work, 1) == [job(work, *restore, *new_dir(work))["location"]]


def test_deletion_spares_the_last_good_backup(work, member, bucket):
    urls = save_many(member, work, 3, to="s3://backups", env=bucket.env)
    save_many(member, work, 1, to="s3://backups/prod/below", env=bucket.env)  # A backup under another prefix does not count.
    os.truncate(bucket.root / urls[2].removeprefix("s3://"), 10)
    for args in (urls[:2], [urls[0], "s3://backups/prod"], []):
        fails(work, "InvalidArgument", "delete", *args, env=bucket.env)
    assert len(bucket.files()) == 8
    with bucket.proxy(lambda r: (403, "AccessDenied") if r.command == "DELETE" and r.path.endswith(".zst") else None) as env:
        fails(work, "AccessDenied", "delete", urls[0], env=env)
    assert len(bucket.files()) == 7  # The manifest is deleted first.
    for _ in range(2):
        assert job(work, "delete", urls[0], urls[2], env=bucket.env) == {"removed": 2, "leftOver": 0}
        assert len(bucket.files()) == 4
    assert "--force" in fails(work, "InvalidArgument", "delete", urls[1] + ".json", env=bucket.env)
    job(work, "delete", urls[1], "--force", env=bucket.env)
    job(work, "delete", urls[1], env=bucket.env)
    assert len(bucket.files()) == 2


def test_deletion_removes_leftovers_of_failed_saves(work, member):
    urls, own = save_many(member, work, 2), Path(work, "store/prod")
    left = ["20200101T000000Z-r1.db.zst", "20200101T000000Z-r2.db.zst.enc.7.part"]
    for name in (*left, "download.part"):
        (own / name).touch()
    for file in own.iterdir():
        os.utime(file, (0, 0))
    (own / "20200101T000000Z-r3.db.zst").touch()  # A recent save may still be in progress.
    before = set(os.listdir(own))
    assert job(work, "delete", "file://" + urls[0]) == {"removed": 1, "leftOver": 2}
    assert before - set(os.listdir(own)) == {*left, Path(urls[0]).name, Path(urls[0]).name + ".json"}


def test_save_uses_the_first_responsive_endpoint(work, member):
    with start_in(f"{work}/empty") as empty, socket.create_server(("127.0.0.1", 0)) as silent:
        dead = f"127.0.0.1:{free_port()}"
        for n, (first, second, revision) in enumerate([(member, empty, 6), (empty, member, 1)] * 4):
            assert job(work, "save", "--endpoints", f"{dead},{first.url},{second.url}", "--to", f"{work}/{n}")["revision"] == revision
        endpoints = f"127.0.0.1:{silent.getsockname()[1]},{member.url}"
        assert job(work, "save", "--endpoints", endpoints, "--command-timeout", "10s", "--to", f"{work}/store")["revision"] == 6


def test_concurrent_saves_do_not_overwrite_each_other(work, member):
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        save = ("save", "--endpoints", member.url, "--to", f"{work}/store", "--name", "prod")
        os.makedirs(f"{work}/store/prod")
        taken = [Path(work, "store/prod", time.strftime("%Y%m%dT%H%M%SZ-r6.db.zst", time.gmtime(time.time() + n))) for n in range(2)]
        for file in taken:
            file.write_text("taken")
        saved = list(pool.map(lambda _: job(work, *save, prefix=("unshare", "--pid", "--fork")), range(3)))
        assert len({one["location"] for one in saved}) == 3 and all(file.read_text() == "taken" for file in taken)
        assert [job(work, "verify", one["location"]) for one in saved] == saved


@pytest.mark.parametrize("command", ["save", "restore", "delete"])
def test_sigterm_as_pid_1(work, source, command):
    url, result = "s3://backups/prod/20200101T000000Z-r1.db.zst", work / "result"
    args = {"save": ["--endpoints", source.url, "--to", url], "restore": [url, "--skip-existing", *new_dir(work)], "delete": [url]}
    with socket.create_server(("127.0.0.1", 0)) as silent:
        env = {
            "AWS_ACCESS_KEY_ID": secrets.token_hex(8),
            "AWS_SECRET_ACCESS_KEY": secrets.token_hex(8),
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}",
        }
        outer = Process(work / "job.log", "unshare", "--pid", "--kill-child", CTL, env=env)
        outer.spawn("snapshot", command, *args[command], "--result-file", result)
        silent.settimeout(TIMEOUT)
        with silent.accept()[0]:
            os.kill(int(run("pgrep", "-P", outer.pid).stdout), signal.SIGTERM)
            assert outer.wait(60) == 143
    assert json.loads(result.read_text())["reason"] == "Interrupted"

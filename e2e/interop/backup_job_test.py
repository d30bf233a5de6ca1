#!/usr/bin/env python3
"""fairleadctl's backups as a Job of Kubernetes runs them: nobody watches, the result is read by a program, and the process is killed and
started again at any moment. Needs what backup_test.py needs, and a C compiler."""

import concurrent.futures
import contextlib
import gzip
import hashlib
import itertools
import json
import os
import secrets
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from backup_test import CLEAN, CTL, bucket, folder, good, main, member, refused, source, through, tool
from pair import Server, free_port

BUMP = ("--bump-revision", "1000", "--mark-compacted")
MANIFEST_BYTES = 4096  # in a member's size, but not in its quota


def ask(s: Server, *words: str) -> Any:
    return json.loads(good(tool("--endpoints", s.url, *words, "-w", "json")).stdout)


@contextlib.contextmanager
def small() -> Iterator[tuple[Server, str]]:
    """A member at revision 6 with two live keys, in the folder `old` of a work folder."""
    with folder() as work, member(f"{work}/old") as s:
        for line in ("put a 1", "put a 2", "put b 1", "put c 1", "del c"):
            ask(s, *line.split())
        yield s, work


def job(work: str, *words: str, **more: Any) -> Any:
    """The result of a verb that ends well."""
    result = Path(work, "result-" + secrets.token_hex(4))
    good(tool("snapshot", *words, "--result-file", str(result), **more))
    return json.loads(result.read_text())


def fails(work: str, reason: str, *words: str, **more: Any) -> str:
    """The message of one that does not."""
    result = Path(work, "result-" + secrets.token_hex(4))
    refused(tool("snapshot", *words, "--result-file", str(result), **more), result, reason)
    return json.loads(result.read_text())["message"]


def saves(s: Server, work: str, count: int, *words: str, to: str = "", **more: Any) -> list[str]:
    """Locations, the newest last."""
    out = []
    for _ in range(count):
        ask(s, "put", "a", "again")
        out.append(job(work, "save", "--endpoints", s.url, "--to", to or f"{work}/store", "--name", "prod", *words, **more)["location"])
    return out


def plain(s: Server, path: str, *words: str) -> bytes:
    good(tool("--endpoints", s.url, "snapshot", "save", path, *words))
    return Path(path).read_bytes()


def flip(path: str) -> None:
    data = bytearray(Path(path).read_bytes())
    data[len(data) // 2] ^= 1
    Path(path).write_bytes(data)


def fresh(work: str) -> tuple[str, str]:
    return "--data-dir", f"{work}/{secrets.token_hex(4)}/data"


def hash_of(s: Server) -> int:
    return ask(s, "endpoint", "hashkv")[0]["HashKV"]["hash"]


def test_every_source_says_what_was_restored() -> None:
    with small() as (s, work), bucket() as (b, _):
        saved = job(work, "save", "--endpoints", s.url, "--to", "s3://backups/a", env=b.env)
        data = plain(s, f"{work}/plain.db")
        (b.root / "backups/other.gz").write_bytes(gzip.compress(data))
        want = {"revision": 6, "keys": 2, "hash": hash_of(s), "authEnabled": False, "skipped": 0}
        s.stop()
        told = job(work, "restore", "s3://backups/a", "--data-dir", f"{work}/new/data", env=b.env)
        want["bytes"] = told["restored"]["bytes"]
        assert told == {**saved, "restored": want} and want["bytes"] > 0, told
        snapshot = {"bytes": len(data), "sha256": hashlib.sha256(data).hexdigest()}
        for url in ("s3://backups/other.gz", f"file://{work}/plain.db", f"{work}/plain.db"):
            told = job(work, "restore", url, *fresh(work), "--backup-name", "*", "--skip-damaged", env=b.env)
            assert told == {"snapshot": snapshot, "location": url.removeprefix("file://"), "restored": want}, told
        for url in (f"{work}/old/data", f"file://{work}/old/data"):
            assert job(work, "restore", url, *fresh(work))["restored"] == want
        assert job(work, "restore", f"{work}/plain.db", *fresh(work), "--wal-dir", f"{work}/wal")["restored"] == want


def test_a_v2_tree_is_told_by_its_index() -> None:
    with folder() as work, member(f"{work}/old") as s:
        subprocess.run([CTL, "v2", "--endpoints", s.url, "set", "/a", "1"], env=CLEAN, capture_output=True, check=True, timeout=60)
        plain(s, f"{work}/plain.db")
        told = job(work, "restore", f"{work}/plain.db", *fresh(work))["restored"]
        assert told["revision"] == 1 and told["v2Index"] > 0, told


def test_the_bytes_are_those_of_the_member() -> None:
    with folder() as work:
        plain(source()[0], f"{work}/plain.db")
        told = job(work, "restore", f"{work}/plain.db", "--data-dir", f"{work}/new/data")["restored"]
        with member(f"{work}/new") as s:
            assert told["bytes"] + MANIFEST_BYTES == ask(s, "endpoint", "status")[0]["Status"]["dbSizeInUse"] > 20_000_000


def test_a_bump_reaches_the_least_revision() -> None:
    with small() as (s, work):
        plain(s, f"{work}/plain.db")
        restore = ("restore", f"{work}/plain.db")
        for least, revision in ((5_000_000_000, 5_000_000_000), (1005, 1006), (2**53, 2**53)):
            told = job(work, *restore, "--data-dir", f"{work}/{least}/data", *BUMP, "--min-revision", str(least))["restored"]
            with member(f"{work}/{least}") as new:
                assert (told["revision"], told["keys"], told["hash"]) == (6, 2, hash_of(new)), told
                assert "compacted" in tool("--endpoints", new.url, "get", "a", "--rev", str(revision - 1)).stderr
                ask(new, "put", "a", "3")
                assert ask(new, "get", "a")["kvs"][0]["mod_revision"] == revision + 1
        fails(work, "InvalidArgument", *restore, *fresh(work), "--min-revision", "7")
        fails(work, "InvalidArgument", *restore, *fresh(work), *BUMP, "--min-revision", str(2**53 + 1))


def test_users_stay_unless_they_are_reset() -> None:
    with small() as (s, work):
        root = "root:" + secrets.token_hex(8)
        for line in (f"user add {root}", "role add readers", "user grant-role root root", "auth enable"):
            good(tool("--endpoints", s.url, *line.split()))
        url = job(work, "save", "--endpoints", s.url, "--user", root, "--to", f"{work}/store")["location"]
        assert job(work, "restore", url, *fresh(work))["restored"]["authEnabled"] is True
        assert job(work, "restore", url, "--data-dir", f"{work}/new/data", "--reset-auth")["restored"]["authEnabled"] is False
        with member(f"{work}/new") as new:
            assert not ask(new, "user", "list").get("users") and not ask(new, "role", "list").get("roles")
            assert ask(new, "get", "a")["count"] == 1
            for line in (f"user add {root}", "user grant-role root root", "auth enable", f"--user {root} get a"):
                good(tool("--endpoints", new.url, *line.split()))


def test_each_failure_of_a_restore_has_its_reason() -> None:
    with small() as (s, work):
        file, old = f"{work}/plain.db", f"{work}/old/data"
        plain(s, file)
        fails(work, "NotFound", "restore", f"{work}/none", *fresh(work))
        fails(work, "InvalidArgument", "restore")
        fails(work, "InvalidArgument", "restore", file, *fresh(work), "--name", "stranger")
        fails(work, "AlreadyExists", "restore", file, "--data-dir", old)
        fails(work, "Error", "restore", file, *fresh(work), "--wal-dir", old)
        assert "is locked" in fails(work, "Unreachable", "restore", old, *fresh(work), "--timeout", "100ms")
        s.stop()
        assert job(work, "restore", file, "--data-dir", old, "--skip-existing") == {"existing": True}
        flip(file)
        Path(old, "manifest").write_bytes(b"x" * 8192)
        for url in (file, old):
            fails(work, "Damaged", "restore", url, *fresh(work))


def test_a_full_disk_says_so() -> None:
    with folder() as work:
        plain(source()[0], f"{work}/plain.db")
        job(work, "save", "--endpoints", source()[0].url, "--to", f"{work}/store")
        job(work, "restore", f"{work}/store", "--data-dir", f"{work}/stopped")
        os.mkdir(disk := f"{work}/disk")
        for size, names in (("5m", ("store", "stopped", "plain.db")), ("30m", ("store", "stopped"))):  # the second holds the snapshot
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", disk], check=True)
            try:
                for name in names:
                    said = fails(work, "DiskFull", "restore", f"{work}/{name}", "--data-dir", f"{disk}/data", "--skip-existing")
                    assert "No space left" in said and os.listdir(disk) == [], (said, os.listdir(disk))
            finally:
                subprocess.run(["umount", "-l", disk], check=True)


# Kills the process behind its KILL_AT-th call that makes, syncs, renames or removes a file.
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


def kills(work: str, *words: str) -> Iterator[int]:
    """Runs a verb again and again, killed one step later each time, until it ends by itself."""
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", f"{work}/killer.so", "-"], input=KILLER, text=True, check=True)
    env = {**CLEAN, "LD_PRELOAD": f"{work}/killer.so", "ASAN_OPTIONS": "verify_asan_link_order=0"}
    for step in itertools.count(1):
        done = tool("snapshot", *words, "--result-file", f"{work}/killed", env={**env, "KILL_AT": str(step)})
        if done.returncode != -signal.SIGKILL:
            assert done.returncode == 0 and step > 1, done
            return
        yield step


def test_a_restore_is_killed_at_every_step() -> None:
    with small() as (s, work):
        flip(saves(s, work, 2)[-1])
        plain(s, f"{work}/plain.db")
        s.stop()
        for name in ("store", "plain.db", "old/data"):
            restore = ("restore", f"{work}/{name}", "--data-dir", f"{work}/new/data", "--skip-existing", "--skip-damaged", *BUMP)
            want, renamed = job(work, *restore), set()
            shutil.rmtree(f"{work}/new")
            for step in kills(work, *restore):
                renamed.add(os.path.exists(f"{work}/new/data"))
                assert job(work, *restore) == want and os.listdir(f"{work}/new") == ["data"], (name, step)
                shutil.rmtree(f"{work}/new")
            assert renamed == {False, True}
            os.rename(f"{work}/{name}", f"{work}/{name}.gone")
            with member(f"{work}/new") as new:
                ask(new, "put", "later", "1")
                assert job(work, *restore) == want
            shutil.rmtree(f"{work}/new")


def test_a_save_is_killed_at_every_step() -> None:
    with small() as (s, work):
        save = ("save", "--endpoints", s.url, "--to", f"file://{work}/store/namespace/cluster")
        for _ in kills(work, *save):
            saved = job(work, *save)
            assert job(work, "verify", f"{work}/store") == saved
            assert "damaged" not in good(tool("snapshot", "list", f"{work}/store")).stdout
            shutil.rmtree(f"{work}/store")


def test_the_newest_of_any_name_and_no_other_cluster() -> None:
    with small() as (s, work):
        prod, other = saves(s, work, 1) + saves(s, work, 1, "--name", "other")
        for url, name, want in ((f"{work}/store", "*", other), (prod, "*", prod), (prod, "prod", prod)):
            assert job(work, "restore", url, *fresh(work), "--backup-name", name)["location"] == want
        assert "not of prod" in fails(work, "InvalidArgument", "restore", other, "--data-dir", f"{work}/new/data", "--backup-name", "prod")
        assert not os.path.exists(f"{work}/new")


def test_only_damaged_backups_are_skipped() -> None:
    with small() as (s, work):
        urls = saves(s, work, 4)
        flip(urls[1])
        os.truncate(urls[2], 10)
        Path(urls[3] + ".json").write_text("{")
        restore = ("restore", f"{work}/store", "--skip-damaged")
        fails(work, "Damaged", *restore[:2], *fresh(work))
        for url in urls[1:]:
            fails(work, "Damaged", "restore", url, "--skip-damaged", *fresh(work))
        told = job(work, *restore, *fresh(work))
        assert (told["location"], told["restored"]["skipped"]) == (urls[0], 3), told
        assert good(tool("snapshot", *restore, *fresh(work))).stderr.count("skipped for an older one") == 3
        for url in saves(s, work, 8):
            flip(url)
        assert job(work, *restore, *fresh(work))["restored"]["skipped"] == 11
        flip(saves(s, work, 1)[0])  # the tenth that has to be read
        fails(work, "Damaged", *restore, *fresh(work))

        saves(s, work, 1)
        Path(work, "key").write_text(secrets.token_hex(32))
        (newest,) = saves(s, work, 1, "--encryption-key-file", f"{work}/key")
        fails(work, "WrongKey", *restore, *fresh(work))
        Path(newest + ".json").write_text('{"format": 2}')
        fails(work, "Unsupported", *restore, *fresh(work))


def test_a_folder_of_etcd_backup_restore() -> None:
    with small() as (s, work):
        data = plain(s, f"{work}/plain.db")
        os.makedirs(v2 := f"{work}/store/v2")
        older, newer = f"{v2}/Full-00000000-00000009-1700000000.gz", f"{v2}/Full-00000000-00000006-1700000100.final"
        Path(older).write_bytes(gzip.compress(data))
        Path(newer).write_bytes(data)
        Path(v2, "Incr-00000007-00000008-1700000200.gz").write_bytes(b"a delta")
        restore = ("restore", f"file://{work}/store", "--skip-damaged")
        told = job(work, *restore, *fresh(work))
        assert (told["location"], told["created"]) == (newer, "2023-11-14T22:15:00Z"), told
        flip(newer)
        told = job(work, *restore, *fresh(work), "--backup-name", "*")
        assert (told["location"], told["restored"]["skipped"]) == (older, 1), told
        Path(v2, "Full-00000000-00000010-4000000000.Z").write_bytes(b"LZW")
        fails(work, "Unsupported", *restore, *fresh(work))
        shutil.copytree(v2, f"{work}/store/events/v2")
        fails(work, "InvalidArgument", *restore, *fresh(work))
        assert saves(s, work, 1) == [job(work, *restore, *fresh(work))["location"]]


def test_deletion_spares_the_last_good_backup() -> None:
    with small() as (s, work), bucket() as (b, _):
        urls = saves(s, work, 3, to="s3://backups", env=b.env)
        saves(s, work, 1, to="s3://backups/prod/below", env=b.env)  # another folder's does not count
        os.truncate(b.root / urls[2].removeprefix("s3://"), 10)
        for words in (urls[:2], [urls[0], "s3://backups/prod"], []):
            fails(work, "InvalidArgument", "delete", *words, env=b.env)
        assert len(b.files()) == 8
        with through(b, lambda r: (403, "AccessDenied") if r.command == "DELETE" and r.path.endswith(".zst") else None) as env:
            fails(work, "AccessDenied", "delete", urls[0], env=env)
        assert len(b.files()) == 7  # the manifest went first
        for _ in range(2):
            assert job(work, "delete", urls[0], urls[2], env=b.env) == {"removed": 2, "leftOver": 0}
            assert len(b.files()) == 4
        assert "--force" in fails(work, "InvalidArgument", "delete", urls[1] + ".json", env=b.env)
        job(work, "delete", urls[1], "--force", env=b.env)
        job(work, "delete", urls[1], env=b.env)
        assert len(b.files()) == 2


def test_deletion_removes_what_saves_left() -> None:
    with small() as (s, work):
        urls, own = saves(s, work, 2), Path(work, "store/prod")
        left = ["20200101T000000Z-r1.db.zst", "20200101T000000Z-r2.db.zst.enc.7.part"]
        for name in (*left, "download.part"):
            (own / name).touch()
        for file in own.iterdir():
            os.utime(file, (0, 0))
        (own / "20200101T000000Z-r3.db.zst").touch()  # its save may still be at work
        before = set(os.listdir(own))
        assert job(work, "delete", "file://" + urls[0]) == {"removed": 1, "leftOver": 2}
        assert before - set(os.listdir(own)) == {*left, Path(urls[0]).name, Path(urls[0]).name + ".json"}


def test_the_first_endpoint_that_answers_is_saved() -> None:
    with small() as (s, work), member(f"{work}/empty") as empty, socket.create_server(("127.0.0.1", 0)) as silent:
        dead = f"127.0.0.1:{free_port()}"
        for n, (first, second, revision) in enumerate([(s, empty, 6), (empty, s, 1)] * 4):
            assert job(work, "save", "--endpoints", f"{dead},{first.url},{second.url}", "--to", f"{work}/{n}")["revision"] == revision
        endpoints = f"127.0.0.1:{silent.getsockname()[1]},{s.url}"
        assert job(work, "save", "--endpoints", endpoints, "--command-timeout", "10s", "--to", f"{work}/store")["revision"] == 6


def test_saves_of_one_second_and_revision_all_stay() -> None:
    with small() as (s, work), concurrent.futures.ThreadPoolExecutor(3) as pool:
        save = ("save", "--endpoints", s.url, "--to", f"{work}/store", "--name", "prod")
        os.makedirs(f"{work}/store/prod")
        taken = [Path(work, "store/prod", time.strftime("%Y%m%dT%H%M%SZ-r6.db.zst", time.gmtime(time.time() + n))) for n in range(2)]
        for file in taken:
            file.write_text("taken")
        saved = list(pool.map(lambda _: job(work, *save, wrapper=("unshare", "--pid", "--fork")), range(3)))
        assert len({one["location"] for one in saved}) == 3 and all(file.read_text() == "taken" for file in taken)
        assert [job(work, "verify", one["location"]) for one in saved] == saved


def test_sigterm_ends_the_first_process_of_a_container() -> None:
    url = "s3://backups/prod/20200101T000000Z-r1.db.zst"
    with small() as (s, work):
        for words in (("save", "--endpoints", s.url, "--to", url), ("restore", url, "--skip-existing", *fresh(work)), ("delete", url)):
            with socket.create_server(("127.0.0.1", 0)) as silent:
                env = {**CLEAN, "AWS_ACCESS_KEY_ID": secrets.token_hex(8), "AWS_SECRET_ACCESS_KEY": secrets.token_hex(8),
                       "AWS_ENDPOINT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}"}
                result = Path(work, words[0])
                outer = subprocess.Popen(["unshare", "--pid", "--kill-child", CTL, "snapshot", *words, "--result-file", result], env=env)
                try:
                    silent.settimeout(60)
                    with silent.accept()[0]:
                        os.kill(int(subprocess.check_output(["pgrep", "-P", str(outer.pid)])), signal.SIGTERM)
                        assert outer.wait(60) == 143
                finally:
                    outer.kill()
                    outer.wait()
                assert json.loads(result.read_text())["reason"] == "Interrupted"


if __name__ == "__main__":
    main(globals())

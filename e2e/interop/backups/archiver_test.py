"""Tests an archiver whose surroundings change while it runs: keys, credentials, the source and the store."""

import contextlib
import os
import re
import secrets
import shutil
import time
from pathlib import Path

import pytest
from archives import Archive
from backup_support import Bucket, save, snapshot
from harness import Member, Process, fairleadctl, free_port, programs, request


@pytest.fixture
def archive(work):
    return Archive(work, Member(work).start())


def test_a_new_key_is_used_without_a_restart_or_a_gap(archive):
    with archive.start() as archiver:
        archive.put("key", "first")
        archive.key.write_text(secrets.token_hex(32))
        archiver.wait_for_log("the base backup is complete", 2)
        archive.put("key", "second")
    archive.assert_current()

    for value in "abc":
        archive.source.put("key", value)
    archive.key.write_text(secrets.token_hex(32))
    with archive.start():
        archive.put("key", "last")
    assert not archive.spans("gap")
    assert archive.restore("--to-rev=5")[0].get("key") == "b"


def test_a_forgotten_key_does_not_continue_the_archive_in_the_clear(archive, work):
    with archive.start():
        archive.put("key")
    command = *archive.source.client_flags(), "snapshot", "archive", f"--to={archive.url}", "--name=prod"
    assert "--unencrypted" in fairleadctl(*command, code=128).stderr
    Process(work / "plain.log", programs.FAIRLEADCTL, *command, "--unencrypted").spawn().wait_for_log("continues without encryption")

    save(archive.source, archive.url, "--name=daily", archive.key_flag)
    archive.source.put("key", "second")
    assert "is not encrypted" in save(archive.source, archive.url, "--name=daily").stderr


def test_the_lag_does_not_restart_with_the_process(archive):
    with archive.start():
        archive.put("key")
    archive.source.kill()
    time.sleep(3)
    port = free_port()
    archiver = archive.start(f"--listen-metrics=127.0.0.1:{port}", wait=False)
    page = archiver.wait_until("the metrics", lambda: request("GET", f"http://127.0.0.1:{port}/metrics").text)
    assert float(re.search(r"^fairlead_archive_lag_seconds (.*)", page, re.M)[1]) >= 3


def test_the_archiver_continues_through_a_migration(work):
    etcd, target = Member(work, "etcd", program=programs.etcd()).start(), Member(work).start()
    archive = Archive(work, etcd)
    pair = f"--from={etcd.url}", f"--to={target.url}", "--command-timeout=60s"
    with archive.start():
        archive.put("key", "on etcd")
        Process(work / "replicate.log", programs.FAIRLEADCTL, "replicate", *pair).spawn().wait_for_log("in sync")
        fairleadctl("switchover", *pair, "--yes", "--source-isolated")
        etcd.stop()
        target.stop()
        target.url = etcd.url
        archive.source = target.start()
        archive.put("key", "on Fairlead")
    assert archive.restore()[0].get("key") == "on Fairlead"


def test_sigterm_ends_a_base_backup_of_etcd(work):
    archive = Archive(work, Member(work, program=programs.etcd()).start())
    for number in range(40):
        archive.source.put(f"key{number}", os.urandom(1_000_000))
    archiver = archive.start(wait=False)
    archiver.wait_for_log("taking a base backup")
    with archive.source.paused():
        archiver.popen.terminate()
        assert archiver.wait() >= 0


def test_an_unreadable_old_generation_blocks_nothing(work):
    bucket = Bucket(work)
    archive = Archive(work, Member(work).start(), "s3://backups/x", bucket.env)
    for value in "old", "new":
        archive.key.write_text(secrets.token_hex(32))
        with archive.start():
            archive.put("key", value)
    old, new = sorted(path.name for path in (bucket.root / "backups/x/prod/archive").iterdir())
    frozen = [old]

    def inject(incoming):
        return (403, "InvalidObjectState") if incoming.command == "GET" and re.search(f"/({frozen[0]}|timelines)/", incoming.path) else None

    with bucket.proxy(inject) as archive.env:
        with archive.start():
            archive.put("key", "latest")
        archive.assert_current()
        assert snapshot("verify", archive.url, archive.key_flag, env=archive.env, code=None).returncode != 0
        frozen[0] = new
        refused = snapshot("restore", archive.url, archive.key_flag, f"--data-dir={work}/refused", env=archive.env, code=None)
        assert refused.returncode != 0 and new in refused.stderr
        frozen[0] = old
        with archive.start("--recovery-window=1s") as archiver:
            archiver.wait_until("the removal", lambda: archive.put("more") and archiver.lines("removed"))
    assert not any(old in name for name in bucket.files())


def test_the_parts_of_a_damaged_merged_file_are_used(archive, work):
    parts = work / "parts"
    parts.mkdir()
    with archive.start():
        (folder,) = (archive.url / "prod/archive").iterdir()
        while not list(folder.glob("*-r*")):
            archive.put("key", secrets.token_hex(4))
            for part in folder.glob("??????????.changes"):
                with contextlib.suppress(OSError):  # It may have been linked or removed already.
                    os.link(part, parts / part.name)
    shutil.copytree(parts, folder, dirs_exist_ok=True, copy_function=lambda part, to: Path(to).exists() or os.link(part, to))
    merged = min(folder.glob("*-r*"))
    content = bytearray(merged.read_bytes())
    content[len(content) // 2] ^= 1
    merged.write_bytes(content)
    archive.assert_current()

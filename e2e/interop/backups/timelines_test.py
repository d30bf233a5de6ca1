"""Tests which history a restore, a rollback, a follower and retention choose when a store has several."""

import json
import os
import shutil

import pytest
from archives import Archive
from backup_support import save, snapshot
from harness import Member, Process, fairleadctl, programs, run, wait_for


@pytest.fixture
def archive(work):
    return Archive(work, Member(work).start())


def copied(member, key):
    return member.ctl("get", key, "--consistency=s", "--print-value-only").stdout.strip()


def make_standby(archive):
    """Returns a standby that has the source's current data, and no longer follows it."""
    standby = Member(archive.work, "standby").start()
    archive.source.put("key", "first")
    with Process(
        archive.work / "replicate.log", programs.FAIRLEADCTL, "replicate", f"--from={archive.source.url}", f"--to={standby.url}"
    ).spawn():
        wait_for("the first copy", lambda: copied(standby, "key") == "first")
    return standby


def abandon_a_mistake(archive):
    """Archives revisions 2 to 5, and replaces the source by a restore of revision 2."""
    with archive.start():
        for value in "first", "mistake", "mistake", "mistake":
            archive.put("key", value)
    archive.source.kill()
    archive.source = archive.restore("--to-rev=2")[0]


def test_a_later_snapshot_of_a_lagging_standby_does_not_beat_the_archive(archive):
    standby = make_standby(archive)
    with archive.start():
        archive.put("key", "latest")
    save(standby, archive.url, "--name=prod", archive.key_flag)
    archive.assert_current()


def test_a_rollback_does_not_use_an_abandoned_timeline(archive):
    abandon_a_mistake(archive)
    for value in "good", "bad":
        archive.source.put("key", value)
    rollback = "rollback", "--prefix=key", f"--from-archive={archive.url}", archive.key_flag, "--to-rev=3", "--yes"
    assert "outside the history" in archive.source.ctl(*rollback, code=128).stderr
    assert archive.source.get("key") == "bad"


def test_a_timeline_without_a_base_backup_still_ends_its_parent(archive):
    abandon_a_mistake(archive)
    with archive.start():
        archive.put("key", "second")
    shutil.rmtree(max((archive.url / "prod/archive").iterdir()))
    restore = snapshot("restore", archive.url, archive.key_flag, f"--data-dir={archive.work}/new")
    assert "has no usable backup of its own" in restore.stderr and "revision 2," in restore.stderr


def test_a_test_copy_neither_stops_a_follower_nor_becomes_the_default(archive, work):
    production, follower = archive.source, Member(work, "follower").start()
    with archive.start() as archiver:
        archive.put("key", "first")
        with archive.spawn("replicate", f"--from-archive={archive.url}", f"--to={follower.url}"):
            wait_for("the first copy", lambda: copied(follower, "key") == "first")
            archive.source = archive.restore()[0]
            with archive.start():
                archive.put("key", "test data")
            production.put("key", "second")
            wait_for("production's write", lambda: copied(follower, "key") == "second")
        archiver.wait_for_log("also has a current history")
    timelines = [span["timeline"] for span in archive.spans()]
    message = archive.refuses("InvalidArgument")
    assert all(timeline in message for timeline in timelines)
    assert [archive.restore(f"--timeline={timeline}")[0].get("key") for timeline in timelines] == ["second", "test data"]


def test_a_drill_is_not_the_default(archive):
    production, standby = archive.source, make_standby(archive)
    save(production, archive.url, "--name=prod")
    standby.ctl("promote", "--drill")
    standby.put("key", "test data")
    save(standby, archive.url, "--name=prod")
    assert archive.restore()[0].get("key") == "first"


@pytest.mark.parametrize("compacted", [False, True])
def test_writes_between_a_switchover_and_the_move_of_the_archiver(archive, compacted):
    standby = make_standby(archive)
    with archive.start():
        fairleadctl("switchover", f"--from={archive.source.url}", f"--to={standby.url}", "--yes", "--command-timeout=60s")
    for revision in range(3, 7):
        standby.put("key", str(revision))
    if compacted:
        standby.ctl("compaction", 6)
    archive.source = standby
    with archive.start():
        archive.put("after")
    assert len(archive.spans("gap")) == compacted
    if not compacted:
        assert archive.restore("--to-rev=4")[0].get("key") == "4"
    archive.assert_current()


def test_retention_keeps_the_data_of_a_cluster_that_restarted_empty(archive):
    member = archive.source
    member.put("key", "value")
    save(member, archive.url, "--name=prod")
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    for _ in range(3):
        save(member, archive.url, "--name=prod")

    def remaining(*flags):
        snapshot("prune", archive.url, "--name=prod", *flags)
        return json.loads(snapshot("list", archive.url, "-w=json").stdout)["backups"]

    backups = remaining("--keep-last=1")
    assert sorted(backup["revision"] for backup in backups) == [1, 2]
    empty = min(backups, key=lambda backup: backup["revision"])
    assert [backup["revision"] for backup in remaining(f"--remove-timeline={empty['timeline']}")] == [2]
    assert archive.restore()[0].get("key") == "value"


def test_the_short_window_of_a_test_copy_does_not_expire_production(archive):
    production = archive.source
    with archive.start("--base-interval=1s") as archiver:
        archiver.wait_until("three generations", lambda: archive.put("key") and len(archive.spans()) >= 3)
    first = archive.spans()[0]
    with archive.start():
        archive.source = archive.restore()[0]
        with archive.start("--base-interval=1s") as archiver:
            production.put("key", "still in use")
            archiver.wait_for_log("also has a current history")
        with archive.start("--base-interval=1s", "--recovery-window=1s") as archiver:
            archiver.wait_until("a removal", lambda: archive.put("test") and archiver.lines("removed"))
    assert archive.spans()[0] == first


@pytest.mark.parametrize("archived", [False, True])
@pytest.mark.parametrize("pattern", ["*.json", "*.zst"])
def test_damage_to_the_only_real_backup_does_not_select_an_empty_store(archive, pattern, archived):
    member = archive.source
    member.put("key", "value")
    save(member, archive.url, "--name=prod")
    (file,) = (archive.url / "prod").glob(pattern)
    file.write_bytes(file.read_bytes()[:20])
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    if archived:
        archive.start().stop()
    else:
        save(member, archive.url, "--name=prod")
    archive.refuses("InvalidArgument", "--skip-damaged")


def test_an_archive_is_restored_although_no_older_snapshot_is_readable(work, bucket):
    archive = Archive(work, Member(work).start(), "s3://backups/x", bucket.env)
    save(archive.source, archive.url, "--name=prod", env=bucket.env)
    with bucket.proxy(lambda incoming: (403, "InvalidObjectState") if incoming.path.endswith(".zst.json") else None) as archive.env:
        with archive.start():
            archive.put("key")
        archive.assert_current()


def test_retention_keeps_the_backup_that_replaces_a_damaged_one(archive):
    for value in "good", "mistake":
        archive.source.put("key", value)
        save(archive.source, archive.url, "--name=prod")
    good = min((archive.url / "prod").glob("*-r2.db.zst"))
    restored = Archive(archive.work, archive.source, str(good)).restore()[0]
    restored.put("other", "value")
    os.truncate(json.loads(save(restored, archive.url, "--name=prod", "-w=json").stdout)["location"], 10)
    snapshot("prune", archive.url, "--name=prod", "--keep-last=1")
    assert archive.restore()[0].get("key") == "good"


def test_a_restore_warns_that_the_archive_ended_at_a_switchover(archive, work):
    standby = make_standby(archive)
    with archive.start():
        fairleadctl("switchover", f"--from={archive.source.url}", f"--to={standby.url}", "--yes", "--command-timeout=60s")
        Process(work / "back.log", programs.FAIRLEADCTL, "replicate", f"--from={standby.url}", f"--to={archive.source.url}").spawn()
        wait_for("the new timeline's record", lambda: len(list((archive.url / "prod/timelines").glob("*.json"))) == 2)
    assert "has no usable backup" in snapshot("restore", archive.url, archive.key_flag, f"--data-dir={work}/new").stderr


def test_a_restore_of_etcd_stops_a_follower_and_a_rollback(work):
    etcd, follower = Member(work, "etcd", program=programs.etcd()).start(), Member(work, "follower").start()
    archive = Archive(work, etcd)
    etcd.put("key", "first")
    etcd.ctl("snapshot", "save", work / "old.db")
    with archive.start():
        replicator = archive.spawn("replicate", f"--from-archive={archive.url}", f"--to={follower.url}")
        archive.put("key", "discarded")
        wait_for("the copy", lambda: copied(follower, "key") == "discarded")
    etcd.kill()
    shutil.rmtree(etcd.data)
    identity = f"--name={etcd.name}", f"--initial-advertise-peer-urls={etcd.peer_url}", f"--initial-cluster={etcd.initial_cluster}"
    bump = "--bump-revision=1000", "--mark-compacted"
    run(programs.etcd("etcdutl"), "snapshot", "restore", work / "old.db", f"--data-dir={etcd.data}", *identity, *bump)
    etcd.start()
    with archive.start():
        archive.put("key", "second")
    assert replicator.wait() != 0 and "restored or replaced" in replicator.log()
    assert copied(follower, "key") == "discarded"
    rollback = "rollback", "--prefix=key", f"--from-archive={archive.url}", archive.key_flag, "--to-rev=3", "--yes"
    generation = etcd.ctl(*rollback, code=128).stderr.splitlines()[-1].split()[0]
    archive.url = generation
    assert archive.restore("--to-rev=3")[0].get("key") == "discarded"


def test_a_listing_has_the_highest_revision_of_a_timeline(work):
    member, store = Member(work).start(), work / "store"
    member.put("key", "first")
    member.stop()
    shutil.copytree(member.data, work / "behind")
    member.start().put("key", "second")
    member.ctl("snapshot", "save", f"--to={store}", "--name=prod")
    member.stop()
    shutil.rmtree(member.data)
    shutil.move(work / "behind", member.data)
    member.start().ctl("snapshot", "save", f"--to={store}", "--name=prod")
    fairleadctl("snapshot", "list", store, f"--result-file={work}/listed")
    assert [history["revision"] for history in json.loads((work / "listed").read_text())["histories"]] == [3]


def test_a_line_of_timelines_ignores_what_its_restore_has_discarded(work):
    member, store = Member(work).start(), work / "store"
    for value in "first", "mistake":
        member.put("key", value)
        member.ctl("snapshot", "save", f"--to={store}", "--name=prod", f"--note={value}")
    fairleadctl("snapshot", "list", store, f"--result-file={work}/listed")
    listed = json.loads((work / "listed").read_text())
    (history,) = listed["histories"]
    assert (history["name"], history["revision"], listed["note"]) == ("prod", 3, "mistake")

    def restore(ancestry, code=0):
        shutil.rmtree(work / "data", ignore_errors=True)
        flags = f"--ancestry={ancestry}", f"--data-dir={work}/data", f"--result-file={work}/result"
        fairleadctl("snapshot", "restore", store, *flags, code=code)
        return json.loads((work / "result").read_text())

    timeline = history["timeline"]
    assert [restore(line)["revision"] for line in (timeline, f"{timeline}:2", f"{timeline}:2,abc")] == [3, 2, 2]
    assert "has no backup here" in restore("0:2,abc", 128)["message"]
    for malformed in "", "xyz", f"{timeline},abc", f"{timeline}:0":
        assert "--ancestry needs" in restore(malformed, 128)["message"]


def test_a_key_file_with_earlier_keys_opens_every_backup(work):
    member, store, keys = Member(work).start(), work / "store", work / "keys"
    urls = []
    for _ in range(2):
        keys.write_text(os.urandom(32).hex() + "\n" + (keys.read_text() if urls else ""))
        member.put("key", "value")
        saved = member.ctl("snapshot", "save", f"--to={store}", f"--encryption-key-file={keys}", "-w=json")
        urls.append(json.loads(saved.stdout)["location"])
    for url in urls:
        fairleadctl("snapshot", "verify", url, f"--encryption-key-file={keys}")
    keys.write_text(keys.read_text().splitlines()[0])
    fairleadctl("snapshot", "verify", urls[1], f"--encryption-key-file={keys}")
    fairleadctl("snapshot", "verify", urls[0], f"--encryption-key-file={keys}", code=3)
    keys.write_text(keys.read_text() + "\nmistyped")
    assert "line 2" in fairleadctl("snapshot", "verify", urls[1], f"--encryption-key-file={keys}", code=128).stderr

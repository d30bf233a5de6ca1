"""Tests `fairleadctl put --keep-versions` together with etcd's clients: the quota, crashes, a new member and snapshots."""

import json
import secrets
import shutil

from ctl_support import CTL, add_member, ctl, repeating, send_many
from harness import Cluster, Member, b64, fairleadctl, programs, run, wait_for

ETCDCTL = programs.etcd("etcdctl")
COMPACTED = "required revision has been compacted"


def assert_rejected(message, target, *args, **options):
    done = ctl(target, *args, code=None, **options)
    assert done.returncode != 0 and message in done.stderr


def assert_compacted(member, revision, *args):
    assert_rejected(COMPACTED, member, "get", *args, f"--rev={revision}", program=ETCDCTL)


def wait_for_level(*members):
    wait_for("feature level 4", lambda: all(member.metrics()["fairlead_feature_level"] >= 4 for member in members))


def put(target, key, value, *flags, **options):
    """Returns the revision of the write."""
    return json.loads(ctl(target, "put", key, value, "-w", "json", *flags, **options).stdout)["header"]["revision"]


def get(member, revision, *args):
    return ctl(member, "get", *args, f"--rev={revision}", "--print-value-only", program=ETCDCTL).stdout


def write_hot(member, count, size):
    send_many(member, "kv/put", ({"key": b64("hot"), "value": b64(f"{i:{size}}")} for i in range(count)))


def restore(member, program, snapshot):
    """Replaces the member's data with the snapshot and restarts it."""
    member.kill()
    shutil.rmtree(member.data)
    run(
        program,
        "snapshot",
        "restore",
        snapshot,
        "--data-dir",
        member.data,
        "--initial-cluster",
        member.initial_cluster,
        "--initial-advertise-peer-urls",
        member.peer_url,
    )
    member.start("--initial-cluster-state=existing")


def test_a_hot_key_fills_neither_the_quota_nor_the_disk(work):
    member = Member(work).start("--quota-backend-bytes", 8 << 20)
    wait_for_level(member)
    cold = put(member, "cold", "old")
    put(member, "cold", "new")
    put(member, "hot", "first", "--keep-versions", "3")
    write_hot(member, 1000, 100_000)  # This is twelve times the quota.
    assert ctl(member, "alarm", "list").stdout == ""
    wait_for("the trimming", lambda: member.metrics()["fairlead_keep_versions_dropped_total"] == 998)
    assert member.metrics()["fairlead_keep_versions_keys"] == 1
    status = json.loads(ctl(member, "endpoint", "status", "-w", "json").stdout)[0]["Status"]
    assert status["dbSizeInUse"] < 400_000 and status["dbSize"] < 40 << 20, status
    newest = status["header"]["revision"]
    assert get(member, newest - 2, "hot").strip() == "997"
    assert_compacted(member, newest - 3, "hot")
    assert_compacted(member, cold, "", "--prefix")
    assert get(member, cold, "cold") == "old\n"
    assert_rejected(COMPACTED, member, "watch", "hot", f"--rev={newest - 3}", program=ETCDCTL)

    put(member, "hot", "free", "--keep-versions=0")
    write_hot(member, 5, 1)
    assert get(member, newest - 2, "hot").strip() == "997"


def test_members_stay_consistent_through_kills_and_a_join(work):
    cluster = Cluster(work, flags=["--corrupt-check-time=1s"]).start()
    wait_for_level(*cluster)
    put(cluster, "hot", "before the limit")
    put(cluster, "hot", "first", "--keep-versions=2")
    cluster[2].kill()
    write_hot(cluster[0], 50, 1000)
    cluster.start("--initial-cluster-state=existing")

    def total(metric):
        return sum(member.metrics()[metric] for member in cluster)

    with repeating(lambda: write_hot(cluster[0], 20, 1000)):
        before = total("fairlead_hash_checks_total")
        wait_for("a hash check during writes", lambda: total("fairlead_hash_checks_total") > before)
    assert total("fairlead_hash_mismatches_total") == 0
    cluster.kill()
    cluster.start("--initial-cluster-state=existing")
    joined = add_member(cluster).start()
    kept = put(cluster, "hot", "kept", program=ETCDCTL)
    put(cluster, "hot", "newest", program=ETCDCTL)
    for member in cluster:
        assert get(member, kept, "hot") == "kept\n"
        assert_compacted(member, kept - 1, "hot")
    wait_for("the trimming", lambda: all(member.metrics()["fairlead_keyspace_revisions"] == 2 for member in cluster))
    hashes = json.loads(ctl(cluster, "endpoint", "hashkv", "-w", "json", program=ETCDCTL).stdout)
    assert len(hashes) == 4 and len({h["HashKV"]["hash"] for h in hashes}) == 1, hashes
    assert ctl(cluster, "alarm", "list").stdout == ""
    joined.kill()
    assert json.loads(fairleadctl("hashkv", joined.data, "-w", "json").stdout)["hash"] == hashes[0]["HashKV"]["hash"]


def test_a_snapshot_has_no_holes_and_carries_the_limit(work, member):
    wait_for_level(member)
    put(member, "cold", "1")
    put(member, "gone", "1", "--keep-versions=1")
    ctl(member, "del", "gone")
    revisions = [put(member, "hot", str(i), "--keep-versions=2") for i in range(5)]
    saved, from_directory = f"{work}/saved.db", f"{work}/directory.db"
    ctl(member, "snapshot", "save", saved, program=ETCDCTL)
    member.kill()
    fairleadctl("snapshot", "save", from_directory, "--data-dir", member.data)

    def assert_restored():
        assert get(member, revisions[3], "", "--prefix") == "1\n3\n"
        assert_compacted(member, revisions[2], "hot")

    for snapshot in (saved, from_directory):
        restore(member, CTL, snapshot)
        assert_restored()
        put(member, "hot", "5", program=ETCDCTL)
        assert_compacted(member, revisions[3], "hot")

    member.program = programs.etcd()
    restore(member, programs.etcd("etcdutl"), saved)
    assert_restored()
    assert_rejected("nothing was written", member, "put", "hot", "no", "--keep-versions=1")
    assert get(member, 0, "hot") == "4\n"
    # etcd preserves the limit even after it deletes the key. That stale limit must not apply to a new key.
    ctl(member, "del", "hot")
    ctl(member, "snapshot", "save", saved, program=ETCDCTL)
    member.program = programs.FAIRLEAD
    restore(member, CTL, saved)
    revisions = [put(member, "hot", str(i)) for i in range(4)]
    assert get(member, revisions[0], "hot") == "0\n"


def test_a_backup_with_v3_carries_the_limit(work, member):
    wait_for_level(member)
    put(member, "lifted", "0", "--keep-versions=1")
    put(member, "lifted", "1", "--keep-versions=0")
    revisions = [put(member, "hot", str(i), "--keep-versions=2") for i in range(5)]
    fairleadctl("backup", "--data-dir", member.data, "--backup-dir", work / "backup", "--with-v3", env={"ETCDCTL_API": "2"})
    member.kill()
    member.data = work / "backup"
    member.start("--initial-cluster-state=existing")
    assert get(member, revisions[3], "hot") == "3\n"
    assert_compacted(member, revisions[2], "hot")
    put(member, "hot", "5", program=ETCDCTL)
    assert_compacted(member, revisions[3], "hot")
    put(member, "lifted", "2")
    assert get(member, revisions[4], "lifted") == "1\n"


def test_invalid_requests_write_nothing(member):
    wait_for_level(member)
    assert_rejected("a number of revisions", member, "put", "k", "v", "--keep-versions=-1")
    assert_rejected("invalid argument", member, "put", "k", "v", "--keep-versions=many")
    for many in (10_001, 65_537, 1 << 40):
        assert_rejected("at most 10000", member, "put", "k", "v", f"--keep-versions={many}")
    assert_rejected("key not found", member, "put", "k", "--ignore-value", "--keep-versions=1")
    assert_rejected("keep-versions", member, "txn", input="\nput k v --keep-versions=1\n\n\n")
    root, writer = f"root:{secrets.token_hex()}", f"writer:{secrets.token_hex()}"
    for words in (
        f"user add {root}",
        "user grant-role root root",
        f"user add {writer}",
        "role add writer",
        "role grant-permission writer readwrite k",
        "user grant-role writer writer",
        "auth enable",
    ):
        ctl(member, *words.split())
    assert_rejected("permission denied", member, "put", "k", "v", "--keep-versions=1", f"--user={writer}")
    assert put(member, "k", "v", "--keep-versions=10000", f"--user={root}") == 2


def test_limit_is_rejected_until_all_members_have_started(work):
    cluster = Cluster(work)
    cluster[1].spawn()
    put(cluster[0].start(), "k", "v")
    assert_rejected("needs feature level 4", cluster[0], "put", "k", "v", "--keep-versions=1")
    wait_for_level(*cluster.start())
    put(cluster, "k", "v", "--keep-versions=1")

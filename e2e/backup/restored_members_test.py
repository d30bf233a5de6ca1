"""Tests how members start after a restore, also after one that was done wrongly."""

import shutil

from harness import Cluster, Member, fairleadctl, wait_for


def restore(snapshot, member, *flags):
    identity = "--name", member.name, "--initial-advertise-peer-urls", member.peer_url, "--initial-cluster", member.initial_cluster
    fairleadctl("snapshot", "restore", snapshot, "--data-dir", member.data, *identity, *flags)


def save(member, value):
    member.put("key", value)
    member.ctl("snapshot", "save", file := member.data.parent / f"{value}.db")
    return file


def test_a_member_that_was_restored_from_other_data_does_not_take_part(work, member):
    cluster = Cluster(work)
    older, newer = save(member, "older"), save(member, "newer")
    for restored, snapshot in zip(cluster, (older, newer, newer), strict=True):
        restore(snapshot, restored)
        restored.spawn()
    wait_for("the refusal", lambda: cluster[0].lines("restored from different data"))
    assert [restored.ready().get("key") for restored in cluster.members[1:]] == ["newer", "newer"]
    assert cluster[0].ctl("put", "key", "never", "--command-timeout=1s", code=None).returncode != 0

    cluster[0].kill()
    shutil.rmtree(cluster[0].data)
    restore(newer, cluster[0])
    assert cluster[0].start().get("key") == "newer"


def test_a_restored_member_does_not_join_members_that_were_started_empty(work, member):
    restored, *empty = Cluster(work)
    restore(save(member, "value"), restored)
    for other in empty:
        other.spawn()
    empty[0].ready().put("other", "value")
    assert restored.spawn().wait() != 0 and "was started without that data" in restored.log()


def test_members_that_were_restored_without_membership_flags_are_reported(work, member):
    cluster, snapshot = Cluster(work), save(member, "value")
    for restored in cluster:
        fairleadctl("snapshot", "restore", snapshot, "--data-dir", restored.data)
        restored.start().wait_for_log("has a cluster of one member")
    for verb in "status", "doctor":
        assert "is a separate cluster" in cluster.ctl(verb, code=1).stdout


def test_a_restored_member_ignores_another_token(work, member):
    restored = Member(work, "restored", flags=["--initial-cluster-token=installation"])
    restore(save(member, "value"), restored)
    assert restored.start().restart().get("key") == "value"


def test_another_token_is_not_answered_with_advice_to_delete_data(work):
    member = Member(work).start("--initial-cluster-token=first")
    member.put("key", "value")
    member.stop()
    assert member.spawn("--initial-cluster-token=second").wait() != 0
    assert "to use its data, pass that token or none" in member.log()


def test_a_member_from_before_the_restore_does_not_stop_the_new_cluster(work):
    cluster = Cluster(work).start()
    snapshot = save(cluster[0], "kept")
    cluster[0].put("key", "abandoned")
    cluster.kill()
    old, *restored = cluster
    for member in restored:
        shutil.rmtree(member.data)
        restore(snapshot, member)
        member.spawn()
    for member in restored:
        member.ready().put("started", member.name)
    old.spawn()
    for member in restored:
        member.wait_for_log("that peer has the data from before the restore")
    assert [member.get("key") for member in restored] == ["kept", "kept"]

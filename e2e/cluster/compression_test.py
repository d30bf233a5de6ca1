"""Tests the compression of data files: the flag, defragmentation, snapshots between members and restored data."""

import shutil

from harness import Cluster, Member, fairleadctl, wait_for

VALUE = "status: running\n" * 6000
KEYS = 20
BYTES = KEYS * len(VALUE)


def hash_of(member):
    """Also writes a checkpoint."""
    return member.call("maintenance/hashkv")["hash"]


def wait_for_level(member):
    wait_for("feature level 6", lambda: member.metrics()["fairlead_feature_level"] >= 6)


def fill(member):
    wait_for_level(member)
    for i in range(KEYS):
        member.put(f"k{i}", VALUE)
    return hash_of(member)


def defragment(member):
    count = "etcd_disk_backend_defrag_duration_seconds_count"
    before = member.metrics()[count]
    member.call("maintenance/defragment")
    wait_for("the defragmentation", lambda: member.metrics()[count] > before)


def disk_bytes(member):
    return sum(path.stat().st_size for path in member.data.glob("seg-*"))


def test_compression_flag(work):
    member = Member(work)
    assert member.spawn("--fairlead-compression=lz4").wait() != 0
    assert "expected zstd or none" in member.log()
    expected = fill(member.start("--fairlead-compression=none"))
    in_use = member.status()["dbSizeInUse"]
    defragment(member)
    assert member.metrics()["fairlead_segments_compressible_bytes"] > BYTES

    defragment(member.restart("--fairlead-compression=zstd"))
    metrics = member.metrics()
    assert 10 * metrics["fairlead_segments_bytes"] < BYTES < metrics["fairlead_segments_uncompressed_bytes"]

    member.restart("--fairlead-compression=none")
    assert disk_bytes(member) < BYTES / 10
    assert (member.get("k7"), hash_of(member)) == (VALUE, expected)
    status = member.status()
    assert int(status["dbSize"]) >= int(status["dbSizeInUse"]) == int(in_use) > BYTES


def test_a_new_member_receives_compressed_files(work):
    cluster = Cluster(work, size=1).start()
    leader = cluster[0]
    expected = fill(leader)
    defragment(leader)
    learner = cluster.new_member()
    wait_for("member add", lambda: leader.call("cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True}))
    learner.spawn("--initial-cluster-state=existing", "--fairlead-compression=none").wait_for_log("installed a snapshot")
    assert learner.stop() == 0
    assert disk_bytes(learner) < BYTES / 10
    assert fairleadctl("hashkv", learner.data).stdout.startswith(f"{expected},")


def test_restored_data_is_compressed_by_offline_defragmentation(work, member):
    expected = fill(member)
    defragment(member)
    member.ctl("snapshot", "save", work / "snapshot")
    member.kill()
    shutil.rmtree(member.data)
    fairleadctl(
        "snapshot",
        "restore",
        work / "snapshot",
        "--data-dir",
        member.data,
        "--initial-cluster",
        member.initial_cluster,
        "--initial-advertise-peer-urls",
        member.peer_url,
    )
    fairleadctl("defrag", "--data-dir", member.data)
    assert disk_bytes(member) > BYTES, "an older release must still be able to read the directory"
    wait_for_level(member.start())
    assert member.stop() == 0
    fairleadctl("defrag", "--data-dir", member.data)
    assert disk_bytes(member) < BYTES / 10
    assert hash_of(member.start()) == expected

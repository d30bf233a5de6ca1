"""Upgrades three members of each earlier release one by one under load, with downgrades before the feature level rises."""

import re
import time

import pytest
from harness import ROOT, Cluster, programs, wait_for
from history import check, longest_pause
from load import LEASE_SECONDS, Load

NEW = programs.FAIRLEAD
LEVEL_OF_COMPRESSION = 6
# Long timeouts keep the leader stable on a busy machine. The log is short, so that a lagging member needs a snapshot.
FLAGS = (
    "--heartbeat-interval",
    "200",
    "--election-timeout",
    "2000",
    "--fairlead-checkpoint-tail",
    "1MiB",
    "--snapshot-catchup-entries",
    "200",
    "--fairlead-log-segment",
    "1MiB",
)


def replace(member, program, kill=False):
    if kill:
        member.kill()
    else:
        assert member.stop() == 0
    member.program = program
    member.start()


def move_leader(cluster, target):
    def is_leader():
        if target.is_leader():
            return True
        cluster.leader().call("maintenance/transfer-leadership", {"targetID": target.status()["header"]["member_id"]})
        return False

    wait_for(f"{target.name} to become the leader", is_leader)


def feature_level(member):
    return member.metrics().get("fairlead_feature_level", 0)


def newest_feature_level():
    header = (ROOT / "server/state/feature_level.h").read_text()
    return max(int(level) for level in re.findall(r"kLevel\w+ = (\d+);", header))


def saved_by_defragmentation(member):
    """Returns the number of bytes that compression saves afterwards."""
    count = "etcd_disk_backend_defrag_duration_seconds_count"
    before = member.metrics()[count]
    member.call("maintenance/defragment")
    wait_for("the defragmentation", lambda: member.metrics()[count] > before)
    metrics = member.metrics()
    return metrics["fairlead_segments_uncompressed_bytes"] - metrics["fairlead_segments_bytes"]


def catch_up_from_snapshot(cluster, load, member, leader):
    move_leader(cluster, leader)
    member.stop()
    time.sleep(5)  # The leader keeps its log for this member for up to two election timeouts.
    for i in range(400):
        leader.put(f"/bulk/{i % 10}", "x" * 15000)
    load.wait_for_writes()
    member.start().wait_for_log("installed a snapshot")
    load.wait_for_writes()


@pytest.mark.parametrize("release", programs.RELEASES)
def test_rolling_upgrade_and_downgrade(release, work, short, request, record_property):
    old = programs.release(release)
    first, second, third = cluster = Cluster(work, program=old, flags=FLAGS).start()
    first.put("/bulk/text", "x" * 500_000)
    load = Load([member.url for member in cluster])
    request.addfinalizer(load.close)
    load.wait_for_writes()

    # One upgraded member runs as a follower and as the leader, and is downgraded.
    replace(first, NEW)
    load.wait_for_writes()
    move_leader(cluster, first)
    load.wait_for_writes(300)
    saved = saved_by_defragmentation(first)
    assert saved == 0 if feature_level(first) < LEVEL_OF_COMPRESSION else saved > 400_000
    replace(first, old, kill=not short)
    load.wait_for_writes()
    if not short:
        replace(first, NEW)
        catch_up_from_snapshot(cluster, load, third, leader=first)
        catch_up_from_snapshot(cluster, load, first, leader=third)

    # Two upgraded members run under a leader of each version.
    replace(first, NEW)
    replace(second, NEW, kill=True)
    for leader in (third, second):
        move_leader(cluster, leader)
        load.wait_for_writes(300)
    for _ in range(0 if short else 2):
        replace(second, old)
        load.wait_for_writes()
        replace(second, NEW, kill=True)
        load.wait_for_writes()

    level, newest = feature_level(first), newest_feature_level()
    assert feature_level(second) == level
    replace(third, NEW)
    wait_for("the newest feature level", lambda: all(feature_level(member) == newest for member in cluster))
    load.wait_for_writes(300)
    assert saved_by_defragmentation(first) > 400_000

    if level == newest:
        # The level has not risen, so a downgrade is still possible.
        replace(first, old)
        load.wait_for_writes()
        replace(first, NEW)
    else:
        # The release now rejects the data directory, reports the reason and leaves the data intact.
        first.stop()
        first.program = old
        assert first.spawn().wait() != 0
        assert re.search("format|version|level|newer", first.lines()[-1])
        first.program = NEW
        first.start()
    load.wait_for_writes()

    history = load.finish()
    record_property("acknowledged writes", load.record.acknowledged())
    record_property("reads", len(load.record.reads))
    record_property("longest write pause", f"{longest_pause(load.record):.1f} s")
    faults = check(load.record, history)
    assert not faults, "\n".join(faults[:20])
    if load.gap < LEASE_SECONDS:
        assert [event.value for event in history if event.key == "/leased"] == ["held"], "a renewed lease expired"
    wait_for("equal hashes", lambda: len({member.call("maintenance/hashkv")["hash"] for member in cluster}) == 1)

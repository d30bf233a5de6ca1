"""Runs the examples about ambiguous backups, drills and two primaries, on clusters of one member."""

import re

import pytest
from addresses import start_members
from steps import Page

BACKUP = Page("docs/backup.md")
STANDBY = Page("docs/disaster-recovery.md")
REPLICATE = "fairleadctl replicate --from $east --to $west"


@pytest.fixture
def east(shell, work):
    (east,), (west,) = start_members(work, ("infra0",)), start_members(work, ("west0",))
    shell.run(f"east={east.url} west={west.url}")
    east.put("key", "value")
    return east


def start_replicator(shell):
    replicator = shell.start(REPLICATE)
    replicator.wait_for_log("the standby is in sync")
    return replicator


def test_choose_and_remove_a_timeline(shell, work, east):
    store = work / "backups"
    for cluster in "$east", "$west":  # West stands for a cluster that has restarted empty.
        shell.run(f"ETCDCTL_ENDPOINTS={cluster} fairleadctl snapshot save --to {store} --name prod")
    restore = f"fairleadctl snapshot restore {store}/prod --data-dir"
    refusal = shell.run(f"{restore} refused", code=128)
    assert "several histories are current. Choose one with --timeline, or pass the URL of a backup:" in refusal
    wanted, unwanted = re.findall(r"(?m)^  (\w+) \(created empty on \S+; last backup at revision ", refusal)
    assert "revision 2," in shell.run(f"{restore} chosen --timeline {wanted}")

    remove = BACKUP["remove-timeline"].replace("s3://my-backups/etcd", store).replace("TIMELINE", unwanted)
    shell.run(remove)
    shell.run(remove.text.replace("--dry-run", ""))
    assert "revision 2," in shell.run(f"{restore} latest")


def test_a_drill_leaves_the_primary_in_service(shell, east):
    replicator = start_replicator(shell)
    shell.run(STANDBY["drill-promote"])
    assert replicator.wait() == 0
    assert "the target was promoted for a drill" in shell.run(REPLICATE, code=1)
    east.put("during", "the drill")


def test_two_primaries(shell, east):
    start_replicator(shell).stop()
    shell.run("ETCDCTL_ENDPOINTS=$west fairleadctl promote --force")
    assert "two primaries" in shell.run(REPLICATE, code=1)
    east.put("still", "a primary")
    shell.run(STANDBY["fence"])
    assert "Replication: demoted" in shell.run("ETCDCTL_ENDPOINTS=$east fairleadctl status", code=None)
    shell.run(STANDBY["undo-demotion"])
    assert east.get("still") == "a primary"

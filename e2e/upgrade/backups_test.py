"""Backups and standbys across the upgrade from the releases that have them, and the way back to those releases and to etcd."""

import itertools
import json
import secrets

import pytest
from harness import Cluster, Member, Process, b64, programs, run, wait_for

RELEASES = ["b3cbb97", "2f3848bf"]
LEVEL_OF_ANCESTRY = 8
NEW = programs.BIN
numbers = itertools.count()


@pytest.fixture(scope="module", params=RELEASES)
def old(request):
    """The directory with the programs of a release."""
    programs.release(request.param, "fairleadctl")
    return programs.release(request.param).parent


def start(work, version, size=1):
    return Cluster(work, size, name=f"c{next(numbers)}-", program=version / "fairlead").start()


def spawn(work, version, *args):
    return Process(work / f"command-{next(numbers)}.log", version / "fairleadctl", *args).spawn()


def upgrade(cluster, after_each=lambda: None):
    for member in cluster:
        member.program = programs.FAIRLEAD
        member.restart()
        after_each()
    wait_for("the feature level", lambda: all(member.metrics()["fairlead_feature_level"] >= LEVEL_OF_ANCESTRY for member in cluster))


def keys_of(member, revision=0):
    return member.call("kv/range", {"key": b64("\0"), "range_end": b64("\0"), "serializable": True, "revision": revision}).get("kvs")


def write(cluster):
    """Overwrites one key and adds another. Returns the revision and the keys."""
    for key in "key", f"key{next(numbers)}":
        revision = int(wait_for("a write", lambda key=key: cluster[0].put(key, secrets.token_hex(4)))["header"]["revision"])
    return revision, keys_of(cluster[0])


def replicate(version, source, target):
    replicator = spawn(source.work, version, "replicate", f"--from={source.endpoints}", f"--to={target.endpoints}")
    replicator.wait_for_log("the standby is in sync")
    return replicator


def switch_over(version, source, target):
    run(version / "fairleadctl", "switchover", f"--from={source.endpoints}", f"--to={target.endpoints}", "--command-timeout=30s", "--yes")
    assert "demoted" in source.ctl("put", "key", "rejected", code=1).stderr


def restore(work, tool, server, *args):
    """Returns a running member with the restored data."""
    member = Member(work, f"restored{next(numbers)}", program=server)
    membership = f"--name={member.name}", f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}"
    run(tool, "snapshot", "restore", *args, f"--data-dir={member.data}", *membership)
    return member.start()


class Store:
    def __init__(self, work, encrypted):
        self.work, self.url = work, work / "store"
        (work / "key").write_text(secrets.token_hex(32))
        self.key_flags = [f"--encryption-key-file={work / 'key'}"] * encrypted
        self.flags = [f"--to={self.url}", "--name=prod", *self.key_flags]

    def save(self, version, cluster):
        cluster[0].ctl("snapshot", "save", *self.flags, program=version / "fairleadctl")

    def archiver(self, version, cluster):
        archiver = spawn(self.work, version, *cluster.client_flags(), "snapshot", "archive", *self.flags, "--upload-interval=100ms")
        archiver.wait_for_log("archiving changes to")
        return archiver

    def spans(self):
        listed = json.loads(run(programs.FAIRLEADCTL, "snapshot", "list", self.url, "-w=json").stdout)
        return [span for span in listed["archive"] if span["state"] == "recoverable"]

    def write(self, cluster):
        revision, keys = write(cluster)
        wait_for(f"revision {revision} in the archive", lambda: self.spans()[-1]["lastRevision"] >= revision)
        return revision, keys

    def archive(self, version, cluster):
        with self.archiver(version, cluster) as archiver:
            point = self.write(cluster)
            assert archiver.stop() == 0
        return point

    def assert_restores(self, version, *points):
        """Each point is a revision with its keys. The last one must be the default."""
        run(version / "fairleadctl", "snapshot", "verify", self.url, *self.key_flags)
        for flags, keys in [*(([f"--to-rev={revision}"], keys) for revision, keys in points[:-1]), ([], points[-1][1])]:
            with restore(self.work, version / "fairleadctl", version / "fairlead", self.url, *self.key_flags, *flags) as member:
                assert keys_of(member) == keys, flags
                member.put("key", "accepted")


@pytest.fixture(params=["plain", "encrypted"])
def store(work, request):
    return Store(work, request.param == "encrypted")


@pytest.mark.parametrize("first", ["members", "archiver"])
@pytest.mark.parametrize("timelines", [1, 2])
def test_an_old_archive_is_restored_and_continued(work, old, store, timelines, first):
    cluster = start(work, old)
    points = [store.archive(old, cluster)]
    if timelines == 2:
        source, cluster = cluster, start(work, old)
        replicate(old, source, cluster)
        switch_over(old, source, cluster)
        write(cluster)
        points.append(store.archive(old, cluster))
    store.assert_restores(NEW, *points)
    generations = [span["location"] for span in store.spans()]

    with store.archiver(old if first == "members" else NEW, cluster) as archiver:
        points.append(store.write(cluster))
        upgrade(cluster)
        points.append(store.write(cluster))
        assert archiver.stop() == 0
    points.append(write(cluster))  # No archiver runs at this moment.
    points.append(store.archive(NEW, cluster))
    assert [span["location"] for span in store.spans()] == generations
    for version in NEW, old:
        store.assert_restores(version, *points)


def test_old_snapshots_are_restored_and_followed_by_new_ones(work, old, store):
    cluster = start(work, old)
    for _ in range(2):
        point = write(cluster)
        store.save(old, cluster)
    store.assert_restores(NEW, point)
    upgrade(cluster)
    for version in NEW, old, NEW:  # A backup job may be upgraded later than the members.
        point = write(cluster)
        store.save(version, cluster)
        store.assert_restores(NEW, point)


def test_a_cluster_that_was_restored_from_an_old_archive_becomes_the_default(work, old, store):
    with start(work, old) as lost:
        kept, _ = store.archive(old, lost), store.archive(old, lost)
    cluster = Cluster(work, 0)
    cluster.members.append(restore(work, programs.FAIRLEADCTL, programs.FAIRLEAD, store.url, *store.key_flags, f"--to-rev={kept[0]}"))
    store.assert_restores(NEW, kept, store.archive(NEW, cluster))


@pytest.mark.parametrize("order", ["standby primary replicator", "replicator primary standby", "primary replicator standby"])
def test_a_pair_replicates_through_its_upgrade_and_switches_over(work, old, order):
    primary, standby = start(work, old, 3), start(work, old, 3)
    write(primary)
    replicator = replicate(old, primary, standby)

    def assert_replicates():
        keys = write(primary)[1]
        replicator.wait_until("the standby to catch up", lambda: all(keys_of(member) == keys for member in standby))

    for part in order.split():
        if part == "replicator":
            assert replicator.stop() == 0
            replicator = replicate(NEW, primary, standby)
            assert not replicator.lines("seeding")
            assert_replicates()
        else:
            upgrade(primary if part == "primary" else standby, assert_replicates)
    for _ in range(2):
        switch_over(NEW, primary, standby)
        assert replicator.wait() == 0
        primary, standby = standby, primary
        replicator = replicate(NEW, primary, standby)
        assert not replicator.lines("seeding")
        assert_replicates()


def test_an_old_standby_is_upgraded_and_promoted_after_the_loss_of_its_source(work, old):
    primary, standby = start(work, old), start(work, old)
    keys = write(primary)[1]
    with primary, replicate(old, primary, standby):
        wait_for("the standby to catch up", lambda: keys_of(standby[0]) == keys)
    upgrade(standby)
    standby.ctl("promote", "--force", f"--from={primary.endpoints}")
    assert keys_of(standby[0]) == keys and write(standby)


@pytest.fixture(params=["restore", "switchover", "forced promotion"])
def descendant(work, request):
    """A cluster of today's programs whose timeline has a parent."""
    parent = start(work, NEW)
    write(parent)
    if request.param == "restore":
        parent.ctl("snapshot", "save", work / "parent.db")
        cluster = Cluster(work, 0)
        cluster.members.append(restore(work, programs.FAIRLEADCTL, programs.FAIRLEAD, work / "parent.db"))
    else:
        replicate(NEW, parent, cluster := start(work, NEW))
        if request.param == "switchover":
            switch_over(NEW, parent, cluster)
        else:
            parent.kill()
            cluster.ctl("promote", "--force")
    write(cluster)
    assert any(f'origin="{request.param}"' in name for name in cluster[0].metrics())
    return cluster


def test_the_release_restores_new_backups(work, old, store, descendant):
    point = write(descendant)
    store.save(NEW, descendant)
    store.assert_restores(old, point)
    store.assert_restores(old, store.archive(NEW, descendant), store.archive(NEW, descendant))


@pytest.mark.parametrize("version", [*RELEASES, "3.5", "3.6", "3.7"])
def test_the_release_and_etcd_restore_a_new_snapshot(work, descendant, version):
    if version in RELEASES:
        tool, server = programs.release(version, "fairleadctl"), programs.release(version)
    else:
        # The tests do not build etcdutl 3.6, so that of 3.7 restores the snapshot for etcd 3.6.
        tool, server = programs.etcd("etcdctl", "3.5") if version == "3.5" else programs.etcd("etcdutl"), programs.etcd(version=version)
    if version == "3.6":  # It rejects the storage version 3.7, also in the snapshots of etcd itself.
        descendant.ctl("downgrade", "enable", "3.6")
        wait_for("the storage version", lambda: descendant[0].status()["storageVersion"] == "3.6.0")
    (earlier, earlier_keys), (revision, keys) = write(descendant), write(descendant)
    descendant.ctl("snapshot", "save", work / "snapshot.db")
    assert b"ancestry" in (work / "snapshot.db").read_bytes()
    member = restore(work, tool, server, work / "snapshot.db")
    assert (keys_of(member), keys_of(member, earlier)) == (keys, earlier_keys)
    assert int(member.put("key", "accepted")["header"]["revision"]) == revision + 1
    assert member.restart().get("key") == "accepted"

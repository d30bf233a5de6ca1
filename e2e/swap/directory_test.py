"""What etcd and Fairlead do on each other's data directories."""

import itertools
import re
import shutil
import signal

import pytest
from harness import Cluster, Member, fairleadctl, programs, run, wait_for
from swapping import (
    IMPORTED,
    MOVED,
    VERSIONS,
    Writes,
    assert_etcd_refuses,
    etcd_cluster,
    files_of,
    has_placeholder,
    replace,
    wait_for_equal_hashes,
)


@pytest.mark.parametrize("version", ["3.4", *VERSIONS])
def test_etcd_refuses_new_restored_and_imported_directories(work, member, version):
    member.put("key", "value")
    member.ctl("snapshot", "save", work / "snapshot.db")
    assert (member.data / "member/wal").is_dir()
    assert_etcd_refuses(member, version)
    assert member.start().get("key") == "value"

    restored = Member(work, "restored")
    fairleadctl("snapshot", "restore", work / "snapshot.db", "--data-dir", restored.data)
    assert_etcd_refuses(restored, version)

    (imported,) = etcd_cluster(work, 1, version)
    imported.put("key", "etcd")
    replace([imported])
    imported.ready().put("key", "fairlead")
    assert_etcd_refuses(imported, version)
    assert imported.start().get("key") == "fairlead"


def test_the_files_that_were_moved_aside_are_a_data_directory_of_etcd(work):
    (member,) = etcd_cluster(work, 1)
    member.put("key", "etcd")
    replace([member])
    member.ready().put("key", "fairlead")
    member.data /= "etcd-before-import"
    replace([member], programs.etcd())
    assert member.ready().get("key") == "etcd"


@pytest.mark.parametrize("layout", ["flag", "mount"])
def test_a_wal_on_another_disk_is_moved_too(private_mounts, work, layout):
    wal = work / "wal"
    (member,) = etcd_cluster(work, 1, flags=[f"--wal-dir={wal}"] * (layout == "flag"))
    member.put("key", "value")
    member.stop()
    if layout == "mount":
        shutil.copytree(member.data / "member/wal", wal)
        run("mount", "--bind", wal, member.data / "member/wal")
    replace([member])
    assert member.ready().get("key") == "value"
    assert not list(wal.glob("*.wal")) and list(wal.glob("etcd-before-import/*.wal"))
    assert_etcd_refuses(member)
    assert member.start().get("key") == "value"


def kill_and_recover(member, strace, keys, roll_back):
    """Starts Fairlead under strace, which may kill it, and then recovers. Returns the log of the first start."""
    member.prefix = strace
    replace([member])
    wait_for("a kill or a start", lambda: not member.running() or member.lines("ready to serve"))
    member.kill()
    log, member.prefix = member.log(), []
    writes = Writes(keys)
    if roll_back:
        replace([member], programs.etcd())
        wait_for("etcd to fail or to serve", lambda: not member.running() or member.healthy())
        if member.running():
            writes.check(member)
            writes.add(member)
    replace([member], stop=signal.SIGKILL)
    writes.check(member.ready())
    assert has_placeholder(member)
    member.kill()
    return log


@pytest.mark.parametrize("roll_back", [False, True], ids=["restart", "rollback"])
@pytest.mark.parametrize("call", ["rename", pytest.param("fsync", marks=pytest.mark.long), pytest.param("mkdir", marks=pytest.mark.long)])
def test_a_kill_at_every_step(work, call, roll_back):
    writes = Writes()
    (member,) = etcd_cluster(work, 1)
    writes.add(member)
    member.stop()
    member.data.rename(work / "original")
    kills = 0
    # strace counts the calls of each thread separately. The import runs on a worker, and the move on the main thread.
    for threads, end in (["--follow-forks"], IMPORTED), ([], "ready to serve"):
        for step in itertools.count(1):
            shutil.rmtree(member.data, ignore_errors=True)
            run("cp", "-a", "--sparse=always", work / "original", member.data)
            strace = ["strace", "-D", *threads, "-o", "/dev/null", f"--trace=/^{call}", f"--inject=/^{call}:signal=KILL:when={step}"]
            if end in kill_and_recover(member, strace, writes.keys, roll_back):
                break
            kills += 1
    assert kills >= 8


def test_a_full_disk_refuses_the_import_and_keeps_etcd(private_mounts, work):
    (work / "m0.data").mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", work / "m0.data")
    (member,) = etcd_cluster(work, 1)
    writes = Writes()
    writes.add(member)
    member.put("large", "x" * 1_000_000)
    member.stop()
    run("dd", "if=/dev/zero", f"of={member.data}/filler", "bs=64k", code=None)
    before = files_of(member.data)
    replace([member])
    assert member.wait() == 1 and "free space" in member.log()
    assert files_of(member.data) == before
    (member.data / "filler").unlink()
    replace([member], programs.etcd())
    writes.add(member.ready())
    replace([member])
    writes.check(member.ready())


def test_files_that_are_copied_back(work):
    """kubeadm copies its backup of member/ over the data directory when it rolls an upgrade back."""
    (member,) = etcd_cluster(work, 1)
    member.stop()
    run("cp", "-r", member.data / "member", work)
    replace([member])
    member.ready().put("key", "fairlead")
    member.stop()
    run("cp", "-r", work / "member", member.data)
    assert member.start().get("key") == "fairlead"
    assert member.lines(MOVED)

    member.stop()
    run("cp", "-r", work / "member", member.data)
    replace([member], programs.etcd())
    member.ready().put("key", "etcd")
    member.stop()
    before = files_of(member.data)
    replace([member])
    assert member.wait() == 1 and "both are kept" in member.log()
    assert files_of(member.data) == before
    (member.data / "member").rename(work / "elsewhere")
    assert member.start().get("key") == "fairlead"


def test_habits_that_treat_member_as_the_data(work, member):
    member.ctl("snapshot", "save", work / "snapshot.db")
    member.put("key", "value")
    member.stop()
    assert "only a placeholder" in fairleadctl("snapshot", "status", member.data / "member/snap/db", code=None).stderr

    fairleadctl("snapshot", "restore", work / "snapshot.db", "--data-dir", work / "restored")
    shutil.rmtree(member.data / "member")
    shutil.copytree(work / "restored/member", member.data / "member")
    assert member.spawn().wait() == 1 and "comes from another Fairlead data directory" in member.log()
    shutil.rmtree(member.data / "member")
    assert member.start().get("key") == "value"
    assert member.lines("empty its whole data directory") and has_placeholder(member)

    copy = Member(work, "copy")
    shutil.copytree(member.data / "member", copy.data / "member")
    assert copy.spawn().wait() == 1 and "manifest is missing" in copy.log()


@pytest.mark.parametrize("commit", programs.RELEASES)
def test_an_earlier_release_and_its_directories(work, commit):
    (member,) = etcd_cluster(work, 1)
    writes = Writes()
    writes.add(member)
    replace([member], programs.release(commit))
    writes.add(member.ready())
    assert not has_placeholder(member)
    replace([member])
    writes.check(member.ready())
    assert_etcd_refuses(member)


@pytest.mark.parametrize("version", VERSIONS)
def test_the_way_back_keeps_all_writes(work, version):
    cluster, writes = etcd_cluster(work, 3, version), Writes()
    writes.add(cluster[0])
    replace(cluster)
    cluster.start()
    if version == "3.6":
        wait_for("the cluster version", lambda: cluster[0].status()["storageVersion"] == "3.7.0")
        cluster.ctl("downgrade", "enable", "3.6")
        wait_for("the storage version", lambda: all(member.status()["storageVersion"] == "3.6.0" for member in cluster))
    cluster[0].kill()  # This member lacks the last writes.
    writes.add(cluster[1])
    cluster.kill()

    def last_entry(member):
        saved = fairleadctl("snapshot", "save", work / f"{member.name}.db", "--data-dir", member.data)
        return [int(number) for number in re.findall(r"Last log entry: term (\d+), index (\d+)", saved.stdout + saved.stderr)[0]]

    newest = max(cluster, key=last_entry)
    restored = Cluster(work, 3, name="r", program=programs.etcd(version=version))
    for member in restored:
        run(
            programs.etcd("etcdctl", "3.5") if version == "3.5" else programs.etcd("etcdutl"),
            *("snapshot", "restore", work / f"{newest.name}.db", "--data-dir", member.data, "--name", member.name),
            *("--initial-cluster", restored.initial_cluster, "--initial-advertise-peer-urls", member.peer_url),
        )
        if version == "3.5":
            run(programs.etcd("etcdutl"), "migrate", "--data-dir", member.data, "--target-version", "3.5")
    writes.check(restored.start()[0])
    writes.add(restored[0])
    wait_for_equal_hashes(restored)
    if version == "3.5":  # The next upgrade of etcd must work too.
        restored.stop()
        for member in restored:
            member.program = programs.etcd(version="3.6")
        writes.check(restored.start()[0])


def test_a_removed_member_leaves_nothing_in_an_emptied_directory(cluster):
    """`kubeadm reset` empties the data directory right after the removal, while the member is still stopping."""
    leaver, other = cluster.followers()
    other.put("key", "value")
    member_id = leaver.status()["header"]["member_id"]
    wait_for("a healthy cluster", lambda: other.call("cluster/member/add", {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True}))
    with leaver.paused():
        other.call("cluster/member/remove", {"ID": member_id})
        run("find", leaver.data, "-mindepth", "1", "-delete")
    leaver.wait()
    assert not list(leaver.data.iterdir())

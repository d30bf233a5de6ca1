"""Tests that ordinary mistakes leave neither two primaries nor none."""

import json
import secrets
import shlex
import shutil

import pytest
from harness import Cluster, Process, fairleadctl, free_port, programs, wait_for
from sites import Link, Pair, enable_auth, read, role


def start_pair(work, size=1, *flags, **options):
    source = Cluster(work, size, name="a", **options).start()
    source[0].put("key", "first")
    return Pair(source, Cluster(work, 1, name="b").start(), *flags)


def restore_in_place(member):
    member.ctl("snapshot", "save", snapshot := member.data.parent / "snapshot.db")
    member.kill()
    shutil.rmtree(member.data)
    identity = f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}", f"--initial-cluster={member.initial_cluster}"
    fairleadctl("snapshot", "restore", snapshot, f"--data-dir={member.data}", *identity)
    member.start()


@pytest.fixture
def pair(work):
    return start_pair(work)


def test_a_drill_never_demotes_the_source(pair):
    source, target = pair.source, pair.target
    replicator = pair.replicate()
    assert json.loads(target.ctl("promote", "--drill", "-w=json").stdout)["outcome"] == "promoted"
    assert replicator.wait() == 0
    assert "primary (test data)" in target.ctl("status").stdout
    target[0].put("key", "test data")
    for flags in (), ("--fence-only",):
        assert "drill" in pair.error("replicate", *flags)
        Pair(target, source).error("replicate", *flags)
    assert "drill" in pair.error("switchover", "--yes")
    assert "drill" in target.ctl("promote", "--force", code=1).stderr
    assert "not a standby" in source.ctl("promote", "--drill", code=1).stderr
    source[0].put("key", "second")

    target.kill()
    shutil.rmtree(target[0].data)
    target.start()
    pair.replicate()
    pair.assert_equal()


@pytest.mark.parametrize("program", [programs.FAIRLEAD, "etcd"], ids=["fairlead", "etcd"])
def test_a_restarted_replicator_reports_two_primaries_and_demotes_nothing(work, program):
    pair = start_pair(work, program=programs.etcd() if program == "etcd" else program)
    pair.replicate().stop()
    pair.target.ctl("promote", "--force")
    error = pair.error("replicate")
    assert "two primaries" in error
    Pair(pair.target, pair.source).error("replicate")
    for cluster in pair.source, pair.target:
        cluster[0].put("key", "still accepted")

    fairleadctl(*shlex.split(error.partition(": fairleadctl ")[2]))
    pair.source.ctl("put", "key", "rejected", code=1)
    pair.target[0].put("key", "accepted")


def test_a_source_with_one_hung_member_is_not_lost(work):
    pair = start_pair(work, 3)
    pair.replicate().stop()
    with pair.source[0].paused():
        wait_for("a write without the first member", lambda: pair.source[1].ctl("put", "key", "second", "--command-timeout=1s"))
        assert "nothing was changed" in pair.target.ctl("promote", "--force", f"--from={pair.source.endpoints}", code=1).stderr
    assert role(pair.target) == "standby"


def test_a_source_whose_certificate_is_not_trusted_is_not_lost(work, pki):
    tls = pki.issue("source")
    pair = start_pair(work, 1, f"--from-cacert={tls.ca}", tls=tls)
    pair.replicate().stop()
    promote = "promote", "--force", f"--from={pair.source.endpoints}"
    assert "cannot tell whether the source is lost" in pair.target.ctl(*promote, code=1).stderr
    distant = Link([pair.source[0].port], delay=0.3)
    assert (
        "cannot verify the server's certificate"
        in pair.target.ctl("promote", "--force", f"--from=https://{distant.address}", code=1).stderr
    )
    pair.source.kill()
    assert "is now the primary" in pair.target.ctl(*promote).stdout


def test_a_source_with_another_history_is_lost_only_if_it_is_empty(pair):
    member, promote = pair.source[0], ("promote", "--force", f"--from={pair.source.endpoints}")
    pair.replicate().stop()
    restore_in_place(member)
    assert "may have been restored" in pair.target.ctl(*promote, code=1).stderr
    member.kill()
    shutil.rmtree(member.data)
    member.start().put("key", "written to the empty cluster")
    assert "restarted empty" in pair.target.ctl(*promote, code=1).stderr
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    assert "is an empty primary" in pair.target.ctl(*promote).stderr


def test_a_second_standby_is_not_promoted_beside_the_new_primary(pair, work):
    second = Pair(pair.source, Cluster(work, 1, name="second").start())
    pair.replicate()
    second.replicate().stop()
    pair.run("switchover", "--yes")
    assert "has handed over" in second.target.ctl("promote", "--force", f"--from={pair.source.endpoints}", code=1).stderr
    assert "is demoted" in pair.source.ctl("snapshot", "save", f"--to={work}/store").stderr
    assert "is demoted" in pair.source.ctl("snapshot", "save", work / "demoted.db").stderr
    assert "may have later writes" in fairleadctl("snapshot", "restore", work / "store", f"--data-dir={work}/restored").stderr


def test_a_standby_that_has_lost_its_data_is_not_already_the_primary(pair):
    assert "never promoted" in pair.target.ctl("promote", "--force", code=1).stderr
    pair.replicate().stop()
    pair.target.ctl("promote", "--force")
    assert "not abc" in pair.target.ctl("promote", "--force", "--timeline=abc", code=1).stderr


def test_a_quorum_recovery_of_the_new_primary_does_not_hide_the_promotion(pair):
    replicator, target = pair.replicate(), pair.target[0]
    pair.source.kill()
    target.ctl("promote", "--force")
    target.ctl("member", "add", "spare", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
    target.restart("--force-new-cluster")
    pair.source.start()
    assert replicator.wait() == 0 and role(pair.source) == "demoted"


@pytest.mark.parametrize("event", ["switchover", "restore"])
def test_the_old_primary_is_demoted_although_the_new_one_has_moved_on(pair, work, event):
    replicator = pair.replicate()
    pair.source.kill()
    pair.target.ctl("promote", "--force")
    if event == "restore":
        restore_in_place(pair.target[0])
    else:
        onward = Pair(pair.target, Cluster(work, 1, name="third").start())
        onward.replicate()
        onward.run("switchover", "--yes")
        Pair(onward.target, onward.source).replicate()
    pair.source.start()
    assert replicator.wait() == 0 and role(pair.source) == "demoted"


@pytest.mark.parametrize("kind", ["fairlead", "etcd"])
def test_an_empty_source_does_not_end_the_wait_for_the_old_primary(work, kind):
    pair = start_pair(work, program=programs.etcd() if kind == "etcd" else programs.FAIRLEAD)
    replicator, member = pair.replicate(), pair.source[0]
    member.kill()
    pair.target.ctl("promote", "--force")
    member.spawn(f"--data-dir={work}/unmounted")
    replicator.wait_for_log("the former primary is not demoted yet")
    member.kill()
    member.spawn()
    assert replicator.wait() == 0
    member.ctl("put", "key", "rejected", code=1)


def test_a_switchover_through_the_grpc_proxy_does_not_claim_a_fence(pair, work):
    address = f"127.0.0.1:{free_port()}"
    flags = f"--endpoints={pair.source[0].address}", f"--listen-addr={address}", f"--advertise-client-url={address}"
    proxy = Process(work / "proxy.log", programs.FAIRLEAD, "grpc-proxy", "start", *flags).spawn()
    proxy.wait_until("the proxy", lambda: fairleadctl(f"--endpoints={address}", "get", "key"))
    pair.flags[0] = f"--from={address}"
    pair.spawn("replicate")
    wait_for("the first copy", lambda: read(pair.target).get("count"))
    result = pair.run("switchover", "--yes", "--source-isolated", "--timeout=20s", code=1)
    assert "writes are paused" not in result.stderr
    assert role(pair.target) == "standby"
    pair.source[0].put("key", "second")
    saved = fairleadctl(f"--endpoints={address}", "snapshot", "save", f"--to={work}/store")
    assert "does not record its timeline" in saved.stderr


def test_an_earlier_switchover_from_another_source_is_no_success(pair, work):
    pair.replicate()
    results = [json.loads(pair.run("switchover", flag, "-w=json").stdout) for flag in ("--dry-run", "--yes", "--yes")]
    assert [result["outcome"] for result in results] == ["checked", "promoted", "unchanged"]
    assert results[0]["timeline"] != results[1]["timeline"] == results[2]["timeline"]

    other = Pair(Cluster(work, 1, name="other").start(), pair.target)
    assert "check the endpoints" in other.error("switchover", "--yes")
    enable_auth(other.source, secrets.token_hex(8))
    other.error("switchover", "--yes", "--from-user=root:wrong")
    other.source.kill()
    assert "unknown whether" in other.error("switchover", "--yes", "--command-timeout=2s")
    assert "not abc" in other.error("switchover", "--yes", "--source-isolated", "--timeline=abc")


def test_a_standby_that_fills_up_while_it_is_seeded_again_keeps_its_earlier_copy(work):
    source, target = Cluster(work, 1, name="a").start(), Cluster(work, 1, name="b", flags=["--quota-backend-bytes=8000000"]).start()
    pair = Pair(source, target)

    def write_all():
        for number in range(10):
            revision = source[0].put(f"key{number}", secrets.token_hex(250_000))["header"]["revision"]
            source.ctl("compaction", "--physical", revision)

    write_all()
    pair.replicate().stop()
    copy = target.ctl("get", "", "--prefix", "--consistency=s").stdout
    write_all()
    pair.spawn("replicate").wait_for_log("database space exceeded")
    source.kill()
    target.ctl("snapshot", "save", work / "standby.db")
    assert json.loads(fairleadctl("snapshot", "status", work / "standby.db", "-w=json").stdout)["revision"] == 11
    target.ctl("promote", "--force")
    assert target.ctl("get", "", "--prefix").stdout == copy


def test_a_full_standby_follows_a_large_delete(pair):
    pair.target[0].restart("--max-request-bytes=100000")
    for number in range(30):
        pair.source[0].put(f"old/{number}" + "x" * 8000, "value")
    pair.replicate()
    pair.target[0].call("maintenance/alarm", {"action": "ACTIVATE", "memberID": "1", "alarm": "NOSPACE"})
    pair.source.ctl("del", "--prefix", "old/")
    wait_for("the delete", lambda: read(pair.target)["count"] == 1)


def test_the_primary_remembers_its_standby_across_a_restart(pair):
    def readers():
        return [name for name in pair.source[0].metrics() if name.startswith("fairlead_replication_reader_last_seen")]

    replicator = pair.replicate()
    assert pair.target[0].address in wait_for("the standby's record", readers)[0]
    replicator.stop()
    pair.source[0].restart()
    assert len(readers()) == 1


def test_the_standby_of_a_source_that_restarted_empty_is_not_given_up(pair):
    replicator = pair.replicate()
    pair.source.kill()
    shutil.rmtree(pair.source[0].data)
    pair.source.start()
    assert replicator.wait() != 0
    for message in replicator.log(), pair.error("replicate"):
        assert "may have the only copy" in message and "promote" in message
    assert "first" in pair.target.ctl("get", "key", "--consistency=s").stdout

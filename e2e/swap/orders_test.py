"""Clusters whose members are replaced in different orders, while etcd's state changes in between."""

import secrets
import signal

import pytest
from harness import Cluster, b64, fairleadctl, free_port, programs, request, wait_for
from swapping import IMPORTED, VERSIONS, Writes, assert_etcd_refuses, etcd_cluster, has_placeholder, replace, wait_for_equal_hashes


def swap_the_rest(cluster, members):
    replace(members)
    cluster.start()


@pytest.mark.parametrize("version", VERSIONS)
def test_two_of_five_go_back_and_try_again(work, version):
    cluster, writes = etcd_cluster(work, 5, version), Writes()
    writes.add(cluster[4])
    first = cluster.members[:2]
    replace(first)
    for member in first:
        member.wait_for_log("waiting until a majority of the members runs Fairlead")
        assert member.lines("the peer speaks etcd's protocol") and not has_placeholder(member)
    writes.add(cluster[4])
    replace(first, programs.etcd(version=version))
    writes.add(cluster.start()[0])
    first[0].stop()
    saved = fairleadctl("snapshot", "save", work / "outdated.db", "--data-dir", first[0].data, code=1)
    assert "is still an etcd data directory" in saved.stderr and not (work / "outdated.db").exists()
    (first[0].data / "member").rename(work / "given-back")
    assert "cannot tell" in fairleadctl("snapshot", "save", work / "outdated.db", "--data-dir", first[0].data, code=1).stderr
    (work / "given-back").rename(first[0].data / "member")
    for member in cluster:
        replace([member])
        member.wait_for_log(IMPORTED)
    writes.check(cluster.start()[0])
    wait_for_equal_hashes(cluster)
    assert not any(member.lines("stale") for member in cluster)
    assert_etcd_refuses(cluster[0], version)


def test_a_second_attempt_with_a_wal_dir(work):
    cluster, writes = Cluster(work, program=programs.etcd(version="3.5")), Writes()
    for member in cluster:
        member.flags.append(f"--wal-dir={work / member.name}.wal")
    first = cluster.start()[0]
    replace([first])
    first.wait_for_log("recovered the data directory")
    replace([first], programs.etcd(version="3.5"))
    writes.add(first.ready())
    replace(cluster)
    writes.check(cluster.start()[0])
    assert first.lines("importing it again")


def test_a_waiting_member_is_alive_but_not_ready(work):
    cluster, metrics = etcd_cluster(work, 3), f"http://127.0.0.1:{free_port()}"
    member = cluster[0]
    member.flags.append(f"--listen-metrics-urls={metrics}")
    replace([member])
    member.wait_for_log("waiting until a majority")
    for url in (metrics, member.url):
        statuses = [request("GET", url + path).status for path in ("/livez", "/health?serializable=true", "/readyz", "/health")]
        assert statuses == [200, 200, 503, 503]
    # A client with several endpoints is not held up by this one.
    for _ in range(5):
        cluster.ctl("put", "key", "value", program=programs.etcd("etcdctl"))


@pytest.mark.parametrize("version", VERSIONS)
def test_a_member_that_is_down_or_lagging(work, version):
    flags = ["--snapshot-count=10", *["--experimental-snapshot-catchup-entries=5"] * (version != "3.7")]
    cluster, writes = etcd_cluster(work, 3, version, flags), Writes()
    lagging, *others = cluster
    lagging.kill()
    writes.add(others[0], 50)
    replace([lagging, others[0]], stop=signal.SIGKILL)
    others[1].kill()
    writes.check(lagging.ready())
    writes.add(lagging)
    swap_the_rest(cluster, [others[1]])
    writes.check(others[1])
    wait_for_equal_hashes(cluster)


@pytest.mark.parametrize("version", VERSIONS)
def test_members_users_and_compactions_change_between_two_steps(work, version):
    cluster, writes = etcd_cluster(work, 4, version, ["--strict-reconfig-check=false"]), Writes()
    first, removed, *staying = cluster
    writes.add(first)
    replace([first])
    first.wait_for_log(IMPORTED)

    etcd = staying[0]
    member_id = removed.status()["header"]["member_id"]
    wait_for("the removal", lambda: etcd.call("cluster/member/remove", {"ID": member_id}))
    removed.kill()
    cluster.members.remove(removed)
    writes.add(etcd)
    revision = etcd.status()["header"]["revision"]
    etcd.call("kv/compaction", {"revision": revision})
    password = secrets.token_hex()
    for command in (f"user add root:{password}", "user grant-role root root", "auth enable"):
        etcd.ctl(*command.split())

    swap_the_rest(cluster, staying)
    login = f"--user=root:{password}"
    assert "user name is empty" in first.ctl("get", "/key/0", code=1).stderr
    assert "compacted" in first.ctl(login, "get", "/key/0", "--rev=2", code=1).stderr
    assert len(first.ctl(login, "member", "list").stdout.splitlines()) == 3
    first.ctl(login, "auth", "disable")
    writes.check(first)
    wait_for_equal_hashes(cluster)


@pytest.mark.parametrize("version", VERSIONS)
def test_a_learner(work, version):
    cluster, writes = etcd_cluster(work, 1, version), Writes()
    voter, learner = cluster[0], cluster.new_member()
    added = wait_for("the addition", lambda: voter.call("cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True}))
    learner.spawn("--initial-cluster-state=existing")
    writes.add(voter)
    wait_for("the learner to catch up", lambda: learner.call("kv/range", {"key": b64("/key/4"), "serializable": True}).get("kvs"))
    replace([learner])
    learner.wait_for_log(IMPORTED)
    writes.add(voter)
    assert not has_placeholder(learner)
    replace([voter])
    wait_for("the promotion", lambda: voter.call("cluster/member/promote", {"ID": added["member"]["ID"]}))
    writes.check(learner.ready())
    wait_for_equal_hashes(cluster)


@pytest.mark.parametrize("version", VERSIONS)
def test_nospace_on_etcd(work, version):
    cluster, writes = etcd_cluster(work, 3, version, ["--quota-backend-bytes=4000000"]), Writes()
    writes.add(cluster[0])
    wait_for("the alarm", lambda: "space exceeded" in cluster.ctl("put", "large", input="x" * 500_000, code=None).stderr)
    wait_for("the alarm", lambda: "NOSPACE" in cluster.ctl("alarm", "list").stdout)
    assert "NOSPACE" in cluster.ctl("check", "migration").stdout
    replace(cluster)
    wait_for("the client ports", lambda: all(member.lines("ready to serve") for member in cluster))
    writes.check(cluster[0])
    assert "NOSPACE" in cluster.ctl("alarm", "list").stdout
    cluster.ctl("del", "large")
    cluster.ctl("compaction", "--physical", cluster[0].status()["header"]["revision"])
    cluster.ctl("alarm", "disarm")
    writes.add(cluster[0])


def test_hashes_are_compared_across_restarts_until_all_are_equal(work):
    cluster = etcd_cluster(work, 3)
    replace(cluster.members[:2])
    cluster[0].ready()
    replace(cluster.members[:2])
    wait_for("a comparison", lambda: cluster[0].ready() and any(m.metrics()["fairlead_hash_checks_total"] for m in cluster.members[:2]), 60)
    assert not any(member.lines("migration from etcd is complete") for member in cluster)
    swap_the_rest(cluster, cluster.members[2:])
    # The pause between two comparisons is 200 times as long as the first one took.
    wait_for("equal hashes", lambda: any(member.lines("migration from etcd is complete") for member in cluster), 300)


@pytest.mark.parametrize("commit_interval", ["1ms", "1h"])  # With the second, only etcd's WAL shows that the member has run.
def test_a_member_that_starts_empty_does_not_count_for_the_quorum(work, commit_interval):
    cluster, writes = etcd_cluster(work, 3, flags=[f"--backend-batch-interval={commit_interval}"]), Writes()
    lagging, empty, current = cluster
    writes.add(empty)
    writes.check(lagging)
    lagging.kill()
    writes.add(current)
    cluster.kill()
    etcd_data, empty.data = empty.data, work / "wrong"
    replace([empty])
    empty.wait_for_log("started with a new data directory")
    replace([lagging])
    assert empty.wait() == 1 and "has started empty" in empty.log()
    empty.data = etcd_data
    replace([empty])
    writes.check(lagging.ready())

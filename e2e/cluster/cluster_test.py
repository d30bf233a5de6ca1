"""Tests three members with mutual TLS through fairleadctl and HTTPS."""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import secrets
import shutil
import socket
import ssl
import threading

import pytest
from harness import TIMEOUT, CallError, Cluster, Member, Process, b64, call, programs, run, wait_for


def command(target, *words):
    """Returns a fairleadctl command line for an endpoint, a member, or the running members of a cluster."""
    if isinstance(target, str):
        flags = [f"--endpoints={target}"]
    elif isinstance(target, Member):
        flags = target.client_flags()
    else:
        flags = ["--endpoints=" + ",".join(member.url for member in target.running()), *target[0].client_tls.client_flags()]
    return [str(programs.FAIRLEADCTL), *flags, "--dial-timeout=60s", "--command-timeout=60s", *words]


def ctl(target, *words, **options):
    return run(*command(target, *words), **options).stdout


def error_of(target, *words):
    result = run(*command(target, *words), code=None)
    assert result.returncode != 0
    return result.stderr


def get(target, key):
    return ctl(target, "get", key, "--print-value-only").strip()


def set_v2(member, key, value):
    # A new cluster rejects v2 writes until its members have agreed on a feature level.
    return wait_for("a v2 write", lambda: member.request("PUT", f"/v2/keys/{key}", form={"value": value}).check().json())


def kill_leader(cluster):
    leader = cluster.leader()
    leader.kill()
    wait_for("healthy members", lambda: run(*command(cluster, "endpoint", "health")))
    return leader


def test_each_member_serves_writes_transactions_and_history(cluster):
    for writer in cluster:
        ctl(writer, "put", "key", writer.name)
        assert [get(reader, "key") for reader in cluster] == [writer.name] * 3
    swap = 'value("key") = "m2"\n\nput key swapped\n\n\n'
    assert [ctl(cluster, "txn", input=swap).split()[0] for _ in range(2)] == ["SUCCESS", "FAILURE"]
    assert cluster[1].get("key") == "swapped"
    assert ctl(cluster, "get", "key", "--rev=2") == "key\nm0\n"
    ctl(cluster, "compaction", "4")
    assert "compacted" in error_of(cluster, "get", "key", "--rev=2")


def test_clients_without_a_trusted_certificate_are_rejected(cluster, pki):
    ca = cluster[0].tls.ca
    untrusted = dataclasses.replace(pki.issue("untrusted", ca="other", cn="client", names=""), ca=ca)
    for context in (ssl.create_default_context(cafile=ca), untrusted.context()):
        with pytest.raises((CallError, OSError)):
            call(cluster[0].url, "kv/put", {"key": b64("key"), "value": b64("value")}, context=context)
    assert get(cluster, "key") == ""
    cluster[0].put("key", "value")
    assert get(cluster, "key") == "value"


def test_writes_survive_a_killed_leader_and_a_killed_cluster(cluster):
    ctl(cluster, "put", "before", "1")
    killed = kill_leader(cluster)
    ctl(cluster, "put", "during", "2")
    cluster.start()
    assert get(killed, "during") == "2"
    cluster.kill()
    cluster.start()
    for member in cluster:
        assert ctl(member, "get", "", "--prefix").split() == ["before", "1", "during", "2"]
    assert cluster.stop() == [0] * 3


@pytest.mark.parametrize("size", [3, 5])
def test_failover_needs_no_timeout_and_fails_no_request(work, pki, size):
    # Requests time out before the election timeout, so they succeed only after an early election.
    cluster = Cluster(work, size, peer_tls=pki.issue("peer", names="IP:127.0.0.1"), flags=["--election-timeout=50000"]).start()
    lease = cluster[0].call("lease/grant", {"TTL": 3600})["ID"]
    leader, followers = cluster.leader(), cluster.followers()
    killed = threading.Event()

    def client(member):
        def post(method, **body):
            return member.request("POST", f"/v3/{method}", body, headers={"Grpc-Metadata-hasleader": "true"}, timeout=45).check().json()

        writes, last = 0, False
        while not last:
            last = killed.is_set()
            post("kv/put", key=b64(member.name))
            writes += 1
            assert post("kv/range", key=b64(member.name))["kvs"][0]["version"] == str(writes)
            assert post("lease/keepalive", ID=lease)["result"]["TTL"] == "3600"

    pool = concurrent.futures.ThreadPoolExecutor(size)
    clients = [pool.submit(client, member) for member in followers]
    wait_for("writes on all followers", lambda: all(leader.get(member.name) is not None for member in followers))
    leader.kill()
    killed.set()
    for future in clients:
        future.result()
    assert sum(member.metrics()["fairlead_failover_elections_total"] for member in followers) > size // 2


def test_leaders_that_stop_one_after_the_other_hand_over(work):
    cluster = Cluster(work, 5, flags=["--election-timeout=50000"]).start()
    for _ in range(2):
        leader = cluster.leader()
        leader.stop()
        assert "transferring leadership before shutdown" in leader.log()
    assert sum(member.metrics()["fairlead_failover_elections_total"] for member in cluster.running()) == 0


def test_idle_connections_leave_descriptors_for_the_data(work):
    member = Member(work, prefix=["prlimit", "--nofile=256"], flags=["--fairlead-checkpoint-tail=1MiB"]).start()
    writer = http.client.HTTPConnection(member.address, timeout=TIMEOUT)
    writer.connect()
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            stack.enter_context(socket.create_connection(("127.0.0.1", member.port)))
        member.wait_for_log("file descriptors are reserved")
        for _ in range(40):
            writer.request("POST", "/v3/kv/put", json.dumps({"key": b64("key"), "value": b64(bytes(500_000))}))
            assert b"revision" in writer.getresponse().read()
    member.ready()


def test_a_watch_delivers_each_event_once_across_a_failover(cluster):
    ctl(cluster, "put", "jobs/a", "1")
    with Process(cluster.work / "watch.log", *command(cluster, "watch", "jobs/", "--prefix", "--rev=1"), stderr=None).spawn() as watch:
        watch.wait_for_log("jobs/a")
        ctl(cluster, "put", "other", "2")
        kill_leader(cluster)
        ctl(cluster, "del", "jobs/a")
        ctl(cluster, "put", "jobs/b", "last")
        watch.wait_for_log("last")
        assert watch.log().split() == ["PUT", "jobs/a", "1", "DELETE", "jobs/a", "PUT", "jobs/b", "last"]


def test_leases_expire_and_are_revoked_after_a_failover(cluster):
    def put_with_lease(key, ttl):
        lease = ctl(cluster, "lease", "grant", ttl).split()[1]
        ctl(cluster, "put", key, "alive", "--lease", lease)
        return lease

    lease = put_with_lease("long", "3600")
    wait_for("a put before its lease expires", lambda: put_with_lease("short", "3"))
    kill_leader(cluster)
    wait_for("the short lease to expire", lambda: get(cluster, "short") == "")
    assert "TTL(3600)" in ctl(cluster, "lease", "keep-alive", "--once", lease)
    assert get(cluster, "long") == "alive"
    ctl(cluster, "lease", "revoke", lease)
    assert get(cluster, "long") == ""


def test_rollback_skips_locks_and_names_a_key_without_history(cluster):
    lease = ctl(cluster, "lease", "grant", "3600").split()[1]
    for line in (
        f"put app/released 1 --lease {lease}",
        "put app/setting good",
        "put app/setting bad",
        "del app/released",
        f"put app/held 1 --lease {lease}",
    ):
        ctl(cluster, *line.split())
    rollback = ("rollback", "--prefix=app/", "--to-rev=3")
    assert '"app/held", "app/released"' in ctl(cluster, *rollback)
    assert ctl(cluster, "get", "app/", "--prefix").split() == ["app/held", "1", "app/setting", "good"]
    ctl(cluster, *rollback, "--include-leased")
    assert ctl(cluster, "get", "app/", "--prefix").split() == ["app/released", "1", "app/setting", "good"]
    for _ in range(3):
        wait_for("the feature level", lambda: ctl(cluster, "put", "app/setting", "limited", "--keep-versions=1"))
    assert '"app/setting" has no history' in error_of(cluster, *rollback)


def test_v2_keys_are_replicated_compared_and_watched(cluster):
    index = set_v2(cluster[0], "color", "red")["node"]["modifiedIndex"]
    assert cluster[1].request("PUT", "/v2/keys/color?prevValue=green", form={"value": "blue"}).status == 412
    cluster[1].request("PUT", "/v2/keys/color?prevValue=red", form={"value": "blue"}).check().json()
    event = cluster[2].request("GET", f"/v2/keys/color?wait=true&waitIndex={index + 1}").check().json()
    assert (event["action"], event["prevNode"]["value"], event["node"]["value"]) == ("compareAndSwap", "red", "blue"), event


def test_an_encrypted_backup_restores_a_lost_cluster(cluster):
    for name in ("right", "wrong"):
        (cluster.work / name).write_text(secrets.token_hex(32))
    store, key = f"file://{cluster.work}/backups", f"--encryption-key-file={cluster.work}/right"
    set_v2(cluster[0], "color", "red")
    ctl(cluster[0], "put", "key", "saved")
    ctl(cluster[0], "snapshot", "save", "--to", store, key)
    ctl(cluster, "put", "key", "after the backup")
    ctl(cluster, "snapshot", "verify", store, key)
    assert "key" in error_of(cluster, "snapshot", "verify", store, f"--encryption-key-file={cluster.work}/wrong")
    for member in cluster:
        member.kill()
        shutil.rmtree(member.data)
        ctl(
            member,
            "snapshot",
            "restore",
            store,
            key,
            "--name",
            member.name,
            "--data-dir",
            member.data,
            "--initial-cluster",
            cluster.initial_cluster,
            "--initial-advertise-peer-urls",
            member.peer_url,
        )
    cluster.start()
    assert [get(member, "key") for member in cluster] == ["saved"] * 3
    assert cluster[2].request("GET", "/v2/keys/color?quorum=true").check().json()["node"]["value"] == "red"
    assert ctl(cluster, "put", "key", "after the restore") == "OK\n"


def test_endpoint_health_commits_the_proposal_that_it_reports(work):
    member = Cluster(work, 1).start()[0]
    before = member.status()
    for _ in range(10):
        member.ctl("endpoint", "health")
    after = member.status()
    assert int(after["raftIndex"]) >= int(before["raftIndex"]) + 10 and after["header"]["revision"] == before["header"]["revision"]


def test_a_stopping_member_fails_a_login_with_an_error_that_clients_retry(work):
    """etcd's Go client gives up its watches if the login before a reconnection fails with one of etcd's own errors."""
    member, other = Cluster(work, 2).start()
    other.kill()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        login = pool.submit(member.request, "POST", "/v3/auth/authenticate", {"name": "root"}, timeout=60)
        wait_for("the login", lambda: any(n for name, n in member.metrics().items() if "started" in name and "Authenticate" in name))
        member.stop()
        assert login.result().status == 503 and "fairlead: the member is stopping" in login.result().text


def test_a_member_exits_when_its_files_are_gone(work):
    members = [Member(work, f"m{number}") for number in range(5)]
    deleted, moved, without_log, without_wal_dir, without_floor = members
    without_wal_dir.flags = [f"--wal-dir={work / 'wal'}"]
    without_floor.flags = ["--fairlead-free-space-floor=0"]
    for member in members:
        member.start().put("key", "value")
    moved.data.rename(work / "elsewhere")
    run("rm", "-rf", deleted.data, without_floor.data, work / "wal", *without_log.data.glob("log/*"))
    assert [member.wait() for member in members] == [1] * len(members)

    (work / "elsewhere").rename(moved.data)
    assert moved.start().get("key") == "value"


def test_a_member_exits_when_one_wal_segment_is_gone(work):
    members = [Member(work, f"m{number}").start() for number in range(5)]
    for member in members:
        member.put("key", "value")
        member.stop()
        member.start().put("key", "newer")  # Each start begins a new segment.
    oldest, current, preallocated, replaced, untouched = (sorted(member.data.glob("log/log-*")) for member in members)
    oldest[0].unlink()
    current[-2].unlink()
    preallocated[-1].unlink()
    shutil.copy(replaced[-2], work / "copy")
    (work / "copy").rename(replaced[-2])
    assert [member.wait() for member in members[:-1]] == [1] * 4
    members[1].wait_for_log(f"the WAL segment {current[-2]} was deleted")
    assert len(untouched) >= 3 and members[-1].get("key") == "newer"


def test_deleted_data_files_are_repaired_or_reported(work):
    single, follower = Member(work, "single").start(), Cluster(work).start().followers()[0]
    for member in single, follower:
        member.put("key", "value")
        member.stop()  # This writes a data file.
        member.start()
        run("rm", *member.data.glob("seg-*"))
    follower.wait_for_log("repaired a damaged file")
    follower.stop()
    assert follower.start().get("key") == "value"

    wait_for("the report of the damage", lambda: single.metrics()["fairlead_damaged_files"] > 0)
    ctl(single, "snapshot", "save", work / "rescued.db")
    assert json.loads(ctl(single, "snapshot", "status", work / "rescued.db", "-w", "json"))["totalKey"] >= 1


@pytest.mark.parametrize("piece_bytes", [1, 7, 1000])
def test_http_lines_may_end_without_a_carriage_return(member, piece_bytes):
    body = json.dumps({"key": b64("key"), "value": b64("value")}, indent=1)
    requests = f"POST /v3/kv/put HTTP/1.1\nHost: a\r\nContent-Length: {len(body)}\n\n{body}GET /health HTTP/1.0\n\n".encode()
    with socket.create_connection(member.url.removeprefix("http://").split(":"), TIMEOUT) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for start in range(0, len(requests), piece_bytes):
            connection.sendall(requests[start : start + piece_bytes])
            member.request("GET", "/livez")  # The member has then read the piece.
        assert connection.makefile().read().count(" 200 OK") == 2
    assert member.get("key") == "value"


def test_status_explains_why_a_corrupt_member_refuses_the_login(work):
    cluster, root = Cluster(work, flags=["--bcrypt-cost=4"]).start(), f"root:{secrets.token_hex(8)}"
    leader, corrupt = cluster.leader(), cluster.followers()[0]
    member_id = corrupt.call("maintenance/status", {})["header"]["member_id"]
    leader.call("maintenance/alarm", {"action": "ACTIVATE", "memberID": member_id, "alarm": "CORRUPT"})
    leader.ctl("user", "add", root)
    leader.ctl("auth", "enable")
    status = f"--user={root}", "--command-timeout=2s", "status"
    wait_for("the explanation", lambda: "refuses logins because it has the alarm CORRUPT" in corrupt.ctl(*status, code=1).stdout)

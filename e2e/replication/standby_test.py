"""Replication, switchover and forced promotion between Fairlead clusters."""

import base64
import json
import secrets
import shutil
import socket
import time

import grpc_raw
import pytest
from harness import Cluster, Process, b64, fairleadctl, programs, wait_for
from sites import Link, Pair, enable_auth, read, role, wait_for_more, writing


def start(work, name, size=1, **options):
    return Cluster(work, size, name=name, **options).start()


@pytest.fixture
def pair(work):
    source = start(work, "a")
    source[0].put("key", "first")
    return Pair(source, start(work, "b"))


def compact(cluster):
    cluster.ctl("compaction", cluster[0].put("compacted", "here")["header"]["revision"])


def test_a_quota_applies_to_clients_after_a_promotion_but_not_to_the_source(work):
    (work / "limits.yaml").write_text("quotas: [{prefix: /t/, keys: 2}]")
    pair = Pair(start(work, "a"), start(work, "b", flags=[f"--fairlead-limits-file={work / 'limits.yaml'}"]))
    pair.source[0].put("/t/seeded", "v")
    pair.replicate()
    for i in range(4):
        pair.source[0].put(f"/t/{i}", "v")
    pair.run("switchover", "--yes")
    assert pair.target[0].metrics()['fairlead_quota_used_keys{quota="/t/",mode="enforce"}'] == 5
    assert "has reached its quota" in pair.target.ctl("put", "/t/new", "v", code=1).stderr


def test_a_standby_gets_history_leases_users_and_v2_keys(pair):
    source, target = pair.source, pair.target

    def write(name):
        lease = source.ctl("lease", "grant", 900).stdout.split()[1]
        source.ctl("put", name, "leased", f"--lease={lease}")
        source.ctl("txn", input=f"\nput {name}-1 a\nput {name}-2 b\ndel key\n\n\n")
        source.ctl("put", "limited", name, "--keep-versions=1")
        source.ctl("user", "add", name, "--no-password")
        source[0].request("PUT", f"/v2/keys/dir/{name}", form={"value": name}).check()
        return lease

    write("compacted")
    compact(source)
    write("seeded")
    replicator = pair.replicate()
    watch = Process(target.work / "watch.log", programs.FAIRLEADCTL, *target.client_flags(), "watch", "streamed-2", "--rev=7").spawn()
    lease = write("streamed")
    pair.assert_equal()
    watch.wait_for_log("streamed-2")
    target[0].restart()
    assert read(target)["kvs"] == read(source)["kvs"]
    assert target.ctl("get", "compacted", "--rev=6", "--consistency=s").stdout == "compacted\nhere\n"
    assert "granted with TTL(900s)" in target.ctl("lease", "timetolive", lease).stdout
    assert target.ctl("user", "list").stdout == "compacted\nseeded\nstreamed\n"
    for path in "/v2/keys/?recursive=true&sorted=true", "/v2/keys/dir?wait=true&recursive=true&waitIndex=3":
        assert target[0].request("GET", path).json() == source[0].request("GET", path).json()
    replicator.wait_for_log("hashes of the source and the target match")
    assert replicator.stop() == 0


def test_a_standby_is_healthy_and_rejects_what_needs_the_primary(pair, work):
    target = pair.target
    pair.replicate()
    for command in "put a b", "del key", "get key", "lease grant 5", "compaction 2", "role add r":
        result = target.ctl(*command.split(), code=None)
        assert result.returncode != 0 and "this cluster is a standby" in result.stderr, command
    with grpc_raw.Connection(target[0].port) as connection:
        rejection = connection.open("/etcdserverpb.KV/Put")
        connection.send_message(rejection, grpc_raw.field(1, b"key"), end=True)
        connection.wait(lambda: rejection.over)
    assert b"ROLE_STANDBY" in base64.b64decode(rejection.headers["grpc-status-details-bin"])
    assert "standby" in target[0].request("PUT", "/v2/keys/a").text
    assert [target[0].request("GET", path).status for path in ("/readyz", "/readyz/primary")] == [200, 503]
    assert pair.source[0].request("GET", "/readyz/primary").status == 200
    assert "rejects writes: fairlead: this cluster is a standby" in target.ctl("endpoint", "health").stderr
    target.ctl("snapshot", "save", work / "standby.db")
    assert "Replication: standby, timeline" in target.ctl("status").stdout
    assert "standby, timeline" in target.ctl("doctor", code=None).stdout
    assert json.loads(target.ctl("status", "-w=json").stdout)["replication"]["lagRevisions"] == 0


def test_switchover_and_back_keeps_writes_watches_and_locks(work):
    a, b = start(work, "a", 3), start(work, "b", 3)
    Pair(a, b).replicate()
    members = [*a, *b]

    def client(name, *args):
        return Process(work / f"{name}.log", programs.FAIRLEADCTL, f"--endpoints={a.endpoints},{b.endpoints}", *args).spawn()

    holder = client("holder", "lock", "--ttl=30", "job")
    holder.wait_for_log("^job/")
    waiter, watch = client("waiter", "lock", "--ttl=30", "job"), client("watch", "watch", "--prefix", "w/", "--rev=1")
    with writing(lambda n: int(members[n % 6].put(f"w/{n}", "v")["header"]["revision"])) as acknowledged:
        for source, target in (a, b), (b, a):
            assert "is now the primary" in Pair(source, target).run("switchover", "--yes").stdout
            assert "is already the primary" in Pair(source, target).run("switchover", "--yes").stdout
            assert "demoted" in source.ctl("get", "w/0", code=1).stderr
            assert not Pair(target, source).replicate().lines("seeding")
            wait_for_more(acknowledged)
    Pair(a, b).assert_equal()
    stored = {kv["key"]: kv["mod_revision"] for kv in read(a)["kvs"]}
    assert {n: stored.get(b64(f"w/{n}")) for n in acknowledged} == acknowledged
    watch.wait_for_log(f"^w/{max(acknowledged)}$")
    assert [n for n in (int(line[2:]) for line in watch.lines("^w/")) if n in acknowledged] == list(acknowledged)
    assert holder.running() and not waiter.lines("^job/")
    holder.stop()
    waiter.wait_for_log("^job/")


@pytest.mark.parametrize("threads", [0, 1])
def test_a_demotion_sends_goaway_and_ends_waiting_calls(pair, threads):
    member = pair.source[0].restart(f"--fairlead-io-threads={threads}")
    pair.replicate()
    member.call("lock/lock", {"name": b64("job")})
    address = "127.0.0.1", member.port
    with socket.create_connection(address, 60) as idle, socket.create_connection(address, 60) as waiting:
        idle.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
        waiting.sendall(b'POST /v3/lock/lock HTTP/1.1\r\nHost: a\r\nContent-Length: 15\r\n\r\n{"name":"am9i"}')
        wait_for("the second candidate", lambda: read(pair.source)["count"] == 3)
        pair.run("switchover", "--yes")
        assert b"\0\0\x08\x07\0\0\0\0\0" in idle.makefile("rb").read()
        assert b"was demoted" in waiting.makefile("rb").read()


def test_a_switchover_asks_first_and_has_a_dry_run(pair):
    assert "run 'replicate' first" in pair.error("switchover", "--yes")
    replicator = pair.replicate()
    assert "nothing was changed" in pair.run("switchover", "--dry-run").stdout
    assert "pass --yes" in pair.error("switchover")
    pair.run("switchover", input="n\n", code=1)
    pair.run("switchover", "--abort")
    assert (role(pair.source), role(pair.target)) == ("primary", "standby")
    pair.run("switchover", input="y\n")
    assert replicator.wait() == 0
    assert "cannot abort" in pair.error("switchover", "--abort", "--force")


def test_an_abort_without_the_target_needs_force(pair):
    pair.replicate()
    pair.run("switchover", "--yes")
    pair.target.kill()
    assert "add --force" in pair.error("switchover", "--abort", "--command-timeout=1s")
    pair.run("switchover", "--abort", "--force", "--command-timeout=3s")
    assert int(pair.source[0].put("key", "again")["header"]["revision"]) > 1_000_000_000


def test_two_replicators_and_two_switchovers(pair):
    first, second = pair.replicate(), pair.spawn("replicate")
    wait_for("one of them to wait", lambda: first.lines("another replicator") + second.lines("another replicator"))
    first.kill()
    pair.source[0].put("key", "second")
    pair.assert_equal()
    assert [process.wait() for process in [pair.spawn("switchover", "--yes") for _ in range(2)]] == [0, 0]
    assert (role(pair.source), role(pair.target)) == ("demoted", "primary")


def test_wrong_pairs_are_rejected(pair, work):
    other = start(work, "c")
    assert "same cluster" in Pair(other, other).error("replicate")
    assert "already has data" in Pair(pair.target, pair.source).error("replicate")
    pair.replicate().stop()
    assert "swapped" in Pair(pair.target, pair.source).error("replicate")
    assert "not copied from this source" in Pair(other, pair.target).error("replicate")
    assert "--endpoints needs" in fairleadctl("promote", "--endpoints=", code=128).stderr
    assert "--to needs" in fairleadctl("replicate", f"--from={other.endpoints}", code=128).stderr
    assert read(pair.target)["kvs"] == read(pair.source)["kvs"]


@pytest.mark.parametrize("how", ["snapshot", "directory"])
def test_a_restored_source_is_rejected(pair, work, how):
    member = pair.source[0]
    replicator = pair.replicate()
    member.ctl("snapshot", "save", work / "old.db")
    member.stop()
    shutil.copytree(member.data, work / "directory")
    fairleadctl(
        "snapshot",
        "restore",
        work / "old.db",
        f"--data-dir={work / 'snapshot'}",
        f"--name={member.name}",
        f"--initial-cluster={member.initial_cluster}",
        f"--initial-advertise-peer-urls={member.peer_url}",
    )
    member.start().put("key", "only on the standby")
    pair.assert_equal()
    before = read(pair.target)["kvs"]
    replicator.stop()
    member.data = work / how
    member.restart()
    for number in range(30):
        member.put("key", str(number))
    assert "restored or replaced" in pair.error("replicate")
    assert read(pair.target)["kvs"] == before


def test_a_standby_is_seeded_again_after_a_compaction(pair):
    member = pair.source[0]
    for key in "kept", "deleted":
        member.put(key, "v")
    pair.replicate().kill()
    member.put("key", "second")
    member.ctl("del", "deleted")
    compact(pair.source)
    assert pair.replicate().lines("seeding the target again")
    pair.assert_equal()
    assert read(pair.target)["kvs"] == read(pair.source)["kvs"]


def test_revisions_larger_than_a_request(pair):
    pair.target[0].restart("--max-request-bytes=16384")
    pair.replicate()
    pair.source[0].put("large", secrets.token_bytes(1 << 20))
    for batch in range(100):
        pair.source[0].call("kv/txn", {"success": [{"request_put": {"key": b64(f"many/{batch}/{n:0100}")}} for n in range(120)]})
    assert pair.source.ctl("del", "--prefix", "many/").stdout == "12000\n"
    pair.assert_equal()


def test_a_target_with_a_smaller_quota(pair):
    def grow():
        for number in range(3):
            pair.source[0].put(f"large{number}", b"x" * 1_000_000)

    grow()
    pair.target[0].restart("--quota-backend-bytes=1000000")
    assert "raise its --quota-backend-bytes" in pair.error("replicate")
    pair.target[0].restart("--quota-backend-bytes=4000000")
    replicator = pair.replicate()
    assert replicator.lines("warning: the target's quota")
    grow()
    replicator.wait_for_log("database space exceeded")
    assert "has an alarm" in pair.error("switchover", "--yes")
    pair.target.stop()
    pair.target[0].spawn("--fairlead-auto-disarm-delay=1s").ready()
    pair.assert_equal()


def test_forced_promotion_and_the_return_of_the_old_primary(pair):
    source, target = pair.source, pair.target
    replicator = pair.replicate()
    Process(source.work / "holder.log", programs.FAIRLEADCTL, *source.client_flags(), "lock", "--ttl=8", "job").spawn().wait_for_log("job/")
    pair.assert_equal()
    with replicator.paused():
        time.sleep(0.5)
        source[0].put("key", "lost")
        source.kill()
    assert "may be missing" in target.ctl("promote", code=1).stdout
    assert role(target) == "standby" and read(target)["count"] == 2
    assert "is now the primary" in target.ctl("promote", "--force").stdout
    assert "is already the primary" in target.ctl("promote", "--force").stdout
    assert target[0].get("key") == "first"
    assert "compacted" in target.ctl("get", "key", "--rev=4", code=1).stderr
    wait_for("the lease to expire", lambda: read(target)["count"] == 1)
    source.start()
    assert replicator.wait() == 0
    assert role(source) == "demoted"
    assert "save a snapshot of the target" in Pair(target, source).error("replicate")
    source.ctl("snapshot", "save", source.work / "old.db")


def test_delay_and_a_partition(pair):
    link = Link([pair.source[0].port], delay=0.05)
    pair.flags[0] = f"--from={link.address}"
    replicator = pair.replicate("--command-timeout=2s")
    link.up.clear()
    pair.source[0].put("key", "during the partition")
    replicator.wait_for_log("timed out; retrying")
    wait_for("the lag to grow", lambda: pair.target[0].metrics()["fairlead_replication_lag_seconds"] > 2)
    link.up.set()
    pair.assert_equal()
    pair.run("switchover", "--yes")


def test_the_replicator_keeps_its_access_when_the_users_are_replaced(pair):
    passwords = secrets.token_hex(8), secrets.token_hex(8)
    enable_auth(pair.source, passwords[0])
    enable_auth(pair.target, passwords[1])
    root = f"--user=root:{passwords[0]}"
    pair.source.ctl(root, "user", "add", f"guest:{passwords[0]}")
    assert "root role" in pair.error("replicate")
    pair.flags.append(f"--to-user=root:{passwords[1]}")
    assert "permission denied" in pair.error("replicate", f"--from-user=guest:{passwords[0]}")
    pair.flags.append(f"--from-user=root:{passwords[0]}")
    usage = pair.error("replicate", f"--password={passwords[0]}", "--mistyped")
    assert "--to-user" in usage and not any(password in usage for password in passwords)
    pair.replicate()
    pair.source.ctl(root, "put", "key", "second")
    pair.assert_equal(root)
    pair.run("switchover", "--yes")


def test_users_that_would_lock_out_the_replicator_are_not_copied(work, pki):
    root = pki.issue("root")
    source = start(work, "a", tls=root, flags=root.client_auth_flags())
    enable_auth(source, secrets.token_hex(8))
    target = start(work, "b")
    assert "lock out the replicator" in Pair(source, target, *root.client_flags()).error("replicate")
    assert "being seeded" in target.ctl("snapshot", "save", work / "partial.db", code=None).stderr
    assert "never had a complete copy" in target.ctl("promote", "--force", code=1).stderr
    target.stop()
    assert "being seeded" in fairleadctl("snapshot", "save", work / "partial.db", f"--data-dir={target[0].data}", code=None).stderr


def test_a_response_without_a_status_is_retried(work):
    """etcd can send such a response while it shuts down."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        command = Process(
            work / "promote.log",
            programs.FAIRLEADCTL,
            "promote",
            "--command-timeout=60s",
            f"--endpoints=127.0.0.1:{listener.getsockname()[1]}",
        ).spawn()
        with listener.accept()[0] as connection, connection.makefile("rb") as frames:
            frames.read(24)  # the preface
            connection.sendall(b"\0\0\0\4\0\0\0\0\0")  # SETTINGS
            while (header := frames.read(9))[3] != 1:
                frames.read(int.from_bytes(header[:3], "big"))
            connection.sendall(b"\0\0\1\1\5" + header[5:] + b"\x88")  # HEADERS with only :status 200, which end the stream
            command.wait_for_log("retrying")


def test_promotions_can_be_limited_to_a_timeline_and_a_lost_source(pair):
    pair.replicate().stop()
    promote = "promote", "--force", f"--from={pair.source.endpoints}"
    assert "nothing was changed" in pair.error("switchover", "--yes", "--timeline=abc")
    assert "the source responds" in pair.target.ctl(*promote, code=1).stderr
    pair.source.stop()
    pair.target.ctl(*promote)
    fence = pair.spawn("replicate", "--fence-only")
    pair.source.start()
    assert fence.wait() == 0 and role(pair.source) == "demoted"


def test_a_switchover_fails_if_its_source_rejects_the_login(work):
    rehearsal = Pair(start(work, "rehearsal"), start(work, "target"))
    rehearsal.replicate()
    rehearsal.run("switchover", "--yes")
    production = start(work, "production")
    enable_auth(production, secrets.token_hex(8))
    assert "authentication failed" in Pair(production, rehearsal.target, "--from-user=root:wrong").error("switchover", "--yes")


def test_promote_does_not_warn_about_its_endpoints(member):
    assert "no effect" not in member.ctl("promote", code=None).stderr

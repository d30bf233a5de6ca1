"""Continuous backup: `snapshot archive`, and restores, rollbacks and standbys from an archive."""

import collections
import datetime
import os
import random
import re
import secrets
import shutil
import time

import pytest
from archives import Archive
from backup_support import Bucket, fails, save, snapshot
from harness import Cluster, Member, b64, free_port, programs, request, wait_for

EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}


@pytest.fixture
def archive(work):
    return Archive(work, Member(work).start())


def keys_of(member, **options):
    return member.call("kv/range", EVERYTHING | options).get("kvs", [])


def metadata_of(member):
    leases = [lease["ID"] for lease in member.call("lease/leases").get("leases", [])]
    ttls = {lease: member.call("lease/timetolive", {"ID": lease})["grantedTTL"] for lease in leases}
    users = {name: member.call("auth/user/get", {"name": name}).get("roles") for name in member.call("auth/user/list").get("users", [])}
    # A key that is newer than the consistent point brings its lease along, with the default TTL.
    return (
        {lease: ttl for lease, ttl in ttls.items() if ttl != "60"},
        users,
        member.call("auth/role/list").get("roles"),
        member.request("GET", "/v2/keys/?recursive=true&sorted=true").json(),
    )


def random_write(rng, member, number, metadata):
    leases, users = list(metadata[0]), list(metadata[1])
    first, second = (b64(f"k{n:02}") for n in sorted(rng.sample(range(30), 2)))
    put = {"key": second, "value": b64(str(number)), "lease": rng.choice([0, 0, *leases[:2]])}
    calls = [("kv/put", put)] * 6 + [
        ("kv/txn", {"success": [{"requestDeleteRange": {"key": first, "range_end": second}}, {"requestPut": put}]}),
        ("lease/grant", {"TTL": 1000 + number}),
        ("auth/role/add", {"name": f"r{number}"}),
        ("v2", {}),
        ("auth/user/add", {"name": f"u{number}", "options": {"no_password": True}}),
    ]
    calls += [("lease/revoke", {"ID": lease}) for lease in leases[:1]] + [("auth/user/delete", {"name": name}) for name in users[:1]]
    calls += [("auth/user/grant", {"user": name, "role": "root"}) for name in users[-1:]]
    method, body = rng.choice(calls)
    if method == "v2":
        member.request("PUT", f"/v2/keys/d{number % 3}/k{number % 5}", form={"value": number}).check()
    else:
        member.call(method, body)


State = collections.namedtuple("State", "begin revision compacted keys metadata")


def random_history(rng, archive):
    """Returns the source's state after each write."""
    cluster, states, compacted = archive.source, [], 1
    archiver, leader = archive.start("--base-interval=4s"), cluster.leader()
    for number in range(500):
        begin = time.time() if states else 0
        if number % 60 == 59:
            archive.wait_for(states[-1].revision)
            compacted = rng.randint(compacted + 1, states[-1].revision)
            leader.call("kv/compaction", {"revision": compacted})
        elif states:
            random_write(rng, leader, number, states[-1].metadata)
        states.append(State(begin, int(leader.status()["header"]["revision"]), compacted, keys_of(leader), metadata_of(leader)))
        if rng.random() < 0.02:
            archiver.kill()
            archiver = archive.start("--base-interval=4s", wait=False)
        if number % 150 == 100:
            leader.kill()
            leader.start()
            leader = cluster.leader()
        time.sleep(0.02)
    archive.wait_for(states[-1].revision)
    archiver.stop()
    return states


def seconds_of(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def test_restores_to_random_points_match_the_source(work):
    seed = int(os.environ.get("FAIRLEAD_SEED", random.randrange(1 << 30)))
    print(f"FAIRLEAD_SEED={seed}")
    rng, archive = random.Random(seed), Archive(work, Cluster(work).start())
    states = random_history(rng, archive)
    by_revision, windows = {state.revision: state for state in states}, archive.spans()
    snapshot("verify", archive.url, archive.key_flag)
    for number in range(100):
        window = rng.choice(windows)
        revision = rng.randint(window["firstRevision"], window["lastRevision"])
        moment = datetime.datetime.fromtimestamp(rng.uniform(seconds_of(window["from"]), seconds_of(window["to"])), datetime.UTC)
        member, result = archive.restore(f"--to-rev={revision}" if number % 2 else f"--to-time={moment.isoformat()}")
        with member:
            state, point = by_revision[result["revision"]], seconds_of(result["created"])
            assert keys_of(member) == state.keys and member.status()["header"]["revision"] == str(state.revision)
            earlier = rng.randint(int(max(1, int(member.call("maintenance/hashkv")["compact_revision"]))), state.revision)
            assert keys_of(member, revision=earlier) == by_revision[earlier].keys
            assert keys_of(member, revision=state.compacted) == by_revision[state.compacted].keys
            assert metadata_of(member) in [
                s.metadata for s in states if s.revision == result["metadataRevision"] and s.begin <= point + 0.001
            ]
        if number % 2:
            assert state.revision == revision
        else:
            assert point <= moment.timestamp() >= min(s.begin for s in states if s.revision == state.revision) - 0.001
        shutil.rmtree(member.data)


@pytest.mark.parametrize("fault", ["missing", "truncated", "flipped", "duplicated", "foreign", "other-key"])
def test_damage_names_the_last_point_and_is_healed(archive, work, fault):
    other = Archive(work, Member(work, "other").start() if fault == "foreign" else archive.source)
    with archive.start(), other.start():
        for number in range(4):
            archive.put(f"key{number}")
            other.put("other")
    files = sorted(archive.url.rglob("*.changes"))
    victim, data = files[2], files[2].read_bytes()
    victim.write_bytes(
        {"truncated": data[:-1], "flipped": data[:50] + bytes([data[50] ^ 1]) + data[51:], "duplicated": files[1].read_bytes()}.get(
            fault, next(other.url.rglob(victim.name)).read_bytes()
        )
    )
    if fault == "missing":
        victim.unlink()
    message = archive.refuses("Damaged")
    assert victim.stem in message
    fails(work, "Damaged", "verify", archive.url, archive.key_flag)
    last = int(re.search(r"--to-rev (\d+)", message)[1])
    for flag in f"--to-rev={last}", "--skip-damaged":
        assert keys_of(archive.restore(flag)[0]) == keys_of(archive.source, revision=last)
    with archive.start() as archiver:
        archiver.wait_for_log("the base backup is complete")
    archive.assert_current()


def test_bad_input_is_refused(archive, work):
    archive.url.mkdir()
    archive.refuses("NotFound", "--to-rev=1")
    with archive.start():
        archive.put("key")
    window = archive.spans()[0]
    for flag in "--to-time=1h ago", "--to-time=2999-01-01T00:00:00+01:00", "--to-rev=3", "--timeline=abc":
        assert f"{window['from']} to {window['to']}" in archive.refuses("InvalidArgument", flag)
    assert "zone" in archive.refuses("InvalidArgument", "--to-time=2026-01-01T00:00:00")
    for flags in ["--to-time="], ["--to-rev=0"], ["--to-rev=2", "--to-time=1s ago"]:
        archive.refuses("InvalidArgument", *flags)
    archive.refuses("WrongKey", Archive(work, None).key_flag, "--skip-damaged")
    for flag in "--to=", "--name=a/b", "--recovery-window=0s", "--encryption-key-file=", "--listen-metrics=x":
        fails(work, "InvalidArgument", "archive", *archive.source.client_flags(), f"--to={archive.url}", flag)


def test_the_newer_of_the_archive_and_a_snapshot_is_restored(archive):
    save(archive.source, archive.url, "--name=prod")
    with archive.start():
        archive.source.put("key", "archived at the stop")
    archive.assert_current()
    archive.source.put("key", "only in the snapshot")
    save(archive.source, archive.url, "--name=prod")
    archive.assert_current()


def test_a_new_key_starts_a_generation(archive):
    for value in "old", "new":
        archive.key.write_text(secrets.token_hex(32))
        with archive.start():
            archive.put("key", value)
    assert "only its checksums" in snapshot("verify", archive.url, archive.key_flag).stderr
    archive.assert_current()


def test_a_failing_store_and_denied_deletions_lose_nothing(work):
    bucket, fault, port = Bucket(work), [None], free_port()
    archive = Archive(work, Member(work).start(), "s3://backups/x", bucket.env)

    def metric(name):
        return float(re.search(rf"^fairlead_archive_{name} (.*)", request("GET", f"http://127.0.0.1:{port}/metrics").text, re.M)[1])

    def inject(incoming):
        return (403, "AccessDenied") if incoming.command == "DELETE" else fault[0] if incoming.command == "PUT" else None

    with bucket.proxy(inject) as env, archive.start(f"--listen-metrics=127.0.0.1:{port}", env=env) as archiver:
        for response in (503, "SlowDown"), (507, "XMinioStorageFull"), "lost":
            fault[0] = response
            archive.source.ctl("compaction", archive.source.put("key", str(fault))["header"]["revision"])
            wait_for("the lag to grow", lambda: metric("lag_seconds") > 1.5 and metric("queued_bytes") > 0)
            fault[0] = None
            archive.put("after")
        archiver.wait_until("a merge", lambda: archive.put("more") and "AccessDenied" in archiver.log())
    assert len(archive.spans()) == 1
    archive.assert_current()


def test_a_gap_is_listed_and_expires(archive):
    with archive.start():
        archive.put("before")
    for command in "put missed 1", "del before", "put missed 2", "compaction 5":
        archive.source.ctl(*command.split())
    with archive.start():
        archive.put("after")
    assert [(gap["firstRevision"], gap["lastRevision"] >= 5) for gap in archive.spans("gap")] == [(2, True)]
    archive.refuses("InvalidArgument", "--to-rev=4")
    assert "remove" not in snapshot("prune", archive.url, "--name=prod", "--recovery-window=1h").stdout
    with archive.start("--recovery-window=1s") as archiver:
        archiver.wait_until("the first generation to expire", lambda: archive.put("more") and len(archive.spans()) == 1)
    archive.assert_current()


def test_two_archivers_and_kills_keep_one_chain(archive):
    archivers = [archive.start(), archive.start()]
    wait_for("a conflict", lambda: archive.put("key") and any("another archiver" in one.log() for one in archivers))
    for number in range(40):
        archive.source.put(f"key{number}", os.urandom(50_000))
        time.sleep(random.uniform(0, 0.3))
        archivers[number % 2].kill()
        archivers[number % 2] = archive.start(wait=False)
    archivers[0].kill()
    archive.put("last")
    wait_for("a merge", lambda: archive.put("more") and not list(archive.url.rglob("0000000001.changes")))
    assert len(archive.spans()) == 1
    snapshot("verify", archive.url, archive.key_flag)
    archive.assert_current()


def test_a_restore_of_a_restore(archive):
    with archive.start():
        archive.put("key", "kept")
        archive.put("key", "abandoned")
    archive.source = archive.restore("--to-rev=2")[0]
    with archive.start():
        archive.put("key", "second")
        for value in "abc":
            archive.source.ctl("put", "limited", value, "--keep-versions=1")
    assert "--timeline" in archive.refuses("InvalidArgument", "--to-rev=3")
    restored = [archive.restore("--to-rev=3", f"--timeline={span['timeline']}")[0].get("key") for span in archive.spans()]
    assert restored == ["abandoned", "second"]
    archive.assert_current()
    member = archive.restore("--bump-revision=1000", "--mark-compacted")[0]
    assert (member.get("limited"), member.status()["header"]["revision"]) == ("c", "1006")


@pytest.mark.parametrize("version", ["3.4", "3.7"])
def test_etcd_with_auth_as_the_source(work, version):
    archive, root = Archive(work, Member(work, program=programs.etcd(version=version)).start()), f"--user=root:{secrets.token_hex(8)}"
    for command in "put old 1", "put old 2", "compaction 3", f"user add {root[7:]}", "user grant-role root root", "auth enable":
        archive.source.ctl(*command.split())
    for value in "first", "second":
        with archive.start(root):
            archive.source.ctl(root, "put", "key", value)
    member = archive.restore("--to-rev=4")[0]
    assert member.ctl(root, "get", "", "--prefix").stdout == "key\nfirst\nold\n2\n" and member.ctl("get", "key", code=1)
    assert [span["lastRevision"] for span in archive.spans()] == [5]


def test_a_prefix_is_restored_after_a_compaction(archive):
    source = archive.source
    with archive.start():
        for command in "put p/a 1", "put p/b 1", "put p/same 1", "del p/a", "put p/b 2", "put p/c 2", "put q 2", "compaction 8":
            source.ctl(*command.split())
    rollback = "rollback", "--prefix=p/", f"--from-archive={archive.url}", archive.key_flag, "--to-rev=4"
    assert source.ctl(*rollback, input="n\n", code=1).stdout == 'To add: 1 key: "p/a"\nTo change: 1 key: "p/b"\nTo delete: 1 key: "p/c"\n'
    assert "2 put, 1 deleted, 1 unchanged" in source.ctl(*rollback, "--yes").stdout
    assert source.ctl("get", "", "--prefix").stdout.split() == ["p/a", "1", "p/b", "1", "p/same", "1", "q", "2"]
    assert "0 put, 0 deleted" in source.ctl(*rollback).stdout


def test_rollback_and_status_use_the_clusters_own_timeline(archive, work):
    source, port = archive.source, free_port()
    other = Archive(work, Member(work, "other").start(), archive.url)
    other.key_flag = archive.key_flag
    with archive.start(f"--listen-metrics=127.0.0.1:{port}") as archiver:
        archive.put("key", "own")
        with other.start():
            other.put("key", "foreign")
        end = archive.spans()[-1]["to"]
        archiver.wait_until(
            "a later time",
            lambda: (
                source.put("key", "wrong")
                and seconds_of(request("GET", f"http://127.0.0.1:{port}/status").json().get("lastRecoverableTime", end)) > seconds_of(end)
            ),
        )
    for flag in "--to-rev=2", f"--to-time={end}":
        source.ctl("rollback", "--prefix=key", f"--from-archive={archive.url}", archive.key_flag, flag, "--yes")
        assert source.get("key") == "own"


def test_a_standby_follows_the_archive_across_generations_and_gaps(archive, work):
    source, standby = archive.source, Member(work, "standby").start()

    def follow():
        return archive.spawn("replicate", f"--from-archive={archive.url}", f"--to={standby.url}")

    def write_and_compare(name):
        source.ctl("user", "add", name, "--no-password")
        source.ctl("lease", "grant", 900)
        archive.put(name)
        replicator.wait_until("equal keys", lambda: keys_of(standby, serializable=True) == keys_of(source))
        replicator.wait_until("equal metadata", lambda: metadata_of(standby) == metadata_of(source))

    replicator = follow()
    with archive.start("--base-interval=1s"):
        for number in range(6):
            write_and_compare(f"user{number}")
            if number == 3:
                replicator.kill()
                replicator = follow()
    assert len(archive.spans()) > 1
    for command in "del user1", "user delete user2", "put a b", "put a c", "compaction 10":
        source.ctl(*command.split())
    with archive.start():
        write_and_compare("last")
    standby.ctl("promote", "--force")
    assert replicator.wait() == 0 and standby.put("new", "write")

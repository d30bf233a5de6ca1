#!/usr/bin/env python3
"""`fairleadctl put --keep-versions` on real members, beside stock clients: quota, kills, a joining member, snapshots.

ETCD_BIN has etcd, etcdctl and etcdutl, FAIRLEAD_BIN has fairlead and fairleadctl."""

import concurrent.futures
import json
import re
import secrets
import shutil
import subprocess
import threading
import urllib.request

from doctor_test import CTL, ENV, ETCDCTL, b64, cluster, pour
from pair import etcd_binary, free_port, run_tests, tests_of, wait_for

COMPACTED = "required revision has been compacted"


def ok(done):
    assert done.returncode == 0, (done.args, done.stdout, done.stderr)
    return done.stdout


def refused(done, text):
    assert done.returncode != 0 and text in done.stderr, (done.args, done.returncode, done.stdout, done.stderr)


def metric(c, member, name):
    with urllib.request.urlopen(c.clients[member] + "/metrics", timeout=60) as reply:
        return float(re.search(rf"^{name} (\S+)$", reply.read().decode(), re.M)[1])


def wait_for_level(c):
    wait_for(lambda: all(metric(c, m, "fairlead_feature_level") >= 4 for m in range(len(c.clients))), 60, "feature level 4")


def put(c, key, value, *flags, tool=CTL):
    """Its revision."""
    return json.loads(ok(c.run(["put", key, value, "-w", "json", *flags], tool=tool)))["header"]["revision"]


def get(c, member, revision, *words):
    return c.run(["get", *words, f"--rev={revision}", "--print-value-only"], c.clients[member], ETCDCTL)


def write_hot(c, count, size):
    pour(c.clients[0], count, lambda i: json.dumps({"key": b64("hot"), "value": b64(f"{i:{size}}")}))


def kill(c, *members):
    for m in members:
        c.processes[m].kill()
        c.processes[m].wait()


def restart(c, *members):
    for m in members:
        c.start(m, "existing")
    c.wait_until_healthy()


def restore(c, tool, snapshot):
    """In the place of the only member."""
    kill(c, 0)
    shutil.rmtree(f"{c.work}/m0")
    ok(subprocess.run([tool, "snapshot", "restore", snapshot, "--data-dir", f"{c.work}/m0", "--name", "m0",
                       "--initial-cluster", c.initial(), "--initial-cluster-token", c.token, "--initial-advertise-peer-urls", c.peers[0]],
                      capture_output=True, text=True, timeout=120, env=ENV))
    restart(c, 0)


def test_a_hot_key_fills_neither_the_quota_nor_the_disk():
    with cluster(1, flags=["--quota-backend-bytes", str(8 << 20)]) as c:
        wait_for_level(c)
        cold = put(c, "cold", "old")
        put(c, "cold", "new")
        put(c, "hot", "first", "--keep-versions", "3")
        write_hot(c, 1000, 100_000)  # twelve times the quota
        assert ok(c.run(["alarm", "list"])) == ""
        wait_for(lambda: metric(c, 0, "fairlead_keep_versions_dropped_total") == 998, 60, "the trimming")
        assert metric(c, 0, "fairlead_keep_versions_keys") == 1
        status = json.loads(ok(c.run(["endpoint", "status", "-w", "json"])))[0]["Status"]
        assert status["dbSizeInUse"] < 400_000 and status["dbSize"] < 40 << 20, status
        newest = status["header"]["revision"]
        assert ok(get(c, 0, newest - 2, "hot")).strip() == "997"
        refused(get(c, 0, newest - 3, "hot"), COMPACTED)
        refused(get(c, 0, cold, "", "--prefix"), COMPACTED)
        assert ok(get(c, 0, cold, "cold")) == "old\n"
        refused(c.run(["watch", "hot", f"--rev={newest - 3}"], tool=ETCDCTL), COMPACTED)

        put(c, "hot", "free", "--keep-versions=0")
        write_hot(c, 5, 1)
        assert ok(get(c, 0, newest - 2, "hot")).strip() == "997"


def test_members_agree_through_kills_and_a_join():
    with cluster(3, flags=["--corrupt-check-time=1s"]) as c:
        wait_for_level(c)
        put(c, "hot", "before the limit")
        put(c, "hot", "first", "--keep-versions=2")
        kill(c, 2)
        write_hot(c, 50, 1000)
        restart(c, 2)
        writing = threading.Event()
        writing.set()

        def write():
            while writing.is_set():
                write_hot(c, 20, 1000)

        def checks():
            return sum(metric(c, m, "fairlead_hash_checks_total") for m in range(3))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                before = checks()
                wait_for(lambda: checks() > before, 180, "a comparison of hashes under writes")
            finally:
                writing.clear()
            writer.result()
        assert sum(metric(c, m, "fairlead_hash_mismatches_total") for m in range(3)) == 0
        kill(c, 0, 1, 2)
        restart(c, 0, 1, 2)
        restart(c, c.add())
        kept = put(c, "hot", "kept", tool=ETCDCTL)
        put(c, "hot", "newest", tool=ETCDCTL)
        for m in range(4):
            assert ok(get(c, m, kept, "hot")) == "kept\n"
            refused(get(c, m, kept - 1, "hot"), COMPACTED)
            wait_for(lambda m=m: metric(c, m, "fairlead_keyspace_revisions") == 2, 60, "the trimming")
        hashes = json.loads(ok(c.run(["endpoint", "hashkv", "-w", "json"], tool=ETCDCTL)))
        assert len(hashes) == 4 and len({h["HashKV"]["hash"] for h in hashes}) == 1, hashes
        assert ok(c.run(["alarm", "list"])) == ""
        kill(c, 3)
        offline = subprocess.run([CTL, "hashkv", f"{c.work}/m3", "-w", "json"], capture_output=True, text=True, timeout=120, env=ENV)
        assert json.loads(ok(offline))["hash"] == hashes[0]["HashKV"]["hash"]


def test_a_snapshot_has_no_holes_and_carries_the_limit():
    with cluster(1) as c:
        wait_for_level(c)
        put(c, "cold", "1")
        put(c, "gone", "1", "--keep-versions=1")
        ok(c.run(["del", "gone"]))
        revisions = [put(c, "hot", str(i), "--keep-versions=2") for i in range(5)]
        saved, from_directory = f"{c.work}/saved.db", f"{c.work}/directory.db"
        ok(c.run(["snapshot", "save", saved], tool=ETCDCTL))
        kill(c, 0)
        ok(subprocess.run([CTL, "snapshot", "save", from_directory, "--data-dir", f"{c.work}/m0"],
                          capture_output=True, text=True, timeout=120, env=ENV))

        def has_the_snapshot():
            assert ok(get(c, 0, revisions[3], "", "--prefix")) == "1\n3\n"
            refused(get(c, 0, revisions[2], "hot"), COMPACTED)

        for snapshot in (saved, from_directory):
            restore(c, CTL, snapshot)
            has_the_snapshot()
            put(c, "hot", "5", tool=ETCDCTL)
            refused(get(c, 0, revisions[3], "hot"), COMPACTED)

        ours, c.binary = c.binary, etcd_binary()
        restore(c, etcd_binary("etcdutl"), saved)
        has_the_snapshot()
        refused(c.run(["put", "hot", "no", "--keep-versions=1"]), "nothing was written")
        assert ok(get(c, 0, 0, "hot")) == "4\n"
        # etcd carries the limit along, also that of a key which it deletes.
        ok(c.run(["del", "hot"]))
        ok(c.run(["snapshot", "save", saved], tool=ETCDCTL))
        c.binary = ours
        restore(c, CTL, saved)
        revisions = [put(c, "hot", str(i)) for i in range(4)]
        assert ok(get(c, 0, revisions[0], "hot")) == "0\n"


def test_a_backup_with_v3_carries_the_limit():
    with cluster(1) as c:
        wait_for_level(c)
        put(c, "lifted", "0", "--keep-versions=1")
        put(c, "lifted", "1", "--keep-versions=0")
        revisions = [put(c, "hot", str(i), "--keep-versions=2") for i in range(5)]
        ok(subprocess.run([CTL, "backup", "--data-dir", f"{c.work}/m0", "--backup-dir", f"{c.work}/backup", "--with-v3"],
                          capture_output=True, text=True, timeout=120, env={**ENV, "ETCDCTL_API": "2"}))
        kill(c, 0)
        shutil.rmtree(f"{c.work}/m0")
        shutil.move(f"{c.work}/backup", f"{c.work}/m0")
        restart(c, 0)
        assert ok(get(c, 0, revisions[3], "hot")) == "3\n"
        refused(get(c, 0, revisions[2], "hot"), COMPACTED)
        put(c, "hot", "5", tool=ETCDCTL)
        refused(get(c, 0, revisions[3], "hot"), COMPACTED)
        put(c, "lifted", "2")
        assert ok(get(c, 0, revisions[4], "lifted")) == "1\n"


def test_mistakes_are_refused():
    with cluster(1) as c:
        wait_for_level(c)
        refused(c.run(["put", "k", "v", "--keep-versions=-1"]), "a number of revisions")
        refused(c.run(["put", "k", "v", "--keep-versions=many"]), "invalid argument")
        for many in (10_001, 65_537, 1 << 40):
            refused(c.run(["put", "k", "v", f"--keep-versions={many}"]), "at most 10000")
        refused(c.run(["put", "k", "--ignore-value", "--keep-versions=1"]), "key not found")
        refused(subprocess.run([CTL, "--endpoints", c.clients[0], "txn"], input="\nput k v --keep-versions=1\n\n\n",
                               capture_output=True, text=True, timeout=120, env=ENV), "keep-versions")
        root, writer = f"root:{secrets.token_hex()}", f"writer:{secrets.token_hex()}"
        for words in (f"user add {root}", "user grant-role root root", f"user add {writer}", "role add writer",
                      "role grant-permission writer readwrite k", "user grant-role writer writer", "auth enable"):
            ok(c.run(words.split()))
        refused(c.run(["put", "k", "v", "--keep-versions=1", f"--user={writer}"]), "permission denied")
        assert put(c, "k", "v", "--keep-versions=10000", f"--user={root}") == 2


def test_it_is_refused_until_all_members_were_seen():
    with cluster(1) as c:
        kill(c, 0)
        shutil.rmtree(f"{c.work}/m0")
        for _ in range(2):
            c.clients.append(f"http://127.0.0.1:{free_port()}")
            c.peers.append(f"http://127.0.0.1:{free_port()}")
            c.processes.append(None)
        c.start(0)
        c.start(1)
        wait_for(lambda: c.run(["put", "k", "v"], c.clients[0]).returncode == 0, 120, "two members of three")
        refused(c.run(["put", "k", "v", "--keep-versions=1"], c.clients[0]), "needs feature level 4")
        c.start(2)
        c.wait_until_healthy()
        wait_for_level(c)
        put(c, "k", "v", "--keep-versions=1")


if __name__ == "__main__":
    run_tests(tests_of(globals()))

"""Section 4: the v3 API with etcdctl."""

import json
import re
import secrets
import signal
import time

from clusters import (
    CLIENT_URLS,
    TLS_CLIENT,
    leader,
    member_id,
    metric,
    start_one,
    start_static,
    start_with_tls,
    status,
    table,
    wait_ready,
    watching,
)
from harness import wait_for
from machines import must_match

COMPACTED = "Error: etcdserver: mvcc: required revision has been compacted"


def puts(here, *pairs):
    here.run(" && ".join(f"etcdctl put {pair}" for pair in pairs))


def grant(here, line):
    """Sets $ID."""
    here.lab.variables["ID"] = must_match(here.out(line), r"lease ([0-9a-f]{16}) granted with TTL\(10s\)\n")[1]
    return here.lab.variables["ID"]


def test_put_get(lab, put, get, prefix, keys_only):
    here = start_one(lab)
    assert here.out(get) == ""
    assert here.out(put) == "OK\n"
    puts(here, "/c d", "outside e")
    assert here.out(get) == "/a\nb\n"
    assert here.out(prefix) == "/a\nb\n/c\nd\n"
    done = here.run(keys_only)
    assert done.out == "/a\n\n/c\n\n"
    assert "ETCDCTL_ENDPOINTS=[127.0.0.1:2379]\n" in done.err


def test_revision(lab, get):
    here = start_one(lab)
    assert "Error: etcdserver: mvcc: required revision is a future revision" in here.run(get, 1).err
    puts(here, "x old", "x new")
    assert here.out(get) == "x\nold\n"


def test_tls(lab, get):
    here = start_with_tls(lab)
    here.run(f"etcdctl {TLS_CLIENT} put foo bar")
    assert here.out(get) == "foo\nbar\n"
    without = get.replace("--cert client.crt --key client.key", "")
    assert not here.succeeds(f"ETCDCTL_COMMAND_TIMEOUT=2s ETCDCTL_DIAL_TIMEOUT=2s {without}"), "expected: no read without a certificate"


def test_watch(lab, watch, prefix, from_start):
    here = start_one(lab)
    puts(here, "foo old")
    of_key, of_prefix = watching(here, watch), watching(here, prefix)
    puts(here, "other x", "foo new", "food y")
    here.run("etcdctl del foo")
    deleted = "DELETE\nfoo\n\n"
    assert of_key.prints(deleted).out == "PUT\nfoo\nnew\n" + deleted
    assert of_prefix.prints(deleted).out == "PUT\nfoo\nnew\nPUT\nfood\ny\n" + deleted
    assert here.start(from_start).prints(deleted).out == "PUT\nfoo\nold\nPUT\nfoo\nnew\n" + deleted


def test_lease(lab, lease_grant, put):
    here = start_one(lab)
    watch = watching(here, "etcdctl watch --prefix foo -w json")
    began = time.monotonic()
    grant(here, lease_grant)
    assert [here.out(put), here.out(put.replace("foo", "foo2"))] == ["OK\n", "OK\n"]
    wait_for("the end of the lease", lambda: '"type":1' in watch.out and watch.out.endswith("\n"))
    assert time.monotonic() - began >= 10, "expected: no expiry before 10 s"
    assert [(event["type"], event["kv"]["mod_revision"]) for event in json.loads(watch.out.splitlines()[-1])["Events"]] == [(1, 4), (1, 4)]
    assert here.out("etcdctl get --prefix foo") == ""


def test_lease_keep_alive(lab, keep_alive, revoke):
    here = start_one(lab)
    lease = grant(here, "etcdctl lease grant 10")
    keeper = here.start(keep_alive)
    puts(here, "--lease=$ID kept1 a", "--lease=$ID kept2 b", "--lease=$(etcdctl lease grant 11 | cut -d ' ' -f 2) unkept c")
    wait_for("the end of a longer lease", lambda: not here.out("fairleadctl get unkept"))
    assert here.out("etcdctl get --prefix kept") == "kept1\na\nkept2\nb\n"
    assert here.out(revoke) == f"lease {lease} revoked\n"
    assert here.out("etcdctl get --prefix kept") == ""
    assert re.fullmatch(rf"(lease {lease} keepalived with TTL\(10\)\n){{2,}}lease {lease} expired or revoked\.\n", keeper.exits().out)


def test_txn(lab, txn):
    here = start_one(lab)
    puts(here, "user1 bad")
    typed = 'value("user1") = "bad"\n\nput user1 good\n\nget user1\n\n'
    prompts = "compares:\nsuccess requests (get, put, del):\nfailure requests (get, put, del):\n"
    assert here.run(txn, typed=typed).out == prompts + "SUCCESS\n\nOK\n"
    assert here.run(txn, typed=typed).out == prompts + "FAILURE\n\nuser1\ngood\n"


def test_compact(lab, compact, defrag):
    here = start_one(lab)
    puts(here, "x two", "x three", "x four")
    assert here.out(compact) == "compacted revision 3\n"
    assert COMPACTED in here.run("etcdctl get x --rev=2", 1).err
    assert re.fullmatch(r"Finished defragmenting etcd member\[127\.0\.0\.1:2379\]\. took \S+s\n", here.out(defrag))
    assert here.out("etcdctl get x --rev=3 && etcdctl get x") == "x\nthree\nx\nfour\n"


def start_waiter(here, line, prefix):
    second = here.start(line)
    wait_for("a second key", lambda: here.run(f"fairleadctl get --prefix {prefix} -w json").json["count"] == 2)
    return second


def test_lock(lab, lock):
    here = start_one(lab)
    first = here.start(lock).prints("\n\n")
    assert re.fullmatch(r"mutex/[0-9a-f]+\n\n", first.out)
    second = start_waiter(here, lock, "mutex/")
    wait_for("a waiter's watch", lambda: metric(here, "etcd_debugging_mvcc_watcher_total"))
    assert second.out == ""
    assert first.end_with(signal.SIGINT) == 0
    assert second.prints("\n\n").out == here.out("etcdctl get --prefix mutex/ --keys-only")
    assert second.out != first.out, "expected: a key of its own"


def test_elect(lab, elect, listen):
    here = start_one(lab)
    first = here.start(elect).prints("one\n")
    assert re.fullmatch(r"election/[0-9a-f]+\none\n", first.out)
    listener = here.start(listen).prints("one\n")
    second = start_waiter(here, elect.replace(" one", " two"), "election/")
    assert second.out == ""
    assert first.end_with(signal.SIGINT) == 0
    assert re.fullmatch(r"election/[0-9a-f]+\ntwo\n", second.prints("two\n").out)
    assert listener.prints("two\n").out == first.out + second.out


def test_auth(lab, add_root, grant_root, add_role, permit, add_user, grant_role, enable, put):
    here = start_one(lab)
    lab.variables["PASSWORD"] = secrets.token_hex(8)
    assert [here.out(line) for line in (add_root, grant_root, add_role, permit, add_user, grant_role, enable, put)] == [
        "User root created\n",
        "Role root is granted to user root\n",
        "Role app created\n",
        "Role app updated\n",
        "User alice created\n",
        "Role app is granted to user alice\n",
        "Authentication Enabled\n",
        "OK\n",
    ]
    assert "Error: etcdserver: permission denied" in here.run(put.replace("/app/", "/other/"), 1).err
    assert "Error: etcdserver: user name is empty" in here.run("etcdctl get /app/foo", 1).err
    assert "Error: etcdserver: authentication failed, invalid user ID or password" in here.run(put.replace("$PASSWORD", "wrong"), 2).err
    assert here.out("etcdctl --user root:$PASSWORD get --prefix /") == "/app/foo\nbar\n"


def test_endpoint(lab, endpoint_status, health):
    def without_election():
        n = leader(lab)
        printed = lab[0].out(endpoint_status)
        return (n, table(printed)) if leader(lab) == n else None

    start_static(lab)
    leading, (head, *rows) = wait_for("a table without an election meanwhile", without_election)
    assert head == [
        "ENDPOINT",
        "ID",
        "VERSION",
        "STORAGE VERSION",
        "DB SIZE",
        "IN USE",
        "PERCENTAGE NOT IN USE",
        "QUOTA",
        "IS LEADER",
        "IS LEARNER",
        "RAFT TERM",
        "RAFT INDEX",
        "RAFT APPLIED INDEX",
        "ERRORS",
        "DOWNGRADE TARGET VERSION",
        "DOWNGRADE ENABLED",
    ]
    assert len(rows) == 3
    for n, row in enumerate(sorted(rows)):
        assert row[:3] == [CLIENT_URLS[n], member_id(lab[0], f"infra{n}"), status(lab[n])["version"]]
        must_match(
            "|".join(row[3:]), rf"[\d.]+\|([\d.]+ [kM]?B\|){{2}}\d+%\|2\.1 GB\|{str(n == leading).lower()}\|false\|(\d+\|){{3}}\|\|false"
        )
    assert re.fullmatch(r"127\.0\.0\.1:2379 is healthy: successfully committed proposal: took = \S+s\n", lab[0].out(health))


def test_alarm(lab, alarm_list):
    here = wait_ready(lab[0].start("etcd --quota-backend-bytes 1048576")).machine
    assert here.out(alarm_list) == ""
    wait_for("a full quota", lambda: "database space exceeded" in here.run("head -c 400000 /dev/zero | fairleadctl put big", None).err)
    # Go's protobuf varies the number of spaces on purpose.
    must_match(wait_for("an alarm", lambda: here.out(alarm_list)), rf"memberID:{int(member_id(here, 'default'), 16)} +alarm:NOSPACE\n")


def test_move_leader(lab, move):
    start_static(lab)
    old = leader(lab)
    new = (old + 1) % 3
    lab.variables["ID"] = member_id(lab[0], f"infra{new}")
    assert lab[0].out(move) == f"Leadership transferred from {member_id(lab[0], f'infra{old}')} to {lab.variables['ID']}\n"
    wait_for("the new leader", lambda: leader(lab) == new)


def test_keep_versions(lab, put):
    here = start_one(lab)
    puts(here, "other old")
    assert here.out(put) == "OK\n"
    puts(here, "beat 2", "beat 3", "other new")
    assert COMPACTED in here.run("etcdctl get beat --rev=3", 1).err
    assert here.out("etcdctl get beat --rev=4 && etcdctl get beat && etcdctl get other --rev=2") == "beat\n2\nbeat\n3\nother\nold\n"


def test_rollback(lab, rollback):
    here = start_one(lab)
    puts(here, "/app/changed old", "/app/deleted old", "/app/changed new", "/app/added new", "/other new")
    here.run("etcdctl del /app/deleted")
    latest = here.out("etcdctl get --prefix /")
    done = here.run(rollback)
    undo = must_match(
        done.err + done.out, r"To undo: (fairleadctl rollback .*)\nRolled back to revision 3: 2 put, 1 deleted, 0 unchanged\.\n"
    )[1]
    assert here.out("etcdctl get --prefix /") == "/app/changed\nold\n/app/deleted\nold\n/other\nnew\n"
    here.run(undo)
    assert here.out("etcdctl get --prefix /") == latest

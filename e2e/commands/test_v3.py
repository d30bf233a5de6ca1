"""Section 4: the v3 API with etcdctl."""
import json
import secrets
import signal
import time

from clusters import CLIENT_URLS, TLS_CLIENT, leader, member_id, metric, one, one_with_tls, serves, status, table, three, watching
from lab import check, has, like, same, until

COMPACTED = "Error: etcdserver: mvcc: required revision has been compacted"


def puts(here, *pairs):
    here.run(" && ".join(f"etcdctl put {pair}" for pair in pairs))


def grant(here, line):
    """Sets $ID."""
    here.lab.variables["ID"] = like(here.out(line), r"lease ([0-9a-f]{16}) granted with TTL\(10s\)\n")[1]
    return here.lab.variables["ID"]


def test_put_get(lab, put, get, prefix, keys_only):
    here = one(lab)
    same(here.out(get), "")
    same(here.out(put), "OK\n")
    puts(here, "/c d", "outside e")
    same(here.out(get), "/a\nb\n")
    same(here.out(prefix), "/a\nb\n/c\nd\n")
    done = here.run(keys_only)
    same(done.out, "/a\n\n/c\n\n")
    has(done.err, "ETCDCTL_ENDPOINTS=[127.0.0.1:2379]\n")


def test_revision(lab, get):
    here = one(lab)
    has(here.run(get, 1).err, "Error: etcdserver: mvcc: required revision is a future revision")
    puts(here, "x old", "x new")
    same(here.out(get), "x\nold\n")


def test_tls(lab, get):
    here = one_with_tls(lab)
    here.run(f"etcdctl {TLS_CLIENT} put foo bar")
    same(here.out(get), "foo\nbar\n")
    without = get.replace("--cert client.crt --key client.key", "")
    check(not here.succeeds(f"ETCDCTL_COMMAND_TIMEOUT=2s ETCDCTL_DIAL_TIMEOUT=2s {without}"), "no read without a certificate")


def test_watch(lab, watch, prefix, from_start):
    here = one(lab)
    puts(here, "foo old")
    of_key, of_prefix = watching(here, watch), watching(here, prefix)
    puts(here, "other x", "foo new", "food y")
    here.run("etcdctl del foo")
    deleted = "DELETE\nfoo\n\n"
    same(of_key.prints(deleted).out, "PUT\nfoo\nnew\n" + deleted)
    same(of_prefix.prints(deleted).out, "PUT\nfoo\nnew\nPUT\nfood\ny\n" + deleted)
    same(here.start(from_start).prints(deleted).out, "PUT\nfoo\nold\nPUT\nfoo\nnew\n" + deleted)


def test_lease(lab, lease_grant, put):
    here = one(lab)
    watch = watching(here, "etcdctl watch --prefix foo -w json")
    began = time.monotonic()
    grant(here, lease_grant)
    same([here.out(put), here.out(put.replace("foo", "foo2"))], ["OK\n", "OK\n"])
    until("the end of the lease", lambda: '"type":1' in watch.out and watch.out.endswith("\n"))
    check(time.monotonic() - began >= 10, "no expiry before 10 s")
    same([(event["type"], event["kv"]["mod_revision"]) for event in json.loads(watch.out.splitlines()[-1])["Events"]], [(1, 4), (1, 4)])
    same(here.out("etcdctl get --prefix foo"), "")


def test_lease_keep_alive(lab, keep_alive, revoke):
    here = one(lab)
    lease = grant(here, "etcdctl lease grant 10")
    keeper = here.start(keep_alive)
    puts(here, "--lease=$ID kept1 a", "--lease=$ID kept2 b", "--lease=$(etcdctl lease grant 11 | cut -d ' ' -f 2) unkept c")
    until("the end of a longer lease", lambda: not here.out("fairleadctl get unkept"))
    same(here.out("etcdctl get --prefix kept"), "kept1\na\nkept2\nb\n")
    same(here.out(revoke), f"lease {lease} revoked\n")
    same(here.out("etcdctl get --prefix kept"), "")
    like(keeper.ends().out, rf"(lease {lease} keepalived with TTL\(10\)\n){{2,}}lease {lease} expired or revoked\.\n")


def test_txn(lab, txn):
    here = one(lab)
    puts(here, "user1 bad")
    typed = 'value("user1") = "bad"\n\nput user1 good\n\nget user1\n\n'
    prompts = "compares:\nsuccess requests (get, put, del):\nfailure requests (get, put, del):\n"
    same(here.run(txn, typed=typed).out, prompts + "SUCCESS\n\nOK\n")
    same(here.run(txn, typed=typed).out, prompts + "FAILURE\n\nuser1\ngood\n")


def test_compact(lab, compact, defrag):
    here = one(lab)
    puts(here, "x two", "x three", "x four")
    same(here.out(compact), "compacted revision 3\n")
    has(here.run("etcdctl get x --rev=2", 1).err, COMPACTED)
    like(here.out(defrag), r"Finished defragmenting etcd member\[127\.0\.0\.1:2379\]\. took \S+s\n")
    same(here.out("etcdctl get x --rev=3 && etcdctl get x"), "x\nthree\nx\nfour\n")


def waits_in_line(here, line, prefix):
    second = here.start(line)
    until("a second key", lambda: here.run(f"fairleadctl get --prefix {prefix} -w json").json["count"] == 2)
    return second


def test_lock(lab, lock):
    here = one(lab)
    first = here.start(lock).prints("\n\n")
    like(first.out, r"mutex/[0-9a-f]+\n\n")
    second = waits_in_line(here, lock, "mutex/")
    until("a waiter's watch", lambda: metric(here, "etcd_debugging_mvcc_watcher_total"))
    same(second.out, "")
    first.stop(signal.SIGINT, 0)
    same(second.prints("\n\n").out, here.out("etcdctl get --prefix mutex/ --keys-only"))
    check(second.out != first.out, "a key of its own")


def test_elect(lab, elect, listen):
    here = one(lab)
    first = here.start(elect).prints("one\n")
    like(first.out, r"election/[0-9a-f]+\none\n")
    listener = here.start(listen).prints("one\n")
    second = waits_in_line(here, elect.replace(" one", " two"), "election/")
    same(second.out, "")
    first.stop(signal.SIGINT, 0)
    like(second.prints("two\n").out, r"election/[0-9a-f]+\ntwo\n")
    same(listener.prints("two\n").out, first.out + second.out)


def test_auth(lab, add_root, grant_root, add_role, permit, add_user, grant_role, enable, put):
    here = one(lab)
    lab.variables["PASSWORD"] = secrets.token_hex(8)
    same([here.out(line) for line in (add_root, grant_root, add_role, permit, add_user, grant_role, enable, put)],
         ["User root created\n", "Role root is granted to user root\n", "Role app created\n", "Role app updated\n", "User alice created\n",
          "Role app is granted to user alice\n", "Authentication Enabled\n", "OK\n"])
    has(here.run(put.replace("/app/", "/other/"), 1).err, "Error: etcdserver: permission denied")
    has(here.run("etcdctl get /app/foo", 1).err, "Error: etcdserver: user name is empty")
    has(here.run(put.replace("$PASSWORD", "wrong"), 2).err, "Error: etcdserver: authentication failed, invalid user ID or password")
    same(here.out("etcdctl --user root:$PASSWORD get --prefix /"), "/app/foo\nbar\n")


def test_endpoint(lab, endpoint_status, health):
    def of_one_leader():
        n = leader(lab)
        printed = lab[0].out(endpoint_status)
        return (n, table(printed)) if leader(lab) == n else None

    three(lab)
    leading, (head, *rows) = until("a table without an election meanwhile", of_one_leader)
    same(head, ["ENDPOINT", "ID", "VERSION", "STORAGE VERSION", "DB SIZE", "IN USE", "PERCENTAGE NOT IN USE", "QUOTA", "IS LEADER",
                "IS LEARNER", "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS", "DOWNGRADE TARGET VERSION", "DOWNGRADE ENABLED"])
    same(len(rows), 3)
    for n, row in enumerate(sorted(rows)):
        same(row[:3], [CLIENT_URLS[n], member_id(lab[0], f"infra{n}"), status(lab[n])["version"]])
        like("|".join(row[3:]), rf"[\d.]+\|([\d.]+ [kM]?B\|){{2}}\d+%\|2\.1 GB\|{str(n == leading).lower()}\|false\|(\d+\|){{3}}\|\|false")
    like(lab[0].out(health), r"127\.0\.0\.1:2379 is healthy: successfully committed proposal: took = \S+s\n")


def test_alarm(lab, alarm_list):
    here = serves(lab[0].start("etcd --quota-backend-bytes 1048576")).machine
    same(here.out(alarm_list), "")
    until("a full quota", lambda: "database space exceeded" in here.run("head -c 400000 /dev/zero | fairleadctl put big", None).err)
    # Go's protobuf varies the number of spaces on purpose.
    like(until("an alarm", lambda: here.out(alarm_list)), rf"memberID:{int(member_id(here, 'default'), 16)} +alarm:NOSPACE\n")


def test_move_leader(lab, move):
    three(lab)
    old = leader(lab)
    new = (old + 1) % 3
    lab.variables["ID"] = member_id(lab[0], f"infra{new}")
    same(lab[0].out(move), f"Leadership transferred from {member_id(lab[0], f'infra{old}')} to {lab.variables['ID']}\n")
    until("the new leader", lambda: leader(lab) == new)


def test_keep_versions(lab, put):
    here = one(lab)
    puts(here, "other old")
    same(here.out(put), "OK\n")
    puts(here, "beat 2", "beat 3", "other new")
    has(here.run("etcdctl get beat --rev=3", 1).err, COMPACTED)
    same(here.out("etcdctl get beat --rev=4 && etcdctl get beat && etcdctl get other --rev=2"), "beat\n2\nbeat\n3\nother\nold\n")


def test_rollback(lab, rollback):
    here = one(lab)
    puts(here, "/app/changed old", "/app/deleted old", "/app/changed new", "/app/added new", "/other new")
    here.run("etcdctl del /app/deleted")
    latest = here.out("etcdctl get --prefix /")
    done = here.run(rollback)
    undo = like(done.err + done.out, r"To undo: (fairleadctl rollback .*)\nRolled back to revision 3: 2 put, 1 deleted, 0 unchanged\.\n")[1]
    same(here.out("etcdctl get --prefix /"), "/app/changed\nold\n/app/deleted\nold\n/other\nnew\n")
    here.run(undo)
    same(here.out("etcdctl get --prefix /"), latest)

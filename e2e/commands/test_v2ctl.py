"""Section 3: the v2 API with etcdctl."""

import re
import secrets
import signal

from clusters import CLIENT_URLS, PEER_URLS, THREE, assert_members, member_id, members, start_one, start_static, wait_ready
from harness import wait_for
from machines import must_match

V2 = "ETCDCTL_API=2 etcdctl"
KEYS = "http://127.0.0.1:2379/v2/keys"


def refused(here, line, error):
    assert re.fullmatch(rf"Error:  {error} \[\d+\]", here.run(line, 4).err.splitlines()[-1])


def test_v2ctl_keys(lab, mk, update, swap, set_, get, rm):
    here = start_one(lab)
    refused(here, update, r"100: Key not found \(/foo\)")
    assert here.out(mk) == "one\n"
    refused(here, mk, r"105: Key already exists \(/foo\)")
    refused(here, swap, r"101: Compare failed \(\[two != one\]\)")
    assert here.out(update) == "two\n"
    assert here.out(swap) == "three\n"
    assert here.out(set_) == "bar\n"
    assert 0 < here.run(f"curl {KEYS}/foo").json["node"]["ttl"] <= 600, "expected: a TTL"
    assert here.out(get) == "bar\n"
    assert here.out(rm) == "PrevNode.Value: bar\n"
    refused(here, get, r"100: Key not found \(/foo\)")


def test_v2ctl_directories(lab, mkdir, setdir, updatedir, ls, rmdir, rm):
    here = start_one(lab)
    for line in (mkdir, setdir, updatedir):
        assert here.out(line) == ""
    assert 0 < here.run(f"curl {KEYS}/dir").json["node"]["ttl"] <= 600, "expected: a TTL"
    here.run(f"{V2} set /dir/key x && {V2} set /dir/sub/key x")
    assert here.out(ls) == "/dir/\n/dir/key\n/dir/sub/\n/dir/sub/key\n"
    refused(here, rmdir, r"108: Directory not empty \(/dir/sub\)")
    here.run(f"{V2} rm /dir/sub/key")
    assert here.out(rmdir) == ""
    assert here.out(ls) == "/dir/\n/dir/key\n"
    assert here.out(rm) == ""
    assert here.out(ls) == ""


def test_v2ctl_watch(lab, watch, forever, exec_watch):
    here = start_one(lab)
    # Without a flag before the key, Debian's etcdctl 3.4 takes the last word of exec-watch for the key.
    once, every, command = (here.start(line) for line in (watch, forever, exec_watch))
    wait_for("three watchers", lambda: here.run("curl http://127.0.0.1:2379/v2/stats/store").json["watchers"] == 3)
    here.run(f"{V2} set /foo one")
    assert once.exits().out == "one\n"
    command.prints("one\n")
    here.run(f"{V2} update /foo two")
    assert every.prints("two\n").out == "one\ntwo\n"
    assert command.prints("two\n").out == "set /foo one\nupdate /foo two\n"


def test_v2ctl_members(lab, health, member_list, add, remove):
    here = lab[0]
    start_static(lab)
    ids = {member_id(here, f"infra{n}"): n for n in range(3)}
    *each, last = here.out(health).splitlines()
    assert (set(each), last) == (
        {f"member {id_} is healthy: got healthy result from {CLIENT_URLS[n]}" for id_, n in ids.items()},
        "cluster is healthy",
    )
    listed = here.out(member_list)
    assert listed.count("isLeader=true\n") == 1
    assert {line.split(" isLeader=")[0] for line in listed.splitlines()} == {
        f"{id_}: name=infra{n} peerURLs={PEER_URLS[n]} clientURLs={CLIENT_URLS[n]}" for id_, n in ids.items()
    }
    # Refused until the members have been connected for five seconds.
    found = must_match(
        here.retry(add).out,
        r'Added member named infra3 with ID (\w+) to cluster\n\nETCD_NAME="infra3"\n'
        r'ETCD_INITIAL_CLUSTER="(.*)"\nETCD_INITIAL_CLUSTER_STATE="existing"\n',
    )
    assert sorted(found[2].split(",")) == [*THREE.split(","), "infra3=http://10.0.1.13:2380"]
    lab.variables["ID"] = found[1]
    for n in range(3):  # etcdctl may look up the new member on any of them
        wait_for("the new member in the list", lambda n=n: "" in members(lab[n]))
    assert member_id(here, "") == found[1]
    assert here.out(remove) == f"Removed member {found[1]} from cluster\n"
    assert_members(here, PEER_URLS)


def test_v2ctl_auth(lab, add, enable, revoke):
    here = start_one(lab)
    lab.variables["PASSWORD"] = secrets.token_hex(8)
    assert here.out(add) == "User root created\n"
    assert here.out(enable) == "Authentication Enabled\n"
    assert here.out(revoke) == "Role guest updated\n"
    assert "110: The request requires user authentication (Insufficient credentials)" in here.run(f"{V2} set /foo bar", 4).err
    assert here.out(f"{V2} -u root:$PASSWORD set /foo bar") == "bar\n"
    assert here.out(f"{V2} get /foo") == "bar\n"


def test_v2ctl_backup(lab, backup, etcd):
    here = lab[0]
    server = wait_ready(here.start("etcd"))
    here.run(f"{V2} set /foo bar")
    server.end_with(signal.SIGTERM)
    here.run(backup)
    here.run("rm -r default.etcd")
    wait_ready(here.start(etcd))
    assert here.out(f"{V2} get /foo") == "bar\n"

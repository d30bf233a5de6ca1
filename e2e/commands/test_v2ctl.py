"""Section 3: the v2 API with etcdctl."""
import secrets

from clusters import CLIENT_URLS, PEER_URLS, THREE, is_cluster, member_id, members, one, serves, three
from lab import check, has, like, same, until

V2 = "ETCDCTL_API=2 etcdctl"
KEYS = "http://127.0.0.1:2379/v2/keys"


def refused(here, line, error):
    like(here.run(line, 4).err.splitlines()[-1], rf"Error:  {error} \[\d+\]")


def test_v2ctl_keys(lab, mk, update, swap, set_, get, rm):
    here = one(lab)
    refused(here, update, r"100: Key not found \(/foo\)")
    same(here.out(mk), "one\n")
    refused(here, mk, r"105: Key already exists \(/foo\)")
    refused(here, swap, r"101: Compare failed \(\[two != one\]\)")
    same(here.out(update), "two\n")
    same(here.out(swap), "three\n")
    same(here.out(set_), "bar\n")
    check(0 < here.run(f"curl {KEYS}/foo").json["node"]["ttl"] <= 600, "a TTL")
    same(here.out(get), "bar\n")
    same(here.out(rm), "PrevNode.Value: bar\n")
    refused(here, get, r"100: Key not found \(/foo\)")


def test_v2ctl_directories(lab, mkdir, setdir, updatedir, ls, rmdir, rm):
    here = one(lab)
    for line in (mkdir, setdir, updatedir):
        same(here.out(line), "")
    check(0 < here.run(f"curl {KEYS}/dir").json["node"]["ttl"] <= 600, "a TTL")
    here.run(f"{V2} set /dir/key x && {V2} set /dir/sub/key x")
    same(here.out(ls), "/dir/\n/dir/key\n/dir/sub/\n/dir/sub/key\n")
    refused(here, rmdir, r"108: Directory not empty \(/dir/sub\)")
    here.run(f"{V2} rm /dir/sub/key")
    same(here.out(rmdir), "")
    same(here.out(ls), "/dir/\n/dir/key\n")
    same(here.out(rm), "")
    same(here.out(ls), "")


def test_v2ctl_watch(lab, watch, forever, exec_watch):
    here = one(lab)
    # Without a flag before the key, Debian's etcdctl 3.4 takes the last word of exec-watch for the key.
    once, every, command = (here.start(line) for line in (watch, forever, exec_watch))
    until("three watchers", lambda: here.run("curl http://127.0.0.1:2379/v2/stats/store").json["watchers"] == 3)
    here.run(f"{V2} set /foo one")
    same(once.ends().out, "one\n")
    command.prints("one\n")
    here.run(f"{V2} update /foo two")
    same(every.prints("two\n").out, "one\ntwo\n")
    same(command.prints("two\n").out, "set /foo one\nupdate /foo two\n")


def test_v2ctl_members(lab, health, member_list, add, remove):
    here = lab[0]
    three(lab)
    ids = {member_id(here, f"infra{n}"): n for n in range(3)}
    *each, last = here.out(health).splitlines()
    same((set(each), last), ({f"member {id_} is healthy: got healthy result from {CLIENT_URLS[n]}" for id_, n in ids.items()},
                             "cluster is healthy"))
    listed = here.out(member_list)
    same(listed.count("isLeader=true\n"), 1)
    same({line.split(" isLeader=")[0] for line in listed.splitlines()},
         {f"{id_}: name=infra{n} peerURLs={PEER_URLS[n]} clientURLs={CLIENT_URLS[n]}" for id_, n in ids.items()})
    # Refused until the members have been connected for five seconds.
    found = like(here.retry(add).out, r'Added member named infra3 with ID (\w+) to cluster\n\nETCD_NAME="infra3"\n'
                                      r'ETCD_INITIAL_CLUSTER="(.*)"\nETCD_INITIAL_CLUSTER_STATE="existing"\n')
    same(sorted(found[2].split(",")), [*THREE.split(","), "infra3=http://10.0.1.13:2380"])
    lab.variables["ID"] = found[1]
    for n in range(3):  # etcdctl may look up the new member on any of them
        until("the new member in the list", lambda n=n: "" in members(lab[n]))
    same(member_id(here, ""), found[1])
    same(here.out(remove), f"Removed member {found[1]} from cluster\n")
    is_cluster(here, PEER_URLS)


def test_v2ctl_auth(lab, add, enable, revoke):
    here = one(lab)
    lab.variables["PASSWORD"] = secrets.token_hex(8)
    same(here.out(add), "User root created\n")
    same(here.out(enable), "Authentication Enabled\n")
    same(here.out(revoke), "Role guest updated\n")
    has(here.run(f"{V2} set /foo bar", 4).err, "110: The request requires user authentication (Insufficient credentials)")
    same(here.out(f"{V2} -u root:$PASSWORD set /foo bar"), "bar\n")
    same(here.out(f"{V2} get /foo"), "bar\n")


def test_v2ctl_backup(lab, backup, etcd):
    here = lab[0]
    server = serves(here.start("etcd"))
    here.run(f"{V2} set /foo bar")
    server.stop()
    here.run(backup)
    here.run("rm -r default.etcd")
    serves(here.start(etcd))
    same(here.out(f"{V2} get /foo"), "bar\n")

"""Section 2: changes of a running cluster."""
import re

from clusters import (
    CLIENT_URLS,
    PEER_URLS,
    THREE,
    change_members,
    is_cluster,
    join,
    member_id,
    members,
    replicates,
    serves,
    status,
    table,
    three,
)
from lab import check, has, like, same

FOURTH = "http://10.0.1.13:2380"


def cluster_id(machine):
    return f"{status(machine)['header']['cluster_id']:16x}"


def test_member_add(lab, add, etcd):
    three(lab)
    lab[0].run("etcdctl put foo bar")
    printed = change_members(lab[0], add).out
    found = like(printed, rf'Member +(\w+) added to cluster {cluster_id(lab[0])}\n\nETCD_NAME="infra3"\nETCD_INITIAL_CLUSTER="(.*)"\n'
                          rf'ETCD_INITIAL_ADVERTISE_PEER_URLS="{re.escape(FOURTH)}"\nETCD_INITIAL_CLUSTER_STATE="existing"\n')
    same(sorted(found[2].split(",")), [*THREE.split(","), f"infra3={FOURTH}"])
    serves(join(lab, 3, printed, etcd))
    is_cluster(lab[3], [*PEER_URLS, FOURTH])
    same(member_id(lab[3], "infra3"), found[1])
    same(lab[3].out("etcdctl get foo"), "foo\nbar\n")
    replicates(lab[3], lab[0])


def test_member_update(lab, update, etcd):
    servers = three(lab)
    lab[0].run("etcdctl put foo bar")
    moved = lab.variables["ID"] = member_id(lab[0], "infra2")
    servers[2].stop()
    lab[2].run(f"cp -a infra2.etcd {lab[3].folder}")
    replicates(lab[0], lab[1])
    same(lab[0].out(update), f"Member {moved:>16} updated in cluster {cluster_id(lab[0])}\n")
    serves(lab[3].start(etcd))
    is_cluster(lab[3], [*PEER_URLS[:2], FOURTH])
    same(member_id(lab[3], "infra2"), moved)
    same(lab[3].out("etcdctl get foo"), "foo\nbar\n")
    servers[0].kill()  # the quorum now needs the moved member
    replicates(lab[1], lab[3])


def test_member_remove(lab, remove):
    servers = three(lab)
    removed = lab.variables["ID"] = member_id(lab[0], "infra2")
    same(change_members(lab[0], remove).out, f"Member {removed:>16} removed from cluster {cluster_id(lab[0])}\n")
    has(servers[2].ends(0).err, "removed")
    again = lab[2].run(servers[2].line, None)
    has(again.err, "the member has been permanently removed from the cluster")
    check(again.child.returncode != 0, "a nonzero exit code")
    replicates(lab[0], lab[1])
    is_cluster(lab[0], PEER_URLS[:2])


def test_member_list(lab, member_list):
    three(lab)
    rows = [[member_id(lab[0], f"infra{n}"), "started", f"infra{n}", PEER_URLS[n], CLIENT_URLS[n], "false"] for n in range(3)]
    same(table(lab[0].out(member_list)),
         [["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"], *sorted(rows, key=lambda row: int(row[0], 16))])


def test_force_new_cluster(lab, copy, etcd):
    here, servers = lab[0], three(lab)
    here.run("etcdctl put foo bar && curl --fail http://127.0.0.1:2379/v2/keys/old -XPUT -d value=kept")
    servers[1].kill()
    servers[2].kill()
    servers[0].stop()
    here.run(copy)
    serves(here.start(etcd))
    is_cluster(here, PEER_URLS[:1])
    for n in (1, 2):
        lab[n].run(f"rm -r infra{n}.etcd")
        printed = change_members(here, f"etcdctl member add infra{n} --peer-urls={PEER_URLS[n]}").out
        serves(join(lab, n, printed, f"etcd --listen-peer-urls {PEER_URLS[n]}"))
    same(sorted(members(here)), ["infra0", "infra1", "infra2"])
    replicates(lab[2], lab[0], lab[1])
    for n in range(3):
        same(lab[n].out("etcdctl get foo"), "foo\nbar\n")
        same(lab[n].run("curl http://127.0.0.1:2379/v2/keys/old").json["node"]["value"], "kept")

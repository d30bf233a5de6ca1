"""Section 2: changes of a running cluster."""

import re
import signal

from clusters import (
    CLIENT_URLS,
    PEER_URLS,
    THREE,
    assert_members,
    assert_replicates,
    change_members,
    join,
    member_id,
    members,
    start_static,
    status,
    table,
    wait_ready,
)
from machines import must_match

FOURTH = "http://10.0.1.13:2380"


def cluster_id(machine):
    return f"{status(machine)['header']['cluster_id']:16x}"


def test_member_add(lab, add, etcd):
    start_static(lab)
    lab[0].run("etcdctl put foo bar")
    printed = change_members(lab[0], add).out
    found = must_match(
        printed,
        rf'Member +(\w+) added to cluster {cluster_id(lab[0])}\n\nETCD_NAME="infra3"\nETCD_INITIAL_CLUSTER="(.*)"\n'
        rf'ETCD_INITIAL_ADVERTISE_PEER_URLS="{re.escape(FOURTH)}"\nETCD_INITIAL_CLUSTER_STATE="existing"\n',
    )
    assert sorted(found[2].split(",")) == [*THREE.split(","), f"infra3={FOURTH}"]
    wait_ready(join(lab, 3, printed, etcd))
    assert_members(lab[3], [*PEER_URLS, FOURTH])
    assert member_id(lab[3], "infra3") == found[1]
    assert lab[3].out("etcdctl get foo") == "foo\nbar\n"
    assert_replicates(lab[3], lab[0])


def test_member_update(lab, update, etcd):
    servers = start_static(lab)
    lab[0].run("etcdctl put foo bar")
    moved = lab.variables["ID"] = member_id(lab[0], "infra2")
    servers[2].end_with(signal.SIGTERM)
    lab[2].run(f"cp -a infra2.etcd {lab[3].folder}")
    assert_replicates(lab[0], lab[1])
    assert lab[0].out(update) == f"Member {moved:>16} updated in cluster {cluster_id(lab[0])}\n"
    wait_ready(lab[3].start(etcd))
    assert_members(lab[3], [*PEER_URLS[:2], FOURTH])
    assert member_id(lab[3], "infra2") == moved
    assert lab[3].out("etcdctl get foo") == "foo\nbar\n"
    servers[0].end_with(signal.SIGKILL)  # the quorum now needs the moved member
    assert_replicates(lab[1], lab[3])


def test_member_remove(lab, remove):
    servers = start_static(lab)
    removed = lab.variables["ID"] = member_id(lab[0], "infra2")
    assert change_members(lab[0], remove).out == f"Member {removed:>16} removed from cluster {cluster_id(lab[0])}\n"
    assert "removed" in servers[2].exits(0).err
    again = lab[2].run(servers[2].line, None)
    assert "the member has been permanently removed from the cluster" in again.err
    assert again.popen.returncode != 0, "expected: a nonzero exit code"
    assert_replicates(lab[0], lab[1])
    assert_members(lab[0], PEER_URLS[:2])


def test_member_list(lab, member_list):
    start_static(lab)
    rows = [[member_id(lab[0], f"infra{n}"), "started", f"infra{n}", PEER_URLS[n], CLIENT_URLS[n], "false"] for n in range(3)]
    assert table(lab[0].out(member_list)) == [
        ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"],
        *sorted(rows, key=lambda row: int(row[0], 16)),
    ]


def test_force_new_cluster(lab, copy, etcd):
    here, servers = lab[0], start_static(lab)
    here.run("etcdctl put foo bar && curl --fail http://127.0.0.1:2379/v2/keys/old -XPUT -d value=kept")
    servers[1].end_with(signal.SIGKILL)
    servers[2].end_with(signal.SIGKILL)
    servers[0].end_with(signal.SIGTERM)
    here.run(copy)
    wait_ready(here.start(etcd))
    assert_members(here, PEER_URLS[:1])
    for n in (1, 2):
        lab[n].run(f"rm -r infra{n}.etcd")
        printed = change_members(here, f"etcdctl member add infra{n} --peer-urls={PEER_URLS[n]}").out
        wait_ready(join(lab, n, printed, f"etcd --listen-peer-urls {PEER_URLS[n]}"))
    assert sorted(members(here)) == ["infra0", "infra1", "infra2"]
    assert_replicates(lab[2], lab[0], lab[1])
    for n in range(3):
        assert lab[n].out("etcdctl get foo") == "foo\nbar\n"
        assert lab[n].run("curl http://127.0.0.1:2379/v2/keys/old").json["node"]["value"] == "kept"

"""Section 4: snapshots."""

import re

from clusters import TLS_CLIENT, assert_members, start_one, start_with_tls, status, wait_ready

WRITE = "for pair in 'a old' 'a 1' 'b 2'; do etcdctl {} put $pair || exit; done"
KEYS = "a\n1\nb\n2\n"


def saved(lab):
    """Saves a snapshot of a cluster on the first machine to a second machine, and returns that machine."""
    start_one(lab).run(WRITE.format("") + f" && etcdctl snapshot save {lab[1].folder}/snapshot.db")
    return lab[1]


def has_all_keys(here, flags=""):
    assert here.out(f"etcdctl {flags} get --prefix ''") == KEYS
    assert here.out(f"etcdctl {flags} get a --rev=2") == "a\nold\n"


def test_snapshot_save(lab, save, snapshot_status):
    here = start_with_tls(lab)
    here.run(WRITE.format(TLS_CLIENT))
    assert re.fullmatch(r"Snapshot saved at snapshot\.db\nServer version \d+\.\d+\.0\n", here.out(save))
    assert re.fullmatch(r"[0-9a-f]+, 4, 2, \d+ kB, \d+\.\d+\.0\n", here.out(snapshot_status))


def restores(lab, restore):
    here = saved(lab)
    here.run(restore)
    assert here.out("ls") == "default.etcd\nsnapshot.db\n"
    has_all_keys(wait_ready(here.start("etcd")).machine)


def test_snapshot_restore(lab, restore):
    restores(lab, restore)


def test_snapshot_etcdutl(lab, restore):
    restores(lab, restore)


def test_snapshot_cluster(lab, restore, etcd):
    def of_member(line, n):
        return " ".join(
            word if "infra0=" in word else word.replace("infra2", f"infra{n}").replace(":53", f":{n + 3}3") for word in line.split(" ")
        )

    here = saved(lab)
    clients = [f"--endpoints 127.0.0.1:{n + 3}379" for n in range(3)]
    for n in range(3):
        here.run(of_member(restore, n))
    servers = [here.start(of_member(etcd, n)) for n in range(3)]
    for server, client in zip(servers, clients, strict=True):
        wait_ready(server, client)
        has_all_keys(here, client)
    assert_members(here, [f"http://127.0.0.1:{n + 3}380" for n in range(3)], clients[0])
    assert status(here, clients[0])["header"]["cluster_id"] != status(lab[0])["header"]["cluster_id"], "expected: a new cluster ID"

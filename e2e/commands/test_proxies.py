"""Section 1: proxies."""
from clusters import (
    PEER_URLS,
    THREE,
    TLS_CLIENT,
    as_member,
    change_members,
    forwards,
    is_cluster,
    join,
    member_id,
    member_line,
    members,
    metric,
    one_with_tls,
    registered,
    serves,
    three,
    three_by_url,
)
from lab import check, like, same, until

PROXY = "--endpoints 127.0.0.1:23790"


def started(method):
    return f'grpc_server_started_total{{grpc_method="{method}"'


def before_one_member(lab, line):
    """Starts a single member, and the proxy on another machine."""
    serves(lab[0].start(member_line("")))
    return serves(lab[4].start(line), PROXY).machine


def test_proxy(lab, etcd, put):
    def writes_to(member):
        for _ in range(4):  # once for each endpoint
            node = until("a write", lambda: (done := here.run(put, None)).child.returncode == 0 and done.json.get("node"))
            same(node["value"], "bar")
            same(member.run("curl 'http://127.0.0.1:2379/v2/keys/foo?quorum=true'").json["node"], node)

    here, servers = lab[4], three(lab)
    lab.variables["ETCD_PROXY_REFRESH_INTERVAL"] = "500"
    proxy = here.start(etcd)
    del lab.variables["ETCD_PROXY_REFRESH_INTERVAL"]
    forwards(lab, proxy, "http://127.0.0.1:8080")
    is_cluster(lab[0], PEER_URLS)

    added = change_members(lab[0], "etcdctl member add infra3 --peer-urls=http://10.0.1.13:2380")
    serves(join(lab, 3, added.out, as_member(member_line(""), 3)))
    here.retry("grep -r 10.0.1.13 default.etcd")
    servers[0].kill()
    writes_to(lab[3])
    for n in range(3):
        lab.variables["ID"] = member_id(lab[3], f"infra{n}")
        until(f"the removal of infra{n}", lambda n=n: lab[3].run("etcdctl member remove $ID", None) and f"infra{n}" not in members(lab[3]))
        servers[n].ends(None)
    writes_to(lab[3])
    proxy.stop()
    here.start(etcd)  # no member of its list is left
    writes_to(lab[3])


def test_proxy_readonly(lab, etcd, get, put):
    here = lab[4]
    three(lab)
    node = lab[0].run("curl http://127.0.0.1:2379/v2/keys/foo -XPUT -d value=bar").json["node"]
    here.start(etcd)
    here.retry(get + " --fail")
    same(until("the key", lambda: here.run(get).json.get("node")), node)
    same(here.run(put).status, 501)
    here.run("etcdctl --endpoints 127.0.0.1:8080 put foo other", 1)
    same(lab[0].run("curl 'http://127.0.0.1:2379/v2/keys/foo?quorum=true'").json["node"], node)
    same(lab[0].out("etcdctl get foo"), "")


def test_proxy_discovery(lab, etcd):
    three_by_url(lab)
    forwards(lab, lab[4].start(etcd), "http://127.0.0.1:8080")
    same(registered(lab), THREE.split(","))
    is_cluster(lab[0], PEER_URLS)


def outlives_a_member(lab, etcd, put):
    here, servers = lab[4], three(lab)
    serves(here.start(etcd), PROXY)
    same(here.listening(), {"127.0.0.1:23790"})
    same(here.out(put), "OK\n")
    same(lab[1].out("etcdctl get foo"), "foo\nbar\n")
    servers[0].kill()
    lab[1].retry("fairleadctl del foo")
    serves(servers[2])
    for _ in range(3):  # once for each endpoint
        same(here.out(put), "OK\n")
    same(lab[1].run("etcdctl get foo -w json").json["kvs"][0]["version"], 3)


def test_gateway(lab, etcd, put):
    outlives_a_member(lab, etcd, put)


def test_grpc_proxy(lab, etcd, put):
    outlives_a_member(lab, etcd, put)


def test_grpc_proxy_namespace(lab, etcd, put, get):
    here = before_one_member(lab, etcd)
    lab[0].run("etcdctl put outside value")
    same(here.out(put), "OK\n")
    same(here.out(get), "my-key\nmy-value\n")
    same(lab[0].out("etcdctl get --prefix ''"), "my-prefix/my-key\nmy-value\noutside\nvalue\n")


def test_grpc_proxy_watches(lab, etcd, watch):
    here = before_one_member(lab, etcd)
    clients = [here.start(watch) for _ in range(3)]
    until("two watchers that share the third's watch",
          lambda: metric(here, "etcd_grpc_proxy_watchers_coalescing_total", "http://127.0.0.1:23790/proxy/metrics") == 2)
    until("one watcher in the cluster", lambda: metric(lab[0], "etcd_debugging_mvcc_watcher_total") == 1)
    lab[0].run("etcdctl put foo one && etcdctl put foo two")
    for client in clients:
        same(client.prints("two\n").out, "PUT\nfoo\none\nPUT\nfoo\ntwo\n")


def test_grpc_proxy_leases(lab, etcd, keep_alive):
    here = before_one_member(lab, etcd)
    lease = lab.variables["ID"] = like(lab[0].out("etcdctl lease grant 10"), r"lease (\w+) granted.*\n")[1]
    # The proxy closes its stream when its last client leaves, and fairleadctl is connected only during a renewal.
    clients = [here.start(f"original-{keep_alive}").prints("keepalived"), *(here.start(keep_alive) for _ in range(3))]
    lab[0].run("etcdctl put --lease=$ID kept value && etcdctl put --lease=$(etcdctl lease grant 11 | cut -d ' ' -f 2) unkept value")
    until("the end of a longer lease", lambda: not lab[0].out("etcdctl get unkept"))
    same(lab[0].out("etcdctl get kept"), "kept\nvalue\n")
    for client in clients:
        like(client.prints("\n").out, rf"(lease {lease} keepalived with TTL\(\d+\)\n)+")
    same(metric(lab[0], started("LeaseKeepAlive")), 1)


def test_grpc_proxy_leasing(lab, etcd, get):
    def requests():
        return metric(lab[0], started("Range")) + metric(lab[0], started("Txn"))

    def answers_itself():
        before = requests()
        same(here.out(get), "foo\none\n")
        return requests() == before

    here = before_one_member(lab, etcd)
    other = serves(lab[5].start(etcd), PROXY).machine
    other.run(f"etcdctl {PROXY} put foo one")
    same(here.out(get), "foo\none\n")
    until("a read that does not reach the cluster", answers_itself)
    same(lab[0].out("fairleadctl get leases/foo --keys-only"), "leases/foo\n\n")
    other.run(f"etcdctl {PROXY} put foo two")
    same(here.out(get), "foo\ntwo\n")


def test_grpc_proxy_tls(lab, etcd, put):
    here = one_with_tls(lab)
    serves(here.start(etcd), TLS_CLIENT.replace("3379", "23790"))
    without = put.replace("--cert client.crt --key client.key", "")
    check(not here.succeeds(f"ETCDCTL_COMMAND_TIMEOUT=2s ETCDCTL_DIAL_TIMEOUT=2s {without}"), "no write without a certificate")
    same(here.out(f"etcdctl {TLS_CLIENT} get foo"), "")
    same(here.out(put), "OK\n")
    same(here.out(f"etcdctl {TLS_CLIENT} get foo"), "foo\nbar\n")

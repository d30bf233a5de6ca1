"""Section 1: proxies."""

import re
import signal

from clusters import (
    PEER_URLS,
    THREE,
    TLS_CLIENT,
    as_member,
    assert_forwards,
    assert_members,
    change_members,
    join,
    member_id,
    member_line,
    members,
    metric,
    registered,
    start_by_url,
    start_static,
    start_with_tls,
    wait_ready,
)
from harness import wait_for
from machines import must_match

PROXY = "--endpoints 127.0.0.1:23790"


def started(method):
    return f'grpc_server_started_total{{grpc_method="{method}"'


def start_proxy_and_member(lab, line):
    """Starts a single member, and the proxy on another machine."""
    wait_ready(lab[0].start(member_line("")))
    return wait_ready(lab[4].start(line), PROXY).machine


def test_proxy(lab, etcd, put):
    def writes_to(member):
        for _ in range(4):  # once for each endpoint
            node = wait_for("a write", lambda: (done := here.run(put, None)).popen.returncode == 0 and done.json.get("node"))
            assert node["value"] == "bar"
            assert member.run("curl 'http://127.0.0.1:2379/v2/keys/foo?quorum=true'").json["node"] == node

    here, servers = lab[4], start_static(lab)
    lab.variables["ETCD_PROXY_REFRESH_INTERVAL"] = "500"
    proxy = here.start(etcd)
    del lab.variables["ETCD_PROXY_REFRESH_INTERVAL"]
    assert_forwards(lab, proxy, "http://127.0.0.1:8080")
    assert_members(lab[0], PEER_URLS)

    added = change_members(lab[0], "etcdctl member add infra3 --peer-urls=http://10.0.1.13:2380")
    wait_ready(join(lab, 3, added.out, as_member(member_line(""), 3)))
    here.retry("grep -r 10.0.1.13 default.etcd")
    servers[0].end_with(signal.SIGKILL)
    writes_to(lab[3])
    for n in range(3):
        lab.variables["ID"] = member_id(lab[3], f"infra{n}")
        wait_for(
            f"the removal of infra{n}", lambda n=n: lab[3].run("etcdctl member remove $ID", None) and f"infra{n}" not in members(lab[3])
        )
        servers[n].exits(None)
    writes_to(lab[3])
    proxy.end_with(signal.SIGTERM)
    here.start(etcd)  # no member of its list is left
    writes_to(lab[3])


def test_proxy_readonly(lab, etcd, get, put):
    here = lab[4]
    start_static(lab)
    node = lab[0].run("curl http://127.0.0.1:2379/v2/keys/foo -XPUT -d value=bar").json["node"]
    here.start(etcd)
    here.retry(get + " --fail")
    assert wait_for("the key", lambda: here.run(get).json.get("node")) == node
    assert here.run(put).status == 501
    here.run("etcdctl --endpoints 127.0.0.1:8080 put foo other", 1)
    assert lab[0].run("curl 'http://127.0.0.1:2379/v2/keys/foo?quorum=true'").json["node"] == node
    assert lab[0].out("etcdctl get foo") == ""


def test_proxy_discovery(lab, etcd):
    start_by_url(lab)
    assert_forwards(lab, lab[4].start(etcd), "http://127.0.0.1:8080")
    assert registered(lab) == THREE.split(",")
    assert_members(lab[0], PEER_URLS)


def check_failover(lab, etcd, put):
    here, servers = lab[4], start_static(lab)
    wait_ready(here.start(etcd), PROXY)
    assert here.listening() == {"127.0.0.1:23790"}
    assert here.out(put) == "OK\n"
    assert lab[1].out("etcdctl get foo") == "foo\nbar\n"
    servers[0].end_with(signal.SIGKILL)
    lab[1].retry("fairleadctl del foo")
    wait_ready(servers[2])
    for _ in range(3):  # once for each endpoint
        assert here.out(put) == "OK\n"
    assert lab[1].run("etcdctl get foo -w json").json["kvs"][0]["version"] == 3


def test_gateway(lab, etcd, put):
    check_failover(lab, etcd, put)


def test_grpc_proxy(lab, etcd, put):
    check_failover(lab, etcd, put)


def test_grpc_proxy_namespace(lab, etcd, put, get):
    here = start_proxy_and_member(lab, etcd)
    lab[0].run("etcdctl put outside value")
    assert here.out(put) == "OK\n"
    assert here.out(get) == "my-key\nmy-value\n"
    assert lab[0].out("etcdctl get --prefix ''") == "my-prefix/my-key\nmy-value\noutside\nvalue\n"


def test_grpc_proxy_watches(lab, etcd, watch):
    here = start_proxy_and_member(lab, etcd)
    clients = [here.start(watch) for _ in range(3)]
    wait_for(
        "two watchers that share the third's watch",
        lambda: metric(here, "etcd_grpc_proxy_watchers_coalescing_total", "http://127.0.0.1:23790/proxy/metrics") == 2,
    )
    wait_for("one watcher in the cluster", lambda: metric(lab[0], "etcd_debugging_mvcc_watcher_total") == 1)
    lab[0].run("etcdctl put foo one && etcdctl put foo two")
    for client in clients:
        assert client.prints("two\n").out == "PUT\nfoo\none\nPUT\nfoo\ntwo\n"


def test_grpc_proxy_leases(lab, etcd, keep_alive):
    here = start_proxy_and_member(lab, etcd)
    lease = lab.variables["ID"] = must_match(lab[0].out("etcdctl lease grant 10"), r"lease (\w+) granted.*\n")[1]
    # The proxy closes its stream when its last client leaves, and fairleadctl is connected only during a renewal.
    clients = [here.start(f"original-{keep_alive}").prints("keepalived"), *(here.start(keep_alive) for _ in range(3))]
    lab[0].run("etcdctl put --lease=$ID kept value && etcdctl put --lease=$(etcdctl lease grant 11 | cut -d ' ' -f 2) unkept value")
    wait_for("the end of a longer lease", lambda: not lab[0].out("etcdctl get unkept"))
    assert lab[0].out("etcdctl get kept") == "kept\nvalue\n"
    for client in clients:
        assert re.fullmatch(rf"(lease {lease} keepalived with TTL\(\d+\)\n)+", client.prints("\n").out)
    assert metric(lab[0], started("LeaseKeepAlive")) == 1


def test_grpc_proxy_leasing(lab, etcd, get):
    def requests():
        return metric(lab[0], started("Range")) + metric(lab[0], started("Txn"))

    def served_from_cache():
        before = requests()
        assert here.out(get) == "foo\none\n"
        return requests() == before

    here = start_proxy_and_member(lab, etcd)
    other = wait_ready(lab[5].start(etcd), PROXY).machine
    other.run(f"etcdctl {PROXY} put foo one")
    assert here.out(get) == "foo\none\n"
    wait_for("a read that does not reach the cluster", served_from_cache)
    assert lab[0].out("fairleadctl get leases/foo --keys-only") == "leases/foo\n\n"
    other.run(f"etcdctl {PROXY} put foo two")
    assert here.out(get) == "foo\ntwo\n"


def test_grpc_proxy_tls(lab, etcd, put):
    here = start_with_tls(lab)
    wait_ready(here.start(etcd), TLS_CLIENT.replace("3379", "23790"))
    without = put.replace("--cert client.crt --key client.key", "")
    assert not here.succeeds(f"ETCDCTL_COMMAND_TIMEOUT=2s ETCDCTL_DIAL_TIMEOUT=2s {without}"), "expected: no write without a certificate"
    assert here.out(f"etcdctl {TLS_CLIENT} get foo") == ""
    assert here.out(put) == "OK\n"
    assert here.out(f"etcdctl {TLS_CLIENT} get foo") == "foo\nbar\n"

"""Section 1: discovery."""

import signal

from clusters import (
    PEER_URLS,
    THREE,
    as_member,
    assert_forwards,
    assert_members,
    assert_replicates,
    members,
    registered,
    registry,
    start_by_url,
    start_three,
    wait_ready,
)
from harness import wait_for
from machines import must_match


def by_url(lab, size, etcd):
    node = lab[0].run(size).json["node"]
    assert (node["key"], node["value"]) == (f"/discovery/{lab.variables['TOKEN']}/_config/size", "3")
    servers = [lab[n].start(as_member(etcd, n)) for n in range(2)]
    wait_for("two registrations", lambda: len(registered(lab)) == 2 or not servers[0].running())
    assert not lab[0].succeeds("curl --fail --max-time 1 http://127.0.0.1:2379/health"), "expected: no cluster of the first two"
    for server in [*servers, lab[2].start(as_member(etcd, 2))]:
        wait_ready(server)
    assert registered(lab) == THREE.split(",")
    assert_members(lab[0], PEER_URLS)
    assert_replicates(lab[0], lab[1], lab[2])


def test_discovery_url(lab, size, etcd):
    registry(lab)
    by_url(lab, size, etcd)


def test_discovery_url_tls(lab, size, etcd):
    lab.certificates(10)
    lab.trust(lab[10])
    registry(lab, "https://0.0.0.0:443", "--cert-file server.crt --key-file server.key")
    by_url(lab, size, etcd)


def test_discovery_service(lab, service, new, etcd):
    lab.certificates(10)
    lab.trust(lab[10])
    server = lab[10].start(service)
    wait_for("the service", lambda: not server.running() or lab[0].succeeds("curl --fail https://discovery.example.com/health"))
    tokens = [must_match(lab[0].out(new), r"https://discovery\.example\.com/([0-9a-f]{32})")[1] for _ in range(2)]
    assert tokens[0] != tokens[1], "expected: a new token each time"
    lab.variables["TOKEN"] = tokens[0]
    start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    assert_replicates(lab[0], lab[1], lab[2])


def test_discovery_full(lab, fallback_exit, default, fallback_proxy):
    start_by_url(lab)
    assert "cluster is full" in lab[3].run(fallback_exit, 1).err
    for line in (default, fallback_proxy):
        lab[3].run("rm -rf infra3.etcd")
        proxy = lab[3].start(line)
        assert_forwards(lab, proxy, "http://127.0.0.1:2379")
        assert_replicates(lab[3], lab[0])
        assert_members(lab[0], PEER_URLS)
        proxy.end_with(signal.SIGTERM)


def test_discovery_v3(lab, size, etcd):
    registry(lab)
    assert lab[0].out(size) == "OK\n"
    start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    assert_replicates(lab[0], lab[1], lab[2])
    assert "cluster is full" in lab[3].run(as_member(etcd, 3), 1).err


def by_srv(lab, etcd, put, scheme="http", flags=""):
    flags += f" --endpoints {scheme}://infra0.example.com:2379"
    start_three(lab, etcd, flags)
    assert_members(lab[0], [f"{scheme}://infra{n}.example.com:2380" for n in range(3)], flags)
    assert lab[3].out(put) == "OK\n"
    for n in range(3):
        assert lab[n].out(f"fairleadctl {as_member(flags, n)} get foo") == "foo\nbar\n"


def test_srv(lab, etcd, put):
    lab.name_server({"_etcd-server": 2380, "_etcd-client": 2379})
    by_srv(lab, etcd, put)


def test_srv_ssl(lab, etcd, put):
    lab.certificates(0, 1, 2, 3)
    lab.name_server({"_etcd-server-ssl": 2380, "_etcd-client-ssl": 2379})
    by_srv(lab, etcd, put, "https", "--cacert ca.crt")


def test_srv_name(lab, etcd, put):
    lab.name_server({"_etcd-server-blue": 2380, "_etcd-client-blue": 2379, "_etcd-server": 7001, "_etcd-client": 4001})
    by_srv(lab, etcd, put)


def test_srv_addresses(lab, etcd):
    flags = "--endpoints 10.0.1.10:2379"
    lab.name_server({"_etcd-server": 2380})
    start_three(lab, etcd, flags)
    # As in etcd, the members have the URLs of the records.
    assert_members(lab[0], [f"http://infra{n}.example.com:2380" for n in range(3)], flags)
    assert members(lab[0], flags)["infra2"]["clientURLs"] == ["http://10.0.1.12:2379"]
    assert lab[0].out(f"fairleadctl {flags} put foo bar") == "OK\n"
    assert lab[0].out(f"fairleadctl {as_member(flags, 2)} get foo") == "foo\nbar\n"

"""Section 1: discovery."""
from clusters import (
    PEER_URLS,
    THREE,
    as_member,
    forwards,
    is_cluster,
    members,
    registered,
    registry,
    replicates,
    serves,
    start_three,
    three_by_url,
)
from lab import check, has, like, same, until


def by_url(lab, size, etcd):
    node = lab[0].run(size).json["node"]
    same((node["key"], node["value"]), (f"/discovery/{lab.variables['TOKEN']}/_config/size", "3"))
    servers = [lab[n].start(as_member(etcd, n)) for n in range(2)]
    until("two registrations", lambda: len(registered(lab)) == 2 or not servers[0].runs)
    check(not lab[0].succeeds("curl --fail --max-time 1 http://127.0.0.1:2379/health"), "no cluster of the first two")
    for server in [*servers, lab[2].start(as_member(etcd, 2))]:
        serves(server)
    same(registered(lab), THREE.split(","))
    is_cluster(lab[0], PEER_URLS)
    replicates(lab[0], lab[1], lab[2])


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
    until("the service", lambda: not server.runs or lab[0].succeeds("curl --fail https://discovery.example.com/health"))
    tokens = [like(lab[0].out(new), r"https://discovery\.example\.com/([0-9a-f]{32})")[1] for _ in range(2)]
    check(tokens[0] != tokens[1], "a new token each time")
    lab.variables["TOKEN"] = tokens[0]
    start_three(lab, etcd)
    is_cluster(lab[0], PEER_URLS)
    replicates(lab[0], lab[1], lab[2])


def test_discovery_full(lab, fallback_exit, default, fallback_proxy):
    three_by_url(lab)
    has(lab[3].run(fallback_exit, 1).err, "cluster is full")
    for line in (default, fallback_proxy):
        lab[3].run("rm -rf infra3.etcd")
        proxy = lab[3].start(line)
        forwards(lab, proxy, "http://127.0.0.1:2379")
        replicates(lab[3], lab[0])
        is_cluster(lab[0], PEER_URLS)
        proxy.stop()


def test_discovery_v3(lab, size, etcd):
    registry(lab)
    same(lab[0].out(size), "OK\n")
    start_three(lab, etcd)
    is_cluster(lab[0], PEER_URLS)
    replicates(lab[0], lab[1], lab[2])
    has(lab[3].run(as_member(etcd, 3), 1).err, "cluster is full")


def by_srv(lab, etcd, put, scheme="http", flags=""):
    flags += f" --endpoints {scheme}://infra0.example.com:2379"
    start_three(lab, etcd, flags)
    is_cluster(lab[0], [f"{scheme}://infra{n}.example.com:2380" for n in range(3)], flags)
    same(lab[3].out(put), "OK\n")
    for n in range(3):
        same(lab[n].out(f"fairleadctl {as_member(flags, n)} get foo"), "foo\nbar\n")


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
    is_cluster(lab[0], [f"http://infra{n}.example.com:2380" for n in range(3)], flags)
    same(members(lab[0], flags)["infra2"]["clientURLs"], ["http://10.0.1.12:2379"])
    same(lab[0].out(f"fairleadctl {flags} put foo bar"), "OK\n")
    same(lab[0].out(f"fairleadctl {as_member(flags, 2)} get foo"), "foo\nbar\n")

"""Certificates that etcd accepts, and that OpenSSL's default rules would reject."""

import pytest
from harness import CallError, Cluster, Member, etcdctl, programs, run

pytestmark = pytest.mark.usefixtures("private_network", "private_mounts")
both_servers = pytest.mark.parametrize("server", ["etcd", "fairlead"])


def program_of(server):
    return programs.etcd() if server == "etcd" else programs.FAIRLEAD


def peers(work, server, certificate, domain, first_name=""):
    """Returns two members that reach each other by name. They connect from 10.0.0.1, which has only the given names."""
    run("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
    (work / "hosts").write_text(f"10.0.0.1 {first_name} m0.{domain} m1.{domain}\n")
    run("mount", "--bind", work / "hosts", "/etc/hosts")
    cluster = Cluster(work, 2, program=program_of(server), peer_tls=certificate)
    for member in cluster:
        member.flags = [f"--listen-peer-urls=https://10.0.0.1:{member.peer_port}"]
        member.peer_url = f"https://{member.name}.{domain}:{member.peer_port}"
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
    return cluster


@both_servers
@pytest.mark.parametrize(("domain", "first_name"), [("etcd", ""), ("my_net.test", ""), ("etcd.test", "node")])
def test_wildcards_of_peers(work, pki, server, domain, first_name):
    peers(work, server, pki.issue("peer", names=f"DNS:*.{domain}"), domain, first_name).start()[0].put("key", "value")


@pytest.mark.parametrize("name", ["*.test", "*.other.test", "m*.etcd.test", "*.*.test", "*"])
def test_other_wildcards_do_not_match(work, pki, name):
    cluster = peers(work, "fairlead", pki.issue("peer", names=f"DNS:{name},IP:10.0.0.1"), "etcd.test")
    for member in cluster:
        member.spawn()
    cluster[0].wait_for_log("hostname mismatch")


@both_servers
def test_short_rsa_keys(work, pki, server):
    pki.ca(key="rsa1024")
    certificate = pki.issue("all", key="rsa1024")
    member = Member(work, program=program_of(server), tls=certificate, peer_tls=certificate, flags=certificate.client_auth_flags()).spawn()
    member.wait_until("a write", lambda: etcdctl(*member.client_flags(), "put", "key", "value"))


@both_servers
def test_name_constraints_apply_to_alternative_names_only(work, pki, server):
    pki.ca(extension="nameConstraints=critical,permitted;DNS:etcd.test")
    certificate = pki.issue("server", names="IP:127.0.0.1")
    member = Member(work, program=program_of(server), tls=certificate, flags=certificate.client_auth_flags()).start()
    member.client_tls = pki.issue("app.example.org", names="")
    member.put("key", "value")
    member.client_tls = pki.issue("outside", names="DNS:app.example.org")
    with pytest.raises((CallError, OSError)):
        member.put("key", "value")

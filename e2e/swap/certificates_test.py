"""Certificates that etcd accepts, and that OpenSSL's default rules would reject."""

import dataclasses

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


def serve_with(work, server, certificate):
    flags = certificate.client_auth_flags()
    cluster = Cluster(work, 2, program=program_of(server), tls=certificate, peer_tls=certificate, flags=flags)
    for member in cluster:
        member.spawn()
    cluster[0].wait_until("a write", lambda: etcdctl(*cluster[0].client_flags(), "put", "key", "value"))
    run(programs.FAIRLEADCTL, *cluster[0].client_flags(), "put", "key", "value")


@both_servers
@pytest.mark.parametrize(("authority_key", "extension"), [("keyid,issuer:always", ""), ("keyid", "subjectKeyIdentifier=01:02")])
def test_a_renewed_ca(work, pki, server, authority_key, extension):
    certificate = pki.issue("all", authority_key=authority_key)
    pki.renew_ca(extension=extension)
    serve_with(work, server, certificate)


@both_servers
def test_a_certificate_with_the_subject_of_its_ca(work, pki, server):
    serve_with(work, server, pki.issue("all", cn="ca", authority_key="none"))


@both_servers
@pytest.mark.parametrize("authority_key", ["none", "keyid,issuer:always"])
@pytest.mark.parametrize("cn", ["ca", "app"])
@pytest.mark.parametrize("fault", ["another CA", "expired", "for servers", "CA for servers", "CA may not sign", "CA for other names"])
def test_the_name_of_a_trusted_ca_is_not_enough(work, pki, server, authority_key, cn, fault):
    own = pki.issue("server", ca="servers")
    pki.ca()
    pki.ca("other", cn="ca")
    options = {
        "another CA": {"ca": "other"},
        "expired": {"start": "20200101000000Z", "end": "20210101000000Z"},
        "for servers": {"usage": "serverAuth"},
    }
    client = pki.issue("client", cn=cn, authority_key=authority_key, **options.get(fault, {}))
    extensions = {
        "CA for servers": "extendedKeyUsage=serverAuth",
        "CA may not sign": "keyUsage=digitalSignature",
        "CA for other names": "nameConstraints=critical,permitted;DNS:etcd.test",
    }
    pki.renew_ca(extension=extensions.get(fault, ""))
    trusted = work / "trusted.crt"
    trusted.write_text(own.ca.read_text() + (pki.directory / "ca.crt").read_text())
    member = Member(work, program=program_of(server), tls=own, flags=[f"--trusted-ca-file={trusted}"]).start()
    member.client_tls = dataclasses.replace(client, ca=own.ca)
    with pytest.raises(OSError):
        member.put("key", "value")


@both_servers
def test_a_trusted_certificate_that_is_no_ca_cannot_issue_others(work, pki, server):
    own = pki.issue("server", ca="servers")
    client = pki.issue("root")
    options = "-config", "/dev/null", "-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign"
    run("openssl", "req", "-x509", "-key", pki.directory / "ca.key", *options, "-out", client.ca)
    trusted = work / "trusted.crt"
    trusted.write_text(own.ca.read_text() + client.ca.read_text())
    member = Member(work, program=program_of(server), tls=own, flags=[f"--trusted-ca-file={trusted}"]).start()
    member.client_tls = dataclasses.replace(client, ca=own.ca)
    with pytest.raises(OSError):
        member.put("key", "value")

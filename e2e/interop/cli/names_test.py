"""Tests that fairleadctl resolves host names and selects CAs as etcdctl does."""

import pytest
from harness import Member, free_port, programs, run

pytestmark = pytest.mark.usefixtures("private_network")

# Packets to 192.0.2.9 and 2001:db8::9 are dropped, so the name server and the first address of dual.example never respond.
NETWORK = """
ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up
ip address add 192.0.2.1/24 dev v0; ip address add 2001:db8::1/64 dev v0 nodad
for silent in 192.0.2.9 2001:db8::9; do ip neighbour add $silent lladdr 02:00:00:00:00:09 dev v0; done
"""
WITH_RESOLVER_FILES = 'mount --bind hosts /etc/hosts; mount --bind resolv.conf /etc/resolv.conf; exec env -i "$@" 2>&1'


@pytest.fixture
def ctl(private_network, work):
    """A function that runs fairleadctl with private resolver files and returns its combined output."""
    run("sh", "-ec", NETWORK)
    (work / "hosts").write_text("2001:db8::9 dual.example\n127.0.0.1 localhost plain.example dual.example\n")
    (work / "resolv.conf").write_text("nameserver 192.0.2.9\noptions timeout:30\n")
    return lambda endpoint, *args: (
        run(
            "unshare",
            "--mount",
            "sh",
            "-ec",
            WITH_RESOLVER_FILES,
            "sh",
            programs.FAIRLEADCTL,
            "--dial-timeout=10s",
            "--command-timeout=10s",
            "--endpoints",
            endpoint,
            *args,
            cwd=work,
            code=None,
        ).stdout
    )


@pytest.mark.parametrize("name", ["plain.example", "dual.example"])
def test_name_in_the_hosts_file(ctl, member, name):
    assert ctl(f"{name}:{member.port}", "put", "a", "1") == "OK\n"
    assert "timed out" not in ctl(f"{name}:{member.port}", "doctor")


def test_closed_port_is_reported(ctl):
    assert "connection refused" in ctl(f"plain.example:{free_port()}", "status")


@pytest.mark.parametrize("bundle", [("old", "new"), ("new", "old"), ("old", "other")], ids="-".join)
def test_two_cas_with_the_same_subject(ctl, work, pki, bundle):
    cas = {name: pki.ca(name, cn="same") for name in ("old", "new", "other")}
    certificate = pki.issue("member", ca="new")
    # Sign it again without authorityKeyIdentifier, so that only the signature identifies the issuer.
    run(
        "openssl",
        "x509",
        "-req",
        "-in",
        "member.csr",
        "-CA",
        "new.crt",
        "-CAkey",
        "new.key",
        "-out",
        certificate.cert,
        "-extfile",
        "/dev/stdin",
        input="subjectAltName=IP:127.0.0.1\nauthorityKeyIdentifier=none\n",
        cwd=pki.directory,
    )
    member = Member(work, tls=certificate).start()
    (work / "bundle").write_text("".join(cas[name].cert.read_text() for name in bundle))
    assert (ctl(member.url, "--cacert=bundle", "put", "a", "1") == "OK\n") == ("new" in bundle)

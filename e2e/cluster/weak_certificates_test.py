"""Certificates that etcd rejects and earlier releases accepted still work, and cause a warning with their subject."""

import pytest
from harness import Certificate, Member, run

CA = "basicConstraints=critical,CA:TRUE"
P256 = "ec", "-pkeyopt", "ec_paramgen_curve:P-256"


def issue(work, name, issuer=None, *extensions, key=P256, subject=""):
    signer = ["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer else []
    options = [f"-addext={extension}" for extension in extensions]
    files = "-keyout", f"{name}.key", "-out", f"{name}.crt"
    run("openssl", "req", "-x509", "-nodes", "-newkey", *key, "-subj", f"/CN={subject or name}", *signer, *options, *files, cwd=work)


def short_rsa_key(work):
    issue(work, "root", key=["rsa:1016"])
    return ["root"], "root", "fewer than 1,024 bits"


def other_curve(work):
    issue(work, "root", key=["ec", "-pkeyopt", "ec_paramgen_curve:secp256k1"])
    return ["root"], "root", "its curve is not"


def dsa_key(work):
    run("openssl", "dsaparam", "-out", work / "parameters", "1024")
    issue(work, "root", key=["dsa:parameters"])
    return ["root"], "root", "not an RSA, ECDSA or Ed25519 key"


def excluded_name(work):
    issue(work, "root", None, "nameConstraints=excluded;DNS:secret.example.test")
    return ["root"], "leaf", "its wildcard covers secret.example.test"


def path_too_long(work):
    issue(work, "root", None, f"{CA},pathlen:0")
    issue(work, "middle", "root", CA, subject="root")
    return ["middle", "root"], "root", "allows 0 intermediate CAs"


@pytest.mark.parametrize("make_issuers", [short_rsa_key, other_curve, dsa_key, excluded_name, path_too_long])
def test_a_client_certificate_that_etcd_rejects_causes_one_warning(work, pki, make_issuers):
    issuers, subject, reason = make_issuers(work)
    issue(work, "leaf", issuers[0], "basicConstraints=CA:FALSE", "subjectAltName=DNS:*.example.test")
    (work / "chain.crt").write_text("".join((work / f"{name}.crt").read_text() for name in ("leaf", *issuers[:-1])))
    server = pki.issue("member")
    member = Member(work, tls=server, flags=[f"--trusted-ca-file={work / 'root.crt'}", "--client-cert-auth"])
    member.client_tls = Certificate(work / "chain.crt", work / "leaf.key", server.ca)
    member.start().put("key", "value")
    assert [(record["subject"], reason in record["reason"]) for record in member.records() if "etcd and other Go" in record["msg"]] == [
        (f"/CN={subject}", True)
    ]

"""TLS and authentication are enabled and disabled under load, and the CA is rotated."""

import base64
import random
import secrets
import subprocess
import time

import tls_clients
from fairlead_cluster import KubeCluster, uids
from harness import CallError, Json, call
from scenario import LOGS, deleting_operator, note, under_load
from tls_clients import OUTSIDE_NAME, QUIET, etcdctl_outside, mounted
from traffic import Traffic

OVERLAP = "60s"  # long enough for the kubelet to refresh a mounted Secret
PASSWORD = f"with space {secrets.token_hex(8)}"


def test_tls_and_authentication_change_under_load():
    """Enables TLS beside HTTP, rotates the CA, enables and disables authentication, and returns to HTTP."""
    seed = random.randrange(1000)
    note(f"seed {seed}")
    with under_load("tls") as (cluster, traffic), deleting_operator(random.Random(seed)):
        _tls(cluster, {"mode": "Auto", "allowHTTP": True, "overlap": OVERLAP})
        note(f"https and http: healthy after {cluster.healthy(3):.0f} s; writes by http paused {traffic.gap()}")
        # External names are added to the certificate without a restart.
        service = cluster.namespace.get("service", f"{cluster.name}-client")["spec"]["clusterIP"]
        _tls(cluster, {"names": [OUTSIDE_NAME]})
        cluster.wait_until("the certificate to have its new name", lambda: _is_for(cluster, OUTSIDE_NAME))
        with mounted(cluster, f"{cluster.name}-client") as folder:
            cluster.wait_until("clients outside to be served", lambda: etcdctl_outside(service, folder))
            secured = Traffic(f"https://{service}:2379", LOGS / "tls" / "secured", "--tls", str(folder), plain=cluster.endpoint())
            try:
                time.sleep(QUIET)
                _rotate_ca(cluster, secured)
                secured.finish()
            finally:
                secured.close()
        _toggle_authentication(cluster)
        _disable_tls(cluster, traffic)


def _tls(cluster: KubeCluster, change: Json | None) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": {"tls": change}})


def _is_for(cluster: KubeCluster, name: str) -> bool:
    """Returns whether the members' certificate is valid for this host name."""
    pem = base64.b64decode(cluster.namespace.get("secret", f"{cluster.name}-members")["data"]["tls.crt"])
    output = subprocess.run(["openssl", "x509", "-noout", "-checkhost", name], input=pem, capture_output=True, check=True).stdout
    return b"does match" in output


def _rotate_ca(cluster: KubeCluster, secured: Traffic) -> None:
    """Rotates the CA while a TLS client writes."""
    name, pods = "rotate", uids(cluster.pods())
    old, quiet = cluster.namespace.get("secret", f"{cluster.name}-client")["data"]["ca.crt"], secured.slowest(QUIET)
    secured.gap()
    cluster.namespace.create(
        {
            "apiVersion": "fairlead.io/v1alpha1",
            "kind": "FairleadOperation",
            "metadata": {"name": name},
            "spec": {"clusterRef": {"name": cluster.name}, "rotateCertificates": {}},
        }
    )
    cluster.namespace("wait", "--for=condition=Complete", f"flo/{name}", "--timeout=600s")
    assert cluster.namespace.get("secret", f"{cluster.name}-client")["data"]["ca.crt"] != old, "the CA has not changed"
    cluster.healthy(3)
    assert uids(cluster.pods()) == pods, "pods were replaced for certificates"
    note(
        f"CA rotation: 99 % of the writes by https took at most {secured.slowest():.0f} ms, before it {quiet:.0f} ms; "
        f"they paused {secured.gap()}"
    )
    # New connections trust only the new CA.
    cluster.delete_pod(cluster.leader())
    cluster.healthy(3)
    note(f"then the leader's pod deleted: {secured.gap()}")


def _toggle_authentication(cluster: KubeCluster) -> None:
    tls_clients.etcdctl_in_pod(cluster, "put", "x", "1")
    cluster.namespace.create(
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": "root"},
            "type": "kubernetes.io/basic-auth",
            "stringData": {"username": "root", "password": PASSWORD},
        }
    )
    cluster.namespace.patch("flc", cluster.name, {"spec": {"auth": {"rootSecretName": "root"}}})
    range_of_x = {"key": base64.b64encode(b"x").decode()}

    def refused() -> bool:
        try:
            call(cluster.endpoint(), "kv/range", range_of_x)
        except CallError as error:
            return "user name is empty" in str(error)
        return False

    cluster.wait_until("anonymous clients to be refused", refused)
    token = call(cluster.endpoint(), "auth/authenticate", {"name": "root", "password": PASSWORD})["token"]
    assert token and tls_clients.etcdctl_in_pod(cluster, "get", "x").split() == ["x", "1"], "etcdctl in a pod is root"
    note("authentication: anonymous clients are refused, root logs in, etcdctl in a pod needs no flags")
    cluster.namespace.patch("flc", cluster.name, {"spec": {"auth": None}})
    cluster.wait_until("anonymous clients to be served again", lambda: not refused())


def _disable_tls(cluster: KubeCluster, traffic: Traffic) -> None:
    """Returns to plain HTTP, which the first writer has used throughout."""
    _tls(cluster, None)
    note(f"http alone: healthy after {cluster.healthy(3):.0f} s; writes by http paused {traffic.gap()}")
    cluster.wait_until(
        "the Secrets to go",
        lambda: not any(one["metadata"]["name"].startswith(f"{cluster.name}-") for one in cluster.namespace.all("secrets")),
    )
    traffic.finish()

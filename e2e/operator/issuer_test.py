"""A real cert-manager issues and renews a cluster's certificates."""

import contextlib
import json
import ssl
import subprocess
import time
from collections.abc import Iterator

from fairlead_cluster import KubeCluster, uids
from harness import ROOT, Json
from kube import Namespace, kubectl
from scenario import LOGS, note, under_load
from tls_clients import OUTSIDE_NAME, QUIET, etcdctl_outside, mounted
from traffic import Traffic

CA_ISSUER = {"name": "e2e", "kind": "ClusterIssuer"}


def test_issuer_renews_certificates_under_load():
    """A cluster comes up with certificates of a ClusterIssuer. They are renewed while clients write, and no request fails."""
    with _cert_manager():
        _create_ca()
        begin = time.monotonic()
        with under_load("issuer", tls={"mode": "CertManager", "issuerRef": CA_ISSUER, "allowHTTP": True}) as (cluster, traffic):
            note(f"healthy {time.monotonic() - begin:.0f} s after its creation")
            service = cluster.namespace.get("service", f"{cluster.name}-client")["spec"]["clusterIP"]
            _reissued(cluster, "flc", cluster.name, {"spec": {"tls": {"names": [OUTSIDE_NAME]}}})
            _certificate(cluster.namespace, "client", {"usages": ["client auth"], "dnsNames": ["client"], "issuerRef": CA_ISSUER})
            with mounted(cluster, "client") as folder:
                cluster.wait_until("clients outside to be served", lambda: etcdctl_outside(service, folder))
                secured = Traffic(f"https://{service}:2379", LOGS / "issuer" / "secured", "--tls", str(folder), plain=cluster.endpoint())
                try:
                    time.sleep(QUIET)
                    _renewed(cluster)
                    assert etcdctl_outside(service, folder), "new connections fail"
                    time.sleep(QUIET)
                    secured.finish()
                finally:
                    secured.close()
                assert not secured.errors, f"requests failed: {secured.errors}"
            traffic.finish()


@contextlib.contextmanager
def _cert_manager() -> Iterator[None]:
    script = ROOT / "e2e/kube/cert_manager.sh"
    subprocess.run([script, "up"], check=True)
    try:
        yield
    finally:
        subprocess.run([script, "down"], check=True)


def _create_ca() -> None:
    """Creates a ClusterIssuer with a self-signed CA."""
    here = Namespace("cert-manager")
    _issuer("self-signed", {"selfSigned": {}})
    _certificate(here, "authority", {"isCA": True, "commonName": "e2e", "issuerRef": {"name": "self-signed", "kind": "ClusterIssuer"}})
    _issuer(CA_ISSUER["name"], {"ca": {"secretName": "authority"}})


def _issuer(name: str, spec: Json) -> None:
    kubectl("create", "-f", "-", stdin=_object("ClusterIssuer", name, spec))
    kubectl("wait", f"clusterissuer/{name}", "--for=condition=Ready", "--timeout=60s")


def _certificate(here: Namespace, name: str, spec: Json) -> None:
    """Creates a Certificate and waits until its Secret, which has the same name, is issued."""
    here.create(_object("Certificate", name, {"secretName": name, **spec}))
    here("wait", f"certificate/{name}", "--for=condition=Ready", "--timeout=60s")


def _object(kind: str, name: str, spec: Json) -> Json:
    return {"apiVersion": "cert-manager.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def _members(cluster: KubeCluster) -> Json:
    """Returns the Certificate that the operator created for the members."""
    return cluster.namespace.get("certificate", f"{cluster.name}-members")


def _reissued(cluster: KubeCluster, kind: str, name: str, change: Json, *flags: str) -> None:
    """Applies a patch that makes cert-manager reissue the certificate, and triggers a reconciliation."""
    before = _members(cluster)["status"]["revision"]
    cluster.namespace("patch", kind, name, "--type=merge", "-p", json.dumps(change), *flags)
    cluster.wait_until("another certificate", lambda: _members(cluster)["status"]["revision"] > before)
    # The operator looks for it every ten minutes, and whenever the cluster changes.
    cluster.namespace("annotate", "--overwrite", "flc", cluster.name, f"example.com/revision={before + 1}")


def _renewed(cluster: KubeCluster) -> None:
    """Triggers an early renewal, as `cmctl renew` does."""
    cluster.wait_until("all members to present the same certificate", lambda: len(_served_certificates(cluster)) == 1)
    old, pods, begin = _served_certificates(cluster), uids(cluster.pods()), time.monotonic()
    conditions = [one for one in _members(cluster)["status"]["conditions"] if one["type"] != "Issuing"]
    conditions.append({"type": "Issuing", "status": "True", "reason": "ManuallyTriggered"})
    _reissued(cluster, "certificate", f"{cluster.name}-members", {"status": {"conditions": conditions}}, "--subresource=status")
    cluster.wait_until("all members to present the new one", lambda: len(new := _served_certificates(cluster)) == 1 and new != old)
    assert uids(cluster.pods()) == pods, "pods were replaced for certificates"
    note(f"all members present the new certificate {time.monotonic() - begin:.0f} s after it was asked for")


def _served_certificates(cluster: KubeCluster) -> set[str]:
    return {ssl.get_server_certificate((pod["status"]["podIP"], 2379), timeout=5) for pod in cluster.pods().values()}

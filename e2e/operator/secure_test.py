"""TLS and authentication are enabled and disabled under load, and the CA is rotated."""

import base64
import contextlib
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Iterator

from cluster import Cluster, uids
from lab import LOGS, tell, under_load
from members import CallError, Json, call
from sizes import operator_dies
from traffic import Traffic

OVERLAP = "60s"  # long enough for the kubelet to refresh a mounted Secret
QUIET = 5.0  # seconds before the rotation
PASSWORD = "correct horse"
OUTSIDE_NAME = "db.example.test"


def tls() -> None:
    """Enables TLS beside HTTP, rotates the CA, enables and disables authentication, and returns to HTTP."""
    seed = random.randrange(1000)
    tell(f"seed {seed}")
    with under_load("tls") as (cluster, traffic), operator_dies(random.Random(seed)):
        _tls(cluster, {"mode": "Auto", "allowHTTP": True, "overlap": OVERLAP})
        tell(f"https and http: healthy after {cluster.healthy(3):.0f} s; writes by http paused {traffic.gap()}")
        # External names are added to the certificate without a restart.
        service = cluster.namespace.get("service", f"{cluster.name}-client")["spec"]["clusterIP"]
        _tls(cluster, {"names": [OUTSIDE_NAME]})
        cluster.wait_until("the certificate to have its new name", lambda: _is_for(cluster, OUTSIDE_NAME))
        with mounted(cluster, f"{cluster.name}-client") as folder:
            cluster.wait_until("clients outside to be served", lambda: etcdctl_outside(service, folder))
            secured = Traffic(f"https://{service}:2379", LOGS / "tls" / "secured", "--tls", str(folder), plain=cluster.endpoint())
            try:
                time.sleep(QUIET)
                _rotates(cluster, secured)
                secured.finish()
            finally:
                secured.close()
        _asks_for_passwords(cluster)
        _ends(cluster, traffic)


def _tls(cluster: Cluster, change: Json | None) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": {"tls": change}})


def _is_for(cluster: Cluster, name: str) -> bool:
    """Returns whether the members' certificate is valid for this host name."""
    pem = base64.b64decode(cluster.namespace.get("secret", f"{cluster.name}-members")["data"]["tls.crt"])
    said = subprocess.run(["openssl", "x509", "-noout", "-checkhost", name], input=pem, capture_output=True, check=True).stdout
    return b"does match" in said


def _etcdctl(cluster: Cluster, *words: str) -> str:
    """Runs etcdctl in a member's container, without flags for certificates or users."""
    return cluster.namespace("exec", next(iter(cluster.pods())), "--", "etcdctl", *words)


def etcdctl_outside(address: str, folder: pathlib.Path) -> bool:
    """Returns whether a client outside Kubernetes can read with the files of the client Secret."""
    certificates = [f"--{flag}={folder / file}" for flag, file in (("cacert", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key"))]
    with contextlib.suppress(CallError):
        return _run("etcdctl", f"--endpoints=https://{address}:2379", *certificates, "get", "x") == ""
    return False


def _run(*command: str) -> str:
    run = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    if run.returncode != 0:
        raise CallError(run.returncode, run.stderr)
    return run.stdout


@contextlib.contextmanager
def mounted(cluster: Cluster, secret: str) -> Iterator[pathlib.Path]:
    """Keeps a directory in sync with a Secret, as a volume mount does."""
    folder, over = LOGS / cluster.namespace.name.removeprefix("e2e-") / "mounted", threading.Event()
    folder.mkdir(parents=True)

    def copy() -> None:
        for key, text in cluster.namespace.get("secret", secret)["data"].items():
            fresh = folder / f".{key}"
            fresh.write_bytes(base64.b64decode(text))
            fresh.rename(folder / key)

    def follow() -> None:
        while not over.wait(5):
            with contextlib.suppress(CallError):
                copy()

    copy()
    thread = threading.Thread(target=follow, daemon=True)
    thread.start()
    try:
        yield folder
    finally:
        over.set()
        thread.join()


def _rotates(cluster: Cluster, secured: Traffic) -> None:
    """Rotates the CA while a TLS client writes."""
    name, pods = "rotate", uids(cluster.pods())
    old, quiet = cluster.namespace.get("secret", f"{cluster.name}-client")["data"]["ca.crt"], secured.slowest(QUIET)
    secured.gap()
    cluster.namespace.create({"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadOperation", "metadata": {"name": name},
                              "spec": {"clusterRef": {"name": cluster.name}, "rotateCertificates": {}}})
    cluster.namespace("wait", "--for=condition=Complete", f"flo/{name}", "--timeout=600s")
    assert cluster.namespace.get("secret", f"{cluster.name}-client")["data"]["ca.crt"] != old, "the CA has not changed"
    cluster.healthy(3)
    assert uids(cluster.pods()) == pods, "pods were replaced for certificates"
    tell(f"CA rotation: 99 % of the writes by https took at most {secured.slowest():.0f} ms, before it {quiet:.0f} ms; "
         f"they paused {secured.gap()}")
    # New connections trust only the new CA.
    cluster.delete_pod(cluster.leader())
    cluster.healthy(3)
    tell(f"then the leader's pod deleted: {secured.gap()}")


def _asks_for_passwords(cluster: Cluster) -> None:
    _etcdctl(cluster, "put", "x", "1")
    cluster.namespace.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "root"}, "type": "kubernetes.io/basic-auth",
                              "stringData": {"username": "root", "password": PASSWORD}})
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
    assert token and _etcdctl(cluster, "get", "x").split() == ["x", "1"], "etcdctl in a pod is root"
    tell("authentication: anonymous clients are refused, root logs in, etcdctl in a pod needs no flags")
    cluster.namespace.patch("flc", cluster.name, {"spec": {"auth": None}})
    cluster.wait_until("anonymous clients to be served again", lambda: not refused())


def _ends(cluster: Cluster, traffic: Traffic) -> None:
    """Returns to plain HTTP, which the first writer has used throughout."""
    _tls(cluster, None)
    tell(f"http alone: healthy after {cluster.healthy(3):.0f} s; writes by http paused {traffic.gap()}")
    cluster.wait_until("the Secrets to go", lambda: not any(
        one["metadata"]["name"].startswith(f"{cluster.name}-") for one in cluster.namespace.all("secrets")))
    traffic.finish()

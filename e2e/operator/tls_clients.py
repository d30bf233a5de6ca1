"""Clients of a cluster with TLS, inside and outside Kubernetes."""

import base64
import contextlib
import pathlib
import threading
from collections.abc import Iterator

from fairlead_cluster import KubeCluster
from harness import CallError, etcdctl
from scenario import LOGS

QUIET = 5.0  # seconds of undisturbed traffic around a change of certificates
OUTSIDE_NAME = "db.example.test"


def etcdctl_in_pod(cluster: KubeCluster, *words: str) -> str:
    """Runs etcdctl in a member's container, without flags for certificates or users."""
    return cluster.namespace("exec", next(iter(cluster.pods())), "--", "etcdctl", *words)


def etcdctl_outside(address: str, folder: pathlib.Path) -> bool:
    """Returns whether a client outside Kubernetes can read with the files of the client Secret."""
    certificates = [f"--{flag}={folder / file}" for flag, file in (("cacert", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key"))]
    result = etcdctl(f"--endpoints=https://{address}:2379", *certificates, "get", "x", code=None)
    return result.returncode == 0 and result.stdout == ""


@contextlib.contextmanager
def mounted(cluster: KubeCluster, secret: str) -> Iterator[pathlib.Path]:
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

"""Local-mode replacements for the functions that act on nodes, containers and the operator's Deployment."""

import os
import pathlib
import shutil
import signal
import subprocess
import time

import pytest
from fairlead_cluster import KubeCluster
from harness import Json
from kube import Namespace, name_of
from local_mode import LocalMode, process_of


class LocalNode:
    def __init__(self, local: LocalMode) -> None:
        self.local = local

    def replace_real_nodes(self, patch: pytest.MonkeyPatch) -> None:
        for name, value in {
            "nodes.signal": send_signal,
            "nodes.empty": self.empty,
            "nodes.bare_pod": bare_pod,
            "nodes.folder_of": self.folder_of,
            "nodes.power": lambda *_: None,
            "tls_clients.etcdctl_in_pod": self.etcdctl,
            "scenario.holds_lease": lambda _: True,
            "scenario.wait_for_operator": lambda: None,
            "fairlead_cluster.KubeCluster.too_few_nodes": True,
        }.items():
            patch.setattr(name, value)

    def folder_of(self, namespace: Namespace, claim: str) -> pathlib.Path:
        return pathlib.Path(self.local.directory, "volumes", namespace.get("pvc", claim)["spec"]["volumeName"])

    def empty(self, namespace: Namespace, claim: str) -> int:
        folder = self.folder_of(namespace, claim) / "data"
        size = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())
        shutil.rmtree(folder)
        return int(size)

    def etcdctl(self, cluster: KubeCluster, *words: str) -> str:
        """Runs fairleadctl with the certificate that a member has mounted."""
        pod = next(iter(cluster.pods().values()))
        mounted = self.local.directory / "pods" / pod["metadata"]["uid"] / "volumes/certificates"
        flags = [f"--{flag}={mounted / file}" for flag, file in (("cacert", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key"))]
        endpoint = cluster.endpoint().replace("http:", "https:")
        return subprocess.check_output([self.local.bin_dir / "fairleadctl", f"--endpoints={endpoint}", *flags, *words], text=True)


def send_signal(pod: Json, name: str) -> None:
    process = process_of(pod)
    assert process, f"{name_of(pod)} has no process"
    os.kill(process, signal.Signals[name])


def bare_pod(namespace: Namespace) -> float:
    begin = time.monotonic()
    namespace.create(
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "bare"},
            "spec": {"containers": [{"name": "fairlead", "image": "localhost/fairlead:dev"}]},
        }
    )
    namespace("wait", "--for=condition=Ready", "pod/bare", "--timeout=300s")
    took = time.monotonic() - begin
    namespace("delete", "pod", "bare")
    return took

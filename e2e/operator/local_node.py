"""Local-mode replacements for the functions that act on nodes, containers and the operator's Deployment."""

import contextlib
import os
import pathlib
import random
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from unittest import mock

from cluster import Cluster
from kube import Namespace, name_of
from lab import OPERATOR, operator_pod, tell
from local_mode import LocalMode, process_of
from members import CallError, Json


class LocalNode:
    def __init__(self, local: LocalMode) -> None:
        self.local = local

    def replace_real_nodes(self) -> None:
        for name, function in {"failures.signal": send_signal, "failures.empty": self.empty, "failures.bare_pod": bare_pod,
                               "sizes.operator_dies": operator_dies, "secure.operator_dies": operator_dies,
                               "backups.operator_dies": operator_dies, "backups.signal": send_signal, "backups.empty": self.empty,
                               "backups.folder_of": self.folder_of,
                               "secure._etcdctl": self.etcdctl, "lab.power": lambda *_: None}.items():
            mock.patch(name, function).start()

    def folder_of(self, namespace: Namespace, claim: str) -> pathlib.Path:
        return pathlib.Path(self.local.directory, "volumes", namespace.get("pvc", claim)["spec"]["volumeName"])

    def empty(self, namespace: Namespace, claim: str) -> int:
        folder = self.folder_of(namespace, claim) / "data"
        size = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())
        shutil.rmtree(folder)
        return int(size)

    def etcdctl(self, cluster: Cluster, *words: str) -> str:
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
    namespace.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bare"},
                      "spec": {"containers": [{"name": "fairlead", "image": "localhost/fairlead:dev"}]}})
    namespace("wait", "--for=condition=Ready", "pod/bare", "--timeout=300s")
    took = time.monotonic() - begin
    namespace("delete", "pod", "bare")
    return took


@contextlib.contextmanager
def operator_dies(chance: random.Random) -> Iterator[None]:
    over, times = threading.Event(), 0

    def kill() -> None:
        nonlocal times
        while not over.wait(chance.uniform(0, 10)):
            with contextlib.suppress(CallError, IndexError):
                OPERATOR("delete", "pod", name_of(operator_pod()), "--wait=false", *chance.choice([(), ("--grace-period=0", "--force")]))
                times += 1

    thread = threading.Thread(target=kill, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        tell(f"the operator's pod was deleted {times} times")

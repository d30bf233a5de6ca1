"""Injects faults on the nodes: powers them off, sends signals to containers and empties volumes.

Call these functions as nodes.NAME(), so that local_node.py can replace them in local mode.
"""

import os
import pathlib
import shutil
import subprocess
import time

from harness import ROOT, Json
from kube import Namespace, kubectl

STATE = pathlib.Path(os.environ.get("FAIRLEAD_STATE", "/var/lib/fairlead-demo"))


def all_nodes() -> list[str]:
    return kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}").split()


def power(node: str, how: str) -> None:
    """`how` is off, cut or on, as in `./dev e2e kube node`."""
    subprocess.run([ROOT / "e2e/kube/node_power.sh", node, how], check=True, stdout=subprocess.DEVNULL)


def signal(pod: Json, name: str) -> None:
    """Sends a signal to the server's process. It is addressed by container ID, so no other process can receive it."""
    status = next(one for one in pod["status"]["containerStatuses"] if one["name"] in ("fairlead", "archive"))
    container = status["containerID"].removeprefix("containerd://")
    socket = STATE / pod["spec"]["nodeName"] / "containerd.sock"
    subprocess.run(["ctr", "-a", socket, "-n", "k8s.io", "tasks", "kill", "--signal", name, container], check=True)


def folder_of(namespace: Namespace, claim: str) -> pathlib.Path:
    """Returns the volume's directory on this machine."""
    volume = namespace.get("pv", namespace.get("pvc", claim)["spec"]["volumeName"])
    source = volume["spec"]
    if "local" in source:
        return pathlib.Path(source["local"]["path"])
    return STATE / "volumes" / pathlib.Path(source["hostPath"]["path"]).name


def empty(namespace: Namespace, claim: str) -> int:
    """Deletes the content of a volume and returns the number of bytes deleted."""
    folder = folder_of(namespace, claim)
    assert folder.is_relative_to(STATE), folder
    size = sum(path.lstat().st_size for path in folder.rglob("*") if path.is_file())
    for path in folder.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()
    return size


def node_of(pod: Json) -> str:
    return str(pod["spec"]["nodeName"])


def bare_pod(namespace: Namespace) -> float:
    """Returns the seconds that an idle pod needs to become Ready, as a baseline for this machine."""
    security = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
    container = {
        "name": "pause",
        "image": "localhost/pause:1",
        "imagePullPolicy": "Never",
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    body = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "bare"},
        "spec": {"terminationGracePeriodSeconds": 0, "securityContext": security, "containers": [container]},
    }
    begin = time.monotonic()
    namespace.create(body)
    namespace("wait", "--for=condition=Ready", "pod/bare", "--timeout=300s")
    took = time.monotonic() - begin
    namespace("delete", "pod", "bare")
    return took

"""Installs the operator, and provides namespaces and clusters under load for the scenarios."""

import contextlib
import os
import pathlib
import random
import shutil
import subprocess
import threading
from collections.abc import Iterator

import nodes
from fairlead_cluster import KubeCluster
from harness import ROOT, CallError, Json
from kube import Namespace, kubectl, name_of
from nodes import all_nodes
from traffic import Traffic

LOGS = pathlib.Path(os.environ.get("FAIRLEAD_LOGS", ROOT / os.environ.get("FAIRLEAD_LOG_DIR", "build/log") / "operator"))
OPERATOR = Namespace("fairlead-system")
ENFORCE = "pod-security.kubernetes.io/enforce"


def note(text: str) -> None:
    print(f"     {text}", flush=True)


def plugin(here: Namespace, *words: str) -> str:
    """Returns the output of `kubectl fairlead`, regardless of its exit code."""
    command = [str(ROOT / "build/bin/kubectl-fairlead"), *words, "-n", here.name]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def install(manifests: pathlib.Path, images: dict[str, str] | None = None) -> None:
    """Installs the operator as documented. `images` maps image names to their replacements."""
    for crd in sorted((manifests / "crds").glob("*.yaml")):
        kubectl("apply", "--server-side", "--force-conflicts", "-f", str(crd))
    kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", str(manifests / "crds"))
    kubectl("api-resources")  # refreshes kubectl's discovery cache, which determines what `kubectl delete all` covers
    text = (manifests / "operator.yaml").read_text()
    for old, new in (images or {}).items():
        text = text.replace(old, new)
    kubectl("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=text)
    OPERATOR("rollout", "restart", "deployment/fairlead-operator")  # its image may be newer than its pod
    wait_for_operator()


def wait_for_operator() -> None:
    OPERATOR("rollout", "status", "deployment/fairlead-operator", "--timeout=300s")


def holds_lease(pod: str) -> bool:
    return bool(OPERATOR.get("lease", "fairlead-operator")["spec"].get("holderIdentity", "").startswith(pod))


def uninstall() -> None:
    """Removes the operator and the CRDs. No cluster may exist, because it would be deleted too."""
    clusters = kubectl("get", "flc", "--all-namespaces", "--ignore-not-found", "-o", "name")
    assert not clusters, f"other clusters are in this Kubernetes:\n{clusters}"
    kubectl("delete", "--ignore-not-found", "--timeout=120s", "-f", str(ROOT / "manifests/operator.yaml"))
    kubectl("delete", "--ignore-not-found", "--timeout=120s", "-f", str(ROOT / "manifests/crds"))


def operator_pod() -> Json:
    return OPERATOR.all("pods", "app.kubernetes.io/name=fairlead-operator")[0]


@contextlib.contextmanager
def namespace(name: str) -> Iterator[Namespace]:
    """Creates a namespace. On exit it saves the namespace's state to the logs and deletes it."""
    here = Namespace(f"e2e-{name}")
    shutil.rmtree(LOGS / name, ignore_errors=True)
    (LOGS / name).mkdir(parents=True)
    kubectl(
        "create",
        "-f",
        "-",
        stdin={
            "apiVersion": "v1",
            "kind": "Namespace",
            "metadata": {"name": here.name, "labels": {ENFORCE: "restricted", f"{ENFORCE}-version": "latest"}},
        },
    )
    try:
        yield here
    finally:
        _save(here, LOGS / name)
        _clear(here)


@contextlib.contextmanager
def under_load(name: str, replicas: int = 3, **spec: object) -> Iterator[tuple[KubeCluster, Traffic]]:
    """Starts a cluster with a writer and a watcher. The scenario must call traffic.finish() to check their results."""
    with namespace(name) as here:
        cluster = KubeCluster(here, replicas, **spec)
        traffic = Traffic(cluster.endpoint(), LOGS / name)
        try:
            yield cluster, traffic
        finally:
            traffic.close()


def _save(here: Namespace, folder: pathlib.Path) -> None:
    """Saves objects, Events and logs for debugging."""
    commands = {
        "objects": ["get", "flc,flm,pods,pvc,services,pdb", "-o", "wide"],
        "clusters": ["get", "fairlead", "-o", "yaml"],
        "events": ["get", "events", "--sort-by=.lastTimestamp"],
        "pods": ["describe", "pods"],
        "members": ["logs", "--selector=app.kubernetes.io/name=fairlead", "--prefix", "--tail=1000"],
    }
    for name, words in commands.items():
        with contextlib.suppress(CallError):
            (folder / f"{name}.txt").write_text(here(*words))
    with contextlib.suppress(CallError):
        (folder / "operator.txt").write_text(OPERATOR("logs", "--selector=app.kubernetes.io/name=fairlead-operator", "--tail=2000"))


def _clear(here: Namespace) -> None:
    for node in all_nodes():
        nodes.power(node, "on")
        kubectl("uncordon", node)
    with contextlib.suppress(CallError):
        for cluster in here.all("flc"):
            here.patch("flc", name_of(cluster), {"spec": {"deletionProtection": False}})
        here("delete", "flc", "--all", "--timeout=120s")
    # The operator does not remove the finalizers of orphaned members.
    for member in here.all("flm"):
        with contextlib.suppress(CallError):
            here.patch("flm", name_of(member), {"metadata": {"finalizers": None}})
    kubectl("delete", "namespace", here.name, "--timeout=300s")


@contextlib.contextmanager
def deleting_operator(rng: random.Random) -> Iterator[None]:
    """Repeatedly deletes the operator's pod, gracefully or by force, soon after it has acquired the Lease."""
    over, times = threading.Event(), 0

    def kill() -> None:
        nonlocal times
        while not over.wait(0.5):
            with contextlib.suppress(CallError, IndexError):
                pod = name_of(operator_pod())
                if not holds_lease(pod):
                    continue
                over.wait(rng.uniform(0, 10))
                OPERATOR("delete", "pod", pod, "--wait=false", *rng.choice([(), ("--grace-period=0", "--force")]))
                times += 1

    thread = threading.Thread(target=kill, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        wait_for_operator()
        note(f"the operator's pod was deleted {times} times")

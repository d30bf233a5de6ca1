"""Typos, bad rollouts and unlucky placement: none may cost the quorum, and the status must name the cause."""

import contextlib
import http.client
import json
import secrets
import subprocess

import nodes
from bucket import bucket, secret
from fairlead_cluster import KubeCluster, uids
from harness import CallError, Json, b64, call
from kube import is_true, kubectl
from nodes import node_of
from scenario import namespace, note, operator_pod, plugin, under_load
from tasks import BACKUP, EVERYTHING, run_task


def _change(cluster: KubeCluster, **spec: object) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": spec})


def test_badrollout_keeps_the_quorum():
    """An image that cannot be pulled, then one that crashes. Meanwhile a healthy pod is deleted, and the cluster hibernates."""
    with under_load("badrollout") as (cluster, traffic):
        claims = uids(cluster.claims())
        _change(cluster, image="localhost/fairlead:typo")
        assert "localhost/fairlead:typo" in cluster.reports("Stalled", "ImagePullFailed")
        assert len(plugin(cluster.namespace, "why").splitlines()) == 2
        cluster.delete_pod(next(name for name, pod in cluster.pods().items() if is_true(pod, "Ready")))
        traffic.wait_for_writes()
        _change(cluster, image="localhost/fairlead-operator:dev")  # this image rejects the server's flags
        cluster.reports("Stalled", "ContainerCrashed")
        cluster.scale(0)
        cluster.wait_until("the pods to end", lambda: not cluster.pods())
        cluster.scale(3)
        traffic.wait_for_writes()
        _change(cluster, image=None)
        note(f"the image is reverted: healthy after {cluster.healthy(3):.0f} s")
        assert uids(cluster.claims()) == claims
        traffic.finish()


def test_typos_are_reported():
    """The API server rejects or warns about typos, and the status reports specs whose pods would be rejected."""
    with namespace("typos") as here:
        here("create", "quota", "tight", "--hard=pods=1,limits.memory=600Mi")
        cluster = KubeCluster(here, 1, resources={"limits": {"memory": "512Mi"}})
        pods = uids(cluster.pods())
        cases: list[tuple[bool, str, Json]] = [
            (True, "needs a unit", {"storage": {"size": "10"}}),
            (False, "thousandths", {"resources": {"limits": {"memory": "512m"}}}),
            (True, "unknown key", {"resources": {"limits": {"memroy": "1Gi"}}}),
            (True, "unknown key", {"scheduling": {"affinity": {"nodeAfinity": {}}}}),
        ]
        for accepted, message, spec in cases:
            run = subprocess.run(
                ["kubectl", "-n", here.name, "patch", "flc/c", "--dry-run=server", "--type=merge", "-p", json.dumps({"spec": spec})],
                capture_output=True,
                text=True,
                check=False,
            )
            assert (run.returncode == 0) == accepted and message in run.stderr, (spec, run.stderr)
        _change(cluster, resources={"requests": {"memory": "1Gi"}})
        assert "less than or equal" in cluster.reports("Stalled", "ActionRefused")
        _change(cluster, resources={"requests": None, "limits": {"memory": "1Gi"}})
        cluster.wait_until("the quota's refusal", lambda: "exceeded quota" in cluster.condition("Stalled")["message"])
        assert uids(cluster.pods()) == pods
        _change(cluster, resources={"limits": {"memory": "600Mi"}}, scheduling={"affinity": {"nodeAffinity": {"requird": [1]}}})
        assert "nodeAffinity.requird" in cluster.reports("SpecAccepted", "UnknownField")
        cluster.healthy(1)


def test_causes_of_outages_are_reported():
    """A full store, too little memory, and a volume without its manifest."""
    with bucket() as s3, namespace("causes") as here:
        cluster = KubeCluster(here, 1, storage={"size": "60Mi"})
        assert cluster.body()["status"]["fairleadVersion"] in here("get", "flc").split()
        for reason, count in (("SpaceLow", 17), ("NoSpace", 4)):
            for i in range(count):
                with contextlib.suppress(CallError):
                    call(cluster.endpoint(), "kv/put", {"key": b64(f"{reason}{i}"), "value": b64("x" * (1 << 20))})
            assert "runbooks.md#volume-full" in cluster.reports("SpaceAvailable", reason)
        assert not is_true(cluster.body(), "Ready") and not is_true(cluster.body(), "Available")
        _change(cluster, storage={"size": "1Gi"})
        note(f"a larger volume ends NOSPACE after {cluster.healthy(1):.0f} s")
        # The server stays within its memory limit, so the test configures a limit that is too high.
        _change(cluster, resources={"limits": {"memory": "16Mi"}}, pods={"env": [{"name": "ETCD_FAIRLEAD_MEMORY_LIMIT", "value": "1GiB"}]})

        def killed() -> bool:
            with contextlib.suppress(OSError, CallError, http.client.HTTPException):
                call(cluster.endpoint(), "kv/range", EVERYTHING, timeout=5)
            return bool(cluster.condition("QuorumHealthy")["reason"] == "OOMKilled")

        cluster.wait_until("the cause", killed)
        _change(cluster, resources=None, backup={"store": s3.store(here)}, repair={"totalLoss": "RestoreLatestVerified"})
        cluster.healthy(1)
        [(name, pod)] = cluster.pods().items()
        (nodes.folder_of(here, cluster.claim_of(name)) / "data/manifest").unlink()
        nodes.signal(pod, "SIGKILL")
        cluster.reports("Stalled", "DataLost")
        assert not here.all("flr"), "damaged data counted as a total loss"


def test_longnames_and_a_password_change():
    """The longest names, with TLS and a backup; then root's password changes."""
    with bucket() as s3, namespace("n" * 59) as here:
        secret(here, "root", {"password": secrets.token_hex()})
        cluster = KubeCluster(here, 3, "c" * 52, tls={"allowHTTP": True}, backup={"store": s3.store(here)})
        run_task(cluster, BACKUP, "Saved")
        _change(cluster, auth={"rootSecretName": "root"}, backup=None)
        cluster.wait_until("authentication", lambda: cluster.body()["status"]["intent"].get("credential", "none") != "none")
        login = {"name": "root", "password": secrets.token_hex()}
        here.patch("secret", "root", {"stringData": {"password": login["password"]}})
        cluster.wait_until("the new password", lambda: call(cluster.endpoint(), "auth/authenticate", login), 300)


def test_deletednode_member_is_replaced():
    """A node with a local volume is deleted. Its member's successor shares a node until the node is back."""
    with under_load("deletednode", storage={"storageClassName": "local"}) as (cluster, traffic):
        name, node = next((name, node_of(pod)) for name, pod in cluster.pods().items() if node_of(pod) != node_of(operator_pod()))
        nodes.power(node, "off")
        try:
            cluster.wait_until("the dead node's name", lambda: f"describe node {node}" in plugin(cluster.namespace, "why"))
            kubectl("delete", "node", node)
            cluster.namespace("delete", "pod", name, "--force", "--ignore-not-found")  # as Kubernetes does a minute later
            cluster.reports("FaultTolerant", "SharedNode")
        finally:
            nodes.power(node, "on")
        note(f"spread again after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")
        assert len({node_of(pod) for pod in cluster.pods().values()}) == 3 and name not in cluster.pods()
        traffic.finish()

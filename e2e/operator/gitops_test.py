"""Manifests that are deleted and applied again, namespaces that are deleted, and tools that wait for a status."""

import contextlib
import json
import os
import re
import subprocess
import time

import yaml
from bucket import bucket
from fairlead_cluster import CLUSTER, KubeCluster, uids
from harness import ROOT, CallError, Json, b64, call, wait_for
from kube import Namespace, is_true, kubectl, name_of
from scenario import OPERATOR, namespace, note, plugin, under_load
from tasks import BACKUP, RESTORE, run_task

RESTORE_IF_EXISTS = {"restoreIfExists": True}


def test_adoption_of_orphaned_objects():
    """A cluster with TLS is deleted with --cascade=orphan and applied again under load."""
    tls = {"mode": "Auto", "allowHTTP": True}
    with under_load("adoption", tls=tls) as (cluster, traffic):
        here, pods, before = cluster.namespace, uids(cluster.pods()), cluster.body()
        for _ in range(2):
            here("delete", "flc", cluster.name, "--cascade=orphan")
            KubeCluster(here, 3, tls=tls)
            assert uids(cluster.pods()) == pods and cluster.body()["status"]["clusterID"] == before["status"]["clusterID"]
        note(f"adopted twice; writes paused {traffic.gap()}")
        cluster.scale(5)
        cluster.healthy(5)
        assert len(here.all("pods", f"fairlead.io/cluster-uid={before['metadata']['uid']}")) == 5
        traffic.finish()
        member = here.all("flm")[0]
        with namespace("copied") as other:  # deleting a copied FairleadMember must not hang
            other.create(member | {"metadata": {key: member["metadata"][key] for key in ("name", "finalizers", "ownerReferences")}})
            other("delete", "flm", "--all", "--timeout=120s")
        here("delete", "flc", cluster.name)
        wait_for("the adopted objects to go", lambda: not here.all("pods,pvc,services,secrets,pdb"))


def test_recreated_cluster_finds_its_backups():
    """A manifest with restoreIfExists is applied with an empty, an unreadable and a filled bucket; then one without the setting."""
    with bucket() as s3, namespace("recreated") as here:
        backup = {"store": s3.store(here)}
        cluster = KubeCluster(here, 1, backup=backup, bootstrap=RESTORE_IF_EXISTS)
        cluster.put("first")
        here("delete", "flc", cluster.name)
        here.patch("secret", "s3", {"stringData": {"AWS_SECRET_ACCESS_KEY": "wrong"}})
        here.create(
            {
                "apiVersion": "fairlead.io/v1alpha1",
                "kind": "FairleadCluster",
                "metadata": {"name": cluster.name},
                "spec": {"replicas": 1, "backup": backup, "repair": {"totalLoss": "RestoreLatestVerified"}},
            }
        )
        assert "AccessDenied" in json.dumps([cluster.reports("Stalled", "RestoreFailed"), here.all("flr")]) and not cluster.pods()
        here.patch("secret", "s3", {"stringData": s3.credentials})
        here.patch("flc", cluster.name, {"spec": {"bootstrap": RESTORE_IF_EXISTS}})
        cluster.healthy(1)
        assert cluster.has("first")

        here("delete", "flc", cluster.name)
        KubeCluster(here, 1, backup=backup)
        assert "FairleadBackup c-final-" in cluster.reports("EarlierData", "StartedEmpty") and not cluster.has("first")
        wait_for("the Event", lambda: "StartedEmpty" in here("get", "events"))
        assert argo_health(cluster.body()) == "Degraded" and "runbooks.md#earlier-data" in plugin(here, "why")
        assert argo_health(run_task(cluster, RESTORE, "Restored", id="once", allowOtherCluster=True)) == "Healthy"
        cluster.reports("EarlierData", "NoEarlierData")
        cluster.put("second")
        run_task(cluster, RESTORE, "AlreadyRestored", id="once", allowOtherCluster=True)
        assert cluster.has("first") and cluster.has("second")

        for bootstrap in ({}, RESTORE_IF_EXISTS, {"mode": "Restore"}):  # the last backup of the empty one must not hide the data
            here("delete", "flc", cluster.name)
            assert KubeCluster(here, 1, backup=backup, bootstrap=bootstrap).has("second") == bool(bootstrap)
        here.patch("flc", cluster.name, {"spec": {"bootstrap": {"mode": None, **RESTORE_IF_EXISTS}}})
        cluster.healthy(1)


def test_lastwrites_survive_a_deletion():
    """A client writes until its deleted cluster stops, so the final backup lacks the last writes."""
    with bucket() as s3, namespace("lastwrites") as here:
        spec: Json = {"backup": {"store": s3.store(here)}, "bootstrap": RESTORE_IF_EXISTS}
        cluster = KubeCluster(here, 1, **spec)
        url, acknowledged = cluster.endpoint(), 0
        here("delete", "flc", cluster.name, "--wait=false")
        with contextlib.suppress(CallError, OSError):
            for i in range(1, 10_000):
                call(url, "kv/put", {"key": b64(f"k{i}")})
                acknowledged = i
                time.sleep(0.02)
        wait_for("the cluster to go", lambda: not here.find("flc", cluster.name))
        assert cluster.claims() and "the final backup lacks" in here("get", "events")
        assert KubeCluster(here, 1, **spec).has(f"k{acknowledged}")


def test_protection_of_retained_volumes():
    """Retained volumes survive the cluster and then the namespace. The runbook's commands bring them back."""
    spec: Json = {"storage": {"reclaim": "Retain"}, "bootstrap": RESTORE_IF_EXISTS}
    volumes = "fairlead.io/namespace=e2e-protection"
    with namespace("protection") as here:
        cluster = KubeCluster(here, 3, **spec)
        cluster.put("first")
        here("delete", "flc", cluster.name)
        assert KubeCluster(here, 3, **spec).has("first")
        cluster.put("second")
        cluster.reports("VolumesProtected", "Retained")
        kubectl("delete", "namespace", here.name, "--timeout=300s")
        kubectl("create", "namespace", here.name)
        here.create({"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadCluster", "metadata": {"name": cluster.name}, "spec": spec})
        assert "PersistentVolume pvc-" in cluster.reports("Stalled", "EarlierDataUnusable")
        (script,) = re.findall(r"```sh\n *namespace=.*?\n(.*?)```", (ROOT / "docs/kubernetes/runbooks.md").read_text(), re.DOTALL)
        subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            env=os.environ | {"namespace": here.name, "cluster": cluster.name},
            check=True,
            stdout=subprocess.DEVNULL,
        )
        cluster.healthy(3)
        assert cluster.has("first") and cluster.has("second")
        names = {name_of(volume) for volume in here.all("pv", volumes)}
        assert len(names) == 3
        here.patch("flc", cluster.name, {"spec": {"storage": {"reclaim": "Delete"}}})
        here("delete", "flc", cluster.name)
        wait_for("the PersistentVolumes to go", lambda: not names & {name_of(volume) for volume in here.all("pv")})


def _lua(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"[{_lua(key)}]={_lua(one)}" for key, one in value.items()) + "}"
    return "{" + ",".join(map(_lua, value)) + "}" if isinstance(value, list) else json.dumps(value)


def argo_health(body: Json) -> str:
    """Runs the Argo CD health check on a live object, with the Lua version that Argo CD embeds."""
    scripts = yaml.safe_load((ROOT / "manifests/argocd/health.yaml").read_text())["data"]
    script = scripts[f"resource.customizations.health.fairlead.io_{body['kind']}"]
    return subprocess.check_output(["lua5.1", "-"], input=f"obj = {_lua(body)}\nio.write((function() {script} end)().status)", text=True)


def _helm(program: str, here: Namespace, *words: str, fails: bool = False) -> None:
    run = subprocess.run([os.environ[program], "--namespace", here.name, *words], capture_output=True, text=True, check=False)
    assert (run.returncode != 0) == fails, f"{program} {words}: {run.stdout}{run.stderr}"


def test_helm_upgrade_rollback_and_wait():
    """Helm 3 and 4: an upgrade after kubectl scale, a rollback of a wrong image, and what --wait waits for."""
    for program in ("HELM", "HELM4"):
        with namespace(program.lower()) as here:
            upgrade = (
                "upgrade",
                "--install",
                "c",
                str(ROOT / "charts/fairlead"),
                "--set-string=spec.tls.mode=Off",
                '--set-json=backupSchedules.s={"schedule":"@daily","suspend":true,"store":{"volume":{"claimName":"b"}}}',
            )
            _helm(program, here, *upgrade, "--wait")
            cluster = KubeCluster.existing(here, "c")
            assert program == "HELM" or cluster.condition("Ready")["status"] == "True"
            cluster.healthy(3)
            cluster.scale(1, by_command=True)
            cluster.healthy(1)
            _helm(program, here, *upgrade, "--set=spec.image=localhost/fairlead:typo")
            cluster.reports("Stalled", "ImagePullFailed")
            _helm(program, here, "rollback", "c")
            cluster.healthy(1)
            _resizes(program, cluster, upgrade)
            if program == "HELM4":
                _waits(cluster, upgrade)


def _resizes(program: str, cluster: KubeCluster, upgrade: tuple[str, ...]) -> None:
    """An upgrade keeps the volume size that kubectl has set, also if an earlier revision set the size, as older charts always did."""
    here = cluster.namespace

    def size_after(*flags: str) -> str:
        _helm(program, here, *upgrade, "--set=spec.paused=true", "--reset-values", *flags)  # Paused, so that no volume is replaced.
        return str(cluster.body()["spec"]["storage"]["size"])

    def resize(size: str) -> None:
        here.patch("flc", cluster.name, {"spec": {"storage": {"size": size}}})

    assert size_after() == "1Gi"
    resize("2Gi")
    assert size_after() == "2Gi"
    assert size_after("--set=spec.storage.size=2Gi") == "2Gi"
    here("annotate", "flc", cluster.name, "fairlead.io/chart-sets-storage-size-")
    resize("3Gi")
    assert [size_after(), size_after()] == ["3Gi", "3Gi"]
    resize("1Gi")
    _helm(program, here, *upgrade, "--reset-values")
    cluster.healthy(1)


def _waits(cluster: KubeCluster, upgrade: tuple[str, ...]) -> None:
    here = cluster.namespace
    cluster.scale(0, by_command=True)
    _helm("HELM4", here, *upgrade, "--wait")
    assert not here.all("pods", CLUSTER) or cluster.body()["status"]["replicas"] == 0
    assert [argo_health(one) for one in here.all("flc,flbs")] == ["Healthy"] * 2
    OPERATOR("scale", "deployment/fairlead-operator", "--replicas=0")
    try:
        wait_for("the plugin to report the missing operator", lambda: "the operator is not running" in plugin(here, "status", "c"))
        _helm("HELM4", here, "install", "unseen", str(ROOT / "charts/fairlead"), "--wait", "--timeout=5s", fails=True)
        assert argo_health(here.get("flc", "unseen")) == "Progressing"
        here("delete", "flc/unseen")
    finally:
        OPERATOR("scale", "deployment/fairlead-operator", "--replicas=1")


def test_serverside_apply_accepts_emptied_objects():
    """When the last field of an object is removed, server-side apply leaves null in its place, unless the object is atomic."""
    with bucket() as s3, namespace("serverside") as here:
        store, cluster = s3.store(here), KubeCluster.existing(here, "c")

        def apply(name: str, **spec: object) -> Json:
            body = {"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadCluster", "metadata": {"name": name}, "spec": spec}
            return dict(json.loads(here("apply", "--server-side", "-f", "-", "-o", "json", stdin=body))["spec"])

        metadata = {"labels": {"a": "b"}, "annotations": {"a": "b"}}
        filled: Json = {
            "scheduling": {"nodeSelector": {"kubernetes.io/os": "linux"}, "affinity": {"podAffinity": {}}},
            "pods": metadata,
            "jobs": metadata,
            "clientService": {"type": "ClusterIP", "annotations": {"a": "b"}},
            "resources": {"requests": {"cpu": "10m"}, "limits": {"memory": "512Mi"}},
            "repair": {"totalLoss": "RestoreLatestVerified"},
            "storage": {"size": "1Gi", "reclaim": "Delete", "fixPermissions": False},
            "bootstrap": {"mode": "Static"},
            "tls": {"mode": "Auto", "allowHTTP": True},
        }
        apply("c", replicas=1, backup={"store": store, "continuous": {"recoveryWindow": "1h"}}, **filled)
        cluster.healthy(1)
        pods = []
        for _ in range(2):  # The second time, the nulls become empty objects.
            spec = apply("c", replicas=1, backup={"store": store, "continuous": {}}, **{key: {} for key in filled})
            # For these two, null would turn the feature off.
            assert spec["backup"]["continuous"] == {"recoveryWindow": "168h"} and spec["tls"]["mode"] == "Auto"
            cluster.wait_until("the change to be rolled out", lambda: _has_settled(cluster))
            assert all("a" not in pod["metadata"]["labels"] for pod in cluster.pods().values())
            cluster.reports("Archiving", "InSync")
            run_task(cluster, BACKUP, "Saved")
            pods.append(uids(cluster.pods()))
        assert pods[0] == pods[1], "applying the same manifest again replaced a pod"

        apply("user", replicas=0, pods={"securityContext": {"runAsUser": 1000}})
        assert apply("user", replicas=0, pods={"securityContext": {}})["pods"] == {"securityContext": {}}


def _has_settled(cluster: KubeCluster) -> bool:
    body = cluster.body()
    return (
        body["status"]["observedGeneration"] == body["metadata"]["generation"]
        and is_true(body, "Ready")
        and not is_true(body, "Reconciling")
    )

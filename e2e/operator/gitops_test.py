"""Manifests that are deleted and applied again, namespaces that are deleted, and tools that wait for a status."""

import json
import os
import re
import subprocess

import yaml
from bucket import bucket
from fairlead_cluster import CLUSTER, KubeCluster, uids
from harness import ROOT, Json, wait_for
from kube import Namespace, kubectl, name_of
from scenario import OPERATOR, namespace, note, plugin, under_load
from tasks import RESTORE, run_task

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
            if program == "HELM4":
                _waits(cluster, upgrade)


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

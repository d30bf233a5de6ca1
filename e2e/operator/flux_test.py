"""Real Flux installs the operator and two clusters from Git, with pruning, health checks and drift correction."""

import contextlib
import secrets
import shutil

import flux
from fairlead_cluster import KubeCluster
from harness import ROOT, Json, wait_for
from kube import Namespace, condition, is_true, name_of, uid_of
from scenario import LOGS, OPERATOR, install, namespace, note, operator_pod, uninstall
from traffic import Traffic

SOURCE = {"kind": "GitRepository", "name": "site"}
TIMING = {"interval": "1m", "timeout": "10m"}
SAFE = {"autoCompaction": {"retention": "1h"}, "bootstrap": {"restoreIfExists": True}, "tls": {"mode": "Auto", "allowHTTP": True}}


def _object(api: str, kind: str, name: str, here: Namespace, **fields: object) -> Json:
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": here.name}, **fields}


def _kustomization(system: Namespace, name: str, **more: object) -> Json:
    spec = {**TIMING, "sourceRef": SOURCE, "path": name, "prune": True, "wait": True, **more}
    return _object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", name, system, spec=spec)


def _release(system: Namespace, name: str, chart: str, target: Namespace, **values: object) -> Json:
    spec = {
        **TIMING,
        "releaseName": name,
        "targetNamespace": target.name,
        "chart": {"spec": {"chart": f"charts/{chart}", "sourceRef": SOURCE, "reconcileStrategy": "Revision"}},
        "driftDetection": {"mode": "enabled"},
        "values": values,
    }
    return _object("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, system, spec=spec)


def _reconcile(system: Namespace, revision: str) -> None:
    """Does what `flux reconcile` does, for every object, and waits until each is ready at this revision."""
    token = secrets.token_hex(4)

    def done(kind: str) -> bool:
        for one in system.all(kind):
            status = one.get("status", {})
            applied = status.get("lastAppliedRevision") or status.get("artifact", {}).get("revision", "")
            # Flux appends twelve digits of the commit to a chart's version.
            current = revision.partition(":")[2][:12] in (applied or status.get("lastAttemptedRevision", ""))
            if not (current and is_true(one, "Ready") and status.get("lastHandledReconcileAt") == token):
                raise OSError(f"{name_of(one)}: {condition(one, 'Ready')['message']}")  # wait_for() retries, and reports it
        return True

    for kind in ("gitrepositories", "kustomizations", "helmreleases"):
        system("annotate", "--overwrite", kind, "--all", f"reconcile.fluxcd.io/requestedAt={token}")
        wait_for(f"the {kind} to be ready", lambda kind=kind: done(kind), 900)


def _identities(here: Namespace) -> set[tuple[str, str, str]]:
    found = here.all("flc,flm,pods,pvc,secrets,services,pdb")
    assert not [name_of(one) for one in found if "deletionTimestamp" in one["metadata"]]
    return {(one["kind"], name_of(one), uid_of(one)) for one in found}


def test_flux_installs_everything_and_prunes_nothing(work):
    uninstall()
    try:
        with (
            namespace("flux") as here,
            namespace("flux-system") as system,
            flux.repository(work / "site") as git,
            flux.controllers(system, work, LOGS / "flux-system"),
        ):
            try:
                _deliver(git, system, here)
            finally:  # The operator must outlive its clusters.
                system("delete", "kustomization/clusters", "--ignore-not-found", "--timeout=300s")
                wait_for("the clusters to be pruned", lambda: not here.all("flc,pods,pvc"), 600)
    finally:
        install(ROOT / "manifests")


def _deliver(git: flux.Repository, system: Namespace, here: Namespace) -> None:
    shutil.copytree(ROOT / "charts", git.folder / "charts")
    git.write("operator/namespace.yaml", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": OPERATOR.name}})
    git.write("operator/release.yaml", _release(system, "fairlead-operator", "fairlead-operator", OPERATOR))
    git.write("clusters/plain.yaml", _object("fairlead.io/v1alpha1", "FairleadCluster", "plain", here, spec={"replicas": 3, **SAFE}))
    git.write("clusters/chart.yaml", _release(system, "chart", "fairlead", here, keepOnUninstall=False, spec={"replicas": 1, **SAFE}))
    git.write("clusters/obsolete.yaml", _object("v1", "ConfigMap", "obsolete", here))
    revision = git.commit()
    source = {"interval": "1h", "url": git.url, "ref": {"branch": "main"}}
    system.create(_object("source.toolkit.fluxcd.io/v1", "GitRepository", "site", system, spec=source))
    system.create(_kustomization(system, "operator"))
    system.create(_kustomization(system, "clusters", dependsOn=[{"name": "operator"}]))
    _reconcile(system, revision)
    plain, chart = clusters = [KubeCluster.existing(here, name) for name in ("plain", "chart")]
    assert all(is_true(cluster.body(), "Ready") for cluster in clusters), "Flux did not wait for the clusters"
    plain.healthy(3)
    chart.put("first")
    before, generations = _identities(here), [cluster.body()["metadata"]["generation"] for cluster in clusters]
    assert {kind for kind, _, _ in before} >= {"FairleadMember", "Pod", "PersistentVolumeClaim", "Secret", "Service"}

    with contextlib.closing(Traffic(plain.endpoint(), LOGS / "flux")) as traffic:
        for _ in range(3):
            _reconcile(system, revision)
        assert _identities(here) == before

        # Every commit also upgrades both Helm releases. The ConfigMap shows that Flux does prune.
        assert here.find("configmap", "obsolete")
        (git.folder / "clusters/obsolete.yaml").unlink()
        _reconcile(system, git.commit())
        assert not here.find("configmap", "obsolete")
        assert _identities(here) == before

        old = uid_of(operator_pod())
        changed = _release(system, "fairlead-operator", "fairlead-operator", OPERATOR, resources={"requests": {"cpu": "11m"}})
        git.write("operator/release.yaml", changed)
        _reconcile(system, git.commit())
        wait_for("the operator's pod to be replaced", lambda: old not in map(uid_of, OPERATOR.all("pods")), 600)
        assert [cluster.body()["metadata"]["generation"] for cluster in clusters] == generations, "Flux changed an unchanged spec"

        git.write("clusters/chart.yaml", _release(system, "chart", "fairlead", here, keepOnUninstall=False, spec={"replicas": 3, **SAFE}))
        _reconcile(system, git.commit())
        chart.healthy(3)
        assert _identities(here) > before and chart.has("first")
        note(f"all {len(before)} objects of the clusters were kept")
        traffic.finish()

"""Users edit and delete a cluster's objects, request operations and upgrade the operator. The data must survive."""

import os
import pathlib
import subprocess
import time

import pytest
from bucket import bucket
from fairlead_cluster import CLUSTER, KubeCluster, uids
from harness import ROOT, CallError, wait_for
from kube import is_true, name_of, uid_of
from load import whole_history
from scenario import install, namespace, note, plugin, under_load, uninstall
from sites import source_of, wait_for_pair
from tasks import RESTORE, SCHEDULE, create_task, run_operation, run_task


def test_budget_is_restored_after_an_edit():
    """A user edits the PodDisruptionBudget; then a pod is deleted."""
    with under_load("budget") as (cluster, traffic):
        (name,) = (name_of(one) for one in cluster.namespace.all("pdb", f"{CLUSTER}={cluster.name}"))
        cluster.namespace.patch("pdb", name, {"spec": {"minAvailable": None, "maxUnavailable": 1}})
        leader = cluster.leader()
        note(f"{leader} is Ready {cluster.delete_pod(leader):.1f} s after its deletion, with an edited budget")

        def right() -> bool:
            spec = cluster.namespace.get("pdb", name)["spec"]
            return spec.get("minAvailable") == 2 and "maxUnavailable" not in spec

        cluster.wait_until("the budget to be restored", right)
        cluster.healthy(3)
        traffic.finish()


def test_orphan_deletion_keeps_the_data():
    """Deletions that must keep the data."""
    with under_load("orphan", deletionProtection=True) as (cluster, traffic):
        _refused(cluster)
        history = traffic.finish()
        _delete_all(cluster)
        assert whole_history(cluster.endpoint()) == history, "kubectl delete all --all changed the data"

        cluster.namespace.patch("flc", cluster.name, {"spec": {"deletionProtection": False}})
        cluster.healthy(3)
        pods, claims = uids(cluster.pods()), uids(cluster.claims())
        begin = time.monotonic()
        cluster.namespace("delete", "flc", cluster.name, "--cascade=orphan", "--timeout=60s")
        note(f"delete --cascade=orphan: the object is gone after {time.monotonic() - begin:.1f} s")
        time.sleep(30)  # garbage collection runs in the background
        assert uids(cluster.pods()) == pods, "pods were deleted"
        assert uids(cluster.claims()) == claims, "volumes were deleted"
        assert whole_history(cluster.endpoint()) == history, "the data has changed"


def test_operations_move_and_replace_the_leader():
    """FairleadOperations move leadership and then replace the leader."""
    with under_load("operations") as (cluster, traffic):
        before = cluster.leader()
        target = next(name for name in sorted(cluster.pods()) if name != before)
        run_operation(cluster, {"moveLeader": {"to": target}})
        assert cluster.leader() == target, "the operation is complete, but the target is not the leader"
        note(f"moveLeader: writes paused {traffic.gap()}")
        run_operation(cluster, {"replaceMember": {"name": target}})
        cluster.healthy(3)
        assert target not in cluster.pods(), "the operation is complete, and the member is still there"
        note(f"replaceMember, the leader: writes paused {traffic.gap()}")
        traffic.finish()
        cluster.wait_until("finished operations to be deleted", lambda: not cluster.namespace.all("flo"))


def test_kinds_are_validated():
    """Runs the CRD contract tests, which also cover the simulated API server, against the real one."""
    run = subprocess.run(
        [ROOT / "build/tests/crd_contract_test", "--gtest_filter=*/Real"],
        cwd=ROOT,
        check=False,
        capture_output=True,
        text=True,
        env={**os.environ, "FAIRLEAD_KUBECONFIG": os.environ["KUBECONFIG"]},
    )
    assert run.returncode == 0 and "SKIPPED" not in run.stdout, run.stdout[-4000:]


def _refused(cluster: KubeCluster) -> None:
    with pytest.raises(CallError, match="deletionProtection") as rejection:
        cluster.namespace("delete", "flc", cluster.name, "--timeout=20s")
    note(f"spec.deletionProtection: {rejection.value}")
    assert "deletionTimestamp" not in cluster.body()["metadata"], "the deletion was rejected but has started"


def _delete_all(cluster: KubeCluster) -> None:
    """`all` covers pods and Services, which are recreated. It must not cover objects that hold data."""
    before, claims = uid_of(cluster.body()), uids(cluster.claims())
    cluster.namespace("delete", "all", "--all")
    after = cluster.body()
    assert uid_of(after) == before and "deletionTimestamp" not in after["metadata"], "kubectl delete all --all deletes clusters"
    note(f"kubectl delete all --all: healthy again after {cluster.healthy(3):.0f} s")
    assert uids(cluster.claims()) == claims, "volumes were deleted"


def test_release_clusters_are_taken_over():
    """Today's operator takes over a cluster of each release, with its schedule and backups where the release has them."""
    for release_and_manifests in os.environ["FAIRLEAD_RELEASES"].splitlines():
        commit, manifests = release_and_manifests.split(" ", 1)
        _take_over(commit, pathlib.Path(manifests))
        if "initialRole" in pathlib.Path(manifests, "crds/fairleadclusters.yaml").read_text():
            _take_over_pair(commit, pathlib.Path(manifests))


def _install_release(commit: str, manifests: pathlib.Path) -> None:
    uninstall()
    install(manifests, {f"localhost/fairlead-operator:{tag}": f"localhost/fairlead-operator:{commit}" for tag in ("dev", "0.1.0")})


def _take_over_pair(commit: str, manifests: pathlib.Path) -> None:
    """The pair keeps the release's image, and can still be switched over and created again."""
    try:
        _install_release(commit, manifests)
        with bucket() as s3, namespace("release-east") as first, namespace("release-west") as second:

            def create(here, other, role):
                backup = {"store": s3.store(here), "continuous": {}}
                return KubeCluster(here, 1, "demo", image=f"localhost/fairlead:{commit}", backup=backup, replication=source_of(other, role))

            east, west = create(first, second, "Primary"), create(second, first, "Standby")
            east.put("first")
            west.reports("Replicating", "InSync")
            east.reports("Archiving", "InSync")
            pods = uids(east.pods() | west.pods())
            install(ROOT / "manifests")
            wait_for_pair(east, west)
            east.put("second")
            wait_for("the archive", lambda: run_task(east, RESTORE, "DryRunSucceeded", dryRun=True)["status"]["snapshot"]["keys"] == 2, 180)
            assert "Promoted" in plugin(second, "switchover", "demo", "--yes")
            wait_for_pair(west, east)
            members = east.pods() | west.pods()
            assert uids(members) == pods and not any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in members.values())
            first("delete", "flc", "demo")
            east = create(first, second, "Primary")
            wait_for_pair(west, east)
            east.reports("EarlierData", "NoEarlierData")
            assert west.has("second")
    finally:
        install(ROOT / "manifests")


def _take_over(commit: str, manifests: pathlib.Path) -> None:
    has_backups = (manifests / "crds/fairleadbackups.yaml").exists()
    image = f"localhost/fairlead:{commit}"
    try:
        _install_release(commit, manifests)
        with bucket() as s3, under_load("release", image=image) as (cluster, traffic):
            here = cluster.namespace
            has_lease = "operatorLease" in (manifests / "crds/fairleadclusters.yaml").read_text()
            assert ("operatorLease" in cluster.body()["status"]) == has_lease, "this is not the operator of the release"
            if has_backups:
                create_task(cluster, SCHEDULE, schedule="@every 20s", immediate=True, store=s3.store(here))
                old = wait_for("a backup", lambda: [name_of(one) for one in here.all("flb") if is_true(one, "Complete")])
            pods, generation = uids(cluster.pods()), cluster.body()["metadata"]["generation"]
            install(ROOT / "manifests")
            cluster.healthy(3)
            time.sleep(30)  # a rolling update would have started by now
            cluster.healthy(3)
            assert uids(cluster.pods()) == pods, "a change of the operator replaced pods"
            assert not any(one["restartCount"] for pod in cluster.pods().values() for one in pod["status"]["containerStatuses"])
            note(f"taken over without a restart; writes paused {traffic.gap()}")
            assert not here.all("pvc", "app.kubernetes.io/instance"), "claims can be pruned"
            assert "fairlead.io/cluster-uid" in here.get("service", "c-client")["spec"]["selector"]
            if has_backups:
                known = {name_of(one) for one in here.all("flb")}
                wait_for("a new backup", lambda: any(is_true(one, "Complete") and name_of(one) not in known for one in here.all("flb")))
                here("delete", "flbs", "--all")
                run_task(cluster, RESTORE, "DryRunSucceeded", source={"backup": old[0]}, dryRun=True)
            for replicas in (5, 3):
                cluster.scale(replicas)
                note(f"to {replicas}: healthy after {cluster.healthy(replicas):.0f} s; writes paused {traffic.gap()}")
            assert cluster.body()["metadata"]["generation"] == generation + 2, "the spec was changed unexpectedly"
            traffic.finish()
    finally:
        install(ROOT / "manifests")

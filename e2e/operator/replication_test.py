"""Standby clusters and continuous backup, with the commands of docs/kubernetes/standby.md and docs/kubernetes/backup.md."""

import contextlib
import json
import random
import time

import nodes
from bucket import bucket
from fairlead_cluster import KubeCluster
from gitops_test import argo_health
from harness import b64, call, wait_for
from kube import condition, is_true
from page import Page
from scenario import LOGS, deleting_operator, namespace, note, plugin
from sites import role
from tasks import BACKUP, RESTORE, check_restored, run_task
from traffic import Traffic


def ctl(cluster, *words):
    return cluster.namespace("exec", f"svc/{cluster.name}-client", "--", "fairleadctl", "--command-timeout=60s", *words)


def test_standby_switches_between_two_namespaces_and_back(work):
    with bucket() as s3, namespace("east") as first, namespace("west") as second:
        # Retained volumes would outlive the scenario.
        page = Page("standby.md", work, {"east": first.name, "west": second.name, "reclaim: Retain": "reclaim: Delete"})
        east, west = KubeCluster.existing(first, "demo"), KubeCluster.existing(second, "demo")
        written = {}

        def write(cluster, key):
            written[b64(key)] = json.loads(ctl(cluster, "put", key, "value", "-w=json"))["header"]["revision"]

        def has_all_writes(cluster):
            found = json.loads(ctl(cluster, "get", "", "--prefix", "--consistency=s", "-w=json"))["kvs"]
            return {one["key"]: one["mod_revision"] for one in found} == written

        page.run(first, "passwords", "clusters", "certificates", "check")
        write(east, "first")
        assert "Standby, timeline" in plugin(second, "status")
        run_task(west, BACKUP, "Saved", store=s3.store(second))
        old = west.body()["status"]["replication"]["timeline"]
        run_task(west, "FairleadOperation", "MemberReplaced", replaceMember={"name": next(iter(west.pods()))})
        west.wait_until("the members to be spread over the nodes", lambda: is_true(west.body(), "FaultTolerant") and len(west.pods()) == 3)
        with deleting_operator(random.Random()):
            page.run(first, "switchover")
            assert (role(east), role(west)) == ("Standby", "Primary")
            write(west, "second")
            page.run(first, "back")
        write(east, "third")
        run_task(west, "FairleadOperation", "Superseded", switchover={"timeline": old})
        assert (role(east), role(west), list(written.values())) == ("Primary", "Standby", [2, 3, 4])
        wait_for("all writes in both clusters", lambda: has_all_writes(east) and has_all_writes(west))
        assert "Status: true" in ctl(west, "auth", "status")

        east.scale(0)
        east.wait_until("the primary to stop", lambda: not east.pods())
        page.run(first, "promote")
        write(west, "fourth")
        assert has_all_writes(west)
        west.reports("Replicating", "SourceNotDemoted")
        assert argo_health(west.body()) == "Degraded"
        east.scale(3)
        assert "forced promotion" in east.reports("Replicating", "Diverged")
        east.reports("Available", "Demoted")
        assert role(east) == "Demoted"
        page.run(first, "reseed")
        wait_for("all writes in the new standby", lambda: has_all_writes(east))
        page.run(first, "drill")
        ctl(east, "put", "test", "data")
        page.run(first, "reseed")
        wait_for("the test data to be gone", lambda: has_all_writes(east))
        assert page.done == set(page.steps)


def test_continuous_backup_repairs_a_mistake_and_a_total_loss(work):
    with bucket() as s3, namespace("continuous") as here:
        page = Page("backup.md", work)
        store = s3.store(here)
        cluster = KubeCluster(here, 3, "demo", backup={"store": store}, repair={"totalLoss": "RestoreLatestVerified"})
        cluster.put("/orders/1")
        page.run(here, "continuous")
        before_mistake = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
        standby = KubeCluster(here, 1, "standby", replication={"source": {"archive": {"store": store, "path": f"{here.name}/demo"}}})
        standby.reports("Replicating", "InSync")
        ctl(cluster, "del", "--prefix", "/orders/")
        standby.wait_until("the deletion", lambda: not ctl(standby, "get", "/orders/1", "--consistency=s"))
        page.replacements["10m ago"] = before_mistake
        page.run(here, "prefix")
        assert cluster.has("/orders/1")
        trial = run_task(cluster, RESTORE, "DryRunSucceeded", dryRun=True, source={"time": before_mistake})
        assert trial["status"]["snapshot"]["revision"] == 2
        early = run_task(cluster, RESTORE, "InvalidArgument", source={"time": "2000-01-01T00:00:00Z"})
        assert "recoverable windows" in condition(early, "Failed")["message"]
        assert is_true(run_task(cluster, BACKUP, "Saved", verify="Restore"), "RestoreVerified")
        assert "Promoted" in plugin(here, "promote", "standby", "--yes") and standby.has("/orders/1")
        standby.reports("Replicating", "SourceNotDemoted")
        here.patch("flc", "standby", {"spec": {"replication": None}})

        with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "continuous")) as traffic:
            time.sleep(15)
            here.patch("flc", "demo", {"spec": {"paused": True}})
            pods = [*here.all("pods", "fairlead.io/agent-of=demo"), *cluster.pods().values()]
            for signal in "SIGSTOP", "SIGKILL":
                for pod in pods:
                    nodes.signal(pod, signal)
                    if signal == "SIGSTOP" and pod is not pods[0]:
                        nodes.empty(here, f"data-{pod['metadata']['name']}")
            writes = traffic.writes()
        here("delete", "pvc,pods", "--selector=fairlead.io/cluster=demo", "--wait=false")
        here.patch("flc", "demo", {"spec": {"paused": False}})
        cluster.wait_until("a restore", lambda: cluster.body()["status"].get("lastRestore"))
        cluster.healthy(3)
        check_restored(cluster, writes)
        snapshot = cluster.body()["status"]["intent"]["lastRestore"]["snapshot"]
        assert "/archive/" in snapshot["location"]
        kept = max(write.end for write in writes if write.revision <= snapshot["revision"])
        note(f"the writes of the last {max(write.end for write in writes) - kept:.1f} s are lost")
        assert call(cluster.endpoint(), "kv/range", {"key": b64("/orders/1")})["count"] == "1"
        cluster.reports("Archiving", "InSync")

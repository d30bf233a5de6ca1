"""Things that change while backups run: Secrets, nodes, and the cluster that a backup store belongs to."""

import secrets
import time

import nodes
from bucket import bucket, secret
from fairlead_cluster import KubeCluster, uids
from harness import b64, call, unb64, wait_for
from kube import is_true, kubectl, name_of
from page import Page
from scenario import namespace, note, operator_pod, plugin
from sites import source_of, wait_for_pair
from tasks import BACKUP, RESTORE, SCHEDULE, create_task, run_task


def agents(cluster):
    pods = cluster.namespace.all("pods", f"fairlead.io/agent-of={cluster.name}")
    return [pod for pod in pods if is_true(pod, "Ready") and "deletionTimestamp" not in pod["metadata"]]


def wait_for_schedule(here, name, reason):
    here("wait", f"flbs/{name}", f"--for=jsonpath={{.status.conditions[?(@.type=='Ready')].reason}}={reason}", "--timeout=120s")


def wait_for_archived_keys(cluster, count):
    def restorable():
        try:
            return run_task(cluster, RESTORE, "DryRunSucceeded", dryRun=True)["status"]["snapshot"]["keys"] == count
        except AssertionError as error:
            if "EmptySnapshot" in str(error):  # The first write has not been archived yet.
                return False
            raise

    wait_for(f"{count} keys in the archive", restorable, 300)


def test_secrets_take_effect_while_pods_run():
    with bucket() as s3, namespace("secrets") as here:
        secret(here, "settings", {"level": "info"})
        variable = {"name": "ETCD_LOG_LEVEL", "valueFrom": {"secretKeyRef": {"name": "settings", "key": "level"}}}
        cluster = KubeCluster(here, 1, backup={"store": s3.store(here), "continuous": {}}, pods={"env": [variable]})
        cluster.put("first")
        cluster.reports("Archiving", "InSync")
        wait_for_archived_keys(cluster, 1)
        members, old_key = uids(cluster.pods()), unb64(here.get("secret", "key")["data"]["key"])

        def rotate(name, entries):
            before, begin = name_of(agents(cluster)[0]), time.monotonic()
            here.patch("secret", name, {"stringData": entries})
            cluster.wait_until("another archiver", lambda: cluster.body()["status"]["archive"].get("pod", before) != before)
            note(f"the Secret {name} took effect after {time.monotonic() - begin:.0f} s")
            cluster.reports("Archiving", "InSync")

        schedule = create_task(cluster, SCHEDULE, schedule="@daily", immediate=True)
        here("wait", f"flbs/{schedule}", "--for=condition=LastBackupSucceeded", "--timeout=120s")
        new_key = secrets.token_hex(32)
        rotate("key", {"key": f"{new_key}\n{old_key}\n"})
        s3.rotate_credentials()
        rotate("s3", s3.credentials)
        cluster.put("second")
        wait_for_archived_keys(cluster, 2)
        run_task(cluster, RESTORE, "DryRunSucceeded", dryRun=True, source={"revision": 2})
        first_time = cluster.body()["status"]["archive"]["firstRecoverableTime"]
        rotate("key", {"key": new_key})
        cluster.wait_until("a shorter window", lambda: cluster.body()["status"]["archive"].get("firstRecoverableTime", "") > first_time)
        wait_for_archived_keys(cluster, 2)
        wait_for_schedule(here, schedule, "KeyMissing")
        rotate("key", {"key": f"{new_key}\n{old_key}\n"})
        wait_for_schedule(here, schedule, "Scheduled")
        assert uids(cluster.pods()) == members

        begin = time.monotonic()
        here.patch("secret", "settings", {"stringData": {"level": "warn"}})
        cluster.wait_until("a new member pod", lambda: uids(cluster.pods()) not in (members, {}))
        note(f"a member's Secret took effect after {time.monotonic() - begin:.0f} s")
        cluster.healthy(1)


def test_agentnode_is_lost_or_drained(work):
    with bucket() as s3, namespace("agentnode") as here:
        resources = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "512Mi"}}
        cluster = KubeCluster(here, 3, "demo", resources=resources, backup={"store": {"s3": s3.store(here)["s3"]}, "continuous": {}})
        cluster.put("/orders/1")
        cluster.reports("Archiving", "InSync")
        time.sleep(2)
        page = Page("backup.md", work, {"10m ago": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())})
        time.sleep(1)
        call(cluster.endpoint(), "kv/deleterange", {"key": b64("/orders/1")})
        page.run(here, "prefix")  # The store has no encryption key.
        assert cluster.has("/orders/1")
        (archiver,) = agents(cluster)
        assert archiver["spec"]["containers"][0]["resources"] == {
            "requests": {"cpu": "50m", "memory": "128Mi"},
            "limits": {"memory": "512Mi"},
        }

        # The operator must survive the loss, or its own failover would be measured.
        spared = nodes.node_of(operator_pod())
        kubectl("cordon", spared)
        here("delete", "pod", name_of(archiver))
        (archiver,) = wait_for("another archiver", lambda: agents(cluster), 120)
        kubectl("uncordon", spared)
        away, begin = nodes.node_of(archiver), time.monotonic()
        nodes.power(away, "off")
        cluster.wait_until("an archiver on another node", lambda: any(nodes.node_of(pod) != away for pod in agents(cluster)), 280)
        note(f"the archiver ran again {time.monotonic() - begin:.0f} s after its node was lost")
        cluster.put("second")
        nodes.power(away, "on")
        cluster.healthy(3)
        wait_for_archived_keys(cluster, 2)

        standby = KubeCluster(here, 1, "standby", replication=source_of(here, "Standby"))
        here.patch("flc", "demo", {"spec": {"replication": {"initialRole": "Primary", "source": {"clusterRef": {"name": "standby"}}}}})
        wait_for_pair(cluster, standby)
        (replicator,) = agents(standby)
        kubectl("drain", nodes.node_of(replicator), "--pod-selector=fairlead.io/agent-of", "--timeout=120s")
        wait_for("another replicator", lambda: [pod for pod in agents(standby) if nodes.node_of(pod) != nodes.node_of(replicator)], 120)


def test_earlierstore_is_always_checked():
    with bucket() as s3, namespace("earlierstore") as here:
        store = s3.store(here)
        repaired = {"backup": {"store": store}, "repair": {"totalLoss": "RestoreLatestVerified"}}

        def lose_cluster():
            """Leaves only the store, as the loss of the namespace would."""
            here("delete", "flc,flb,flr,flbs", "--all")
            here("delete", "flb,pvc", "--all")

        cluster = KubeCluster(here, 1, **repaired)
        cluster.put("first")
        good = name_of(run_task(cluster, BACKUP, "Saved"))
        cluster.put("mistake")
        run_task(cluster, BACKUP, "Saved")
        path = here.get("flb", good)["status"]["snapshot"]["location"].removeprefix("s3://backups/")
        once = {"id": "once", "source": {"path": path}, "allowOtherCluster": True}
        restore = name_of(run_task(cluster, RESTORE, "Restored", **once))
        here("delete", "pvc,pods", "--selector=fairlead.io/cluster=c", "--wait=false")
        cluster.wait_until("an automatic restore", lambda: cluster.body()["status"]["lastRestore"]["name"] != restore)
        cluster.healthy(1)
        assert cluster.has("first") and not cluster.has("mistake")

        cluster.put("second")
        lose_cluster()
        cluster = KubeCluster(here, 1, **repaired)
        run_task(cluster, RESTORE, "AlreadyRestored", **once)
        assert cluster.has("second")
        earlier = cluster.body()["metadata"]["uid"]

        lose_cluster()
        cluster = KubeCluster(here, 1, backup={"store": {**store, "s3": {**store["s3"], "bucket": "mistyped"}}})
        cluster.reports("EarlierData", "StoreUnreadable")
        schedule = create_task(cluster, SCHEDULE, schedule="@daily")
        wait_for_schedule(here, schedule, "StoreUnusable")
        here.patch("flc", "c", {"spec": {"backup": {"store": store}}})
        assert earlier in cluster.reports("EarlierData", "StartedEmpty") and not cluster.has("first")
        assert earlier in plugin(here, "backups", "c")
        cluster.put("unrelated")
        run_task(cluster, BACKUP, "Saved")
        refused = run_task(cluster, RESTORE, "InvalidArgument")
        assert "several histories are current" in str(refused["status"]) and cluster.has("unrelated")

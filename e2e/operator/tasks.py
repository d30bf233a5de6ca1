"""Creates backups, restores and operations, waits for them, and checks restored data."""

import json
import secrets
import time
import urllib.request

from fairlead_cluster import KubeCluster
from harness import Json, b64, call, unb64, wait_for
from history import Write
from kube import condition, is_true
from scenario import note

EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}
BACKUP, SCHEDULE, RESTORE = "FairleadBackup", "FairleadBackupSchedule", "FairleadRestore"


def create_task(cluster: KubeCluster, kind: str, **spec: object) -> str:
    name = "x" + secrets.token_hex(3)
    cluster.namespace.create(
        {
            "apiVersion": "fairlead.io/v1alpha1",
            "kind": kind,
            "metadata": {"name": name},
            "spec": {"clusterRef": {"name": cluster.name}, **spec},
        }
    )
    return name


def wait_for_task(cluster: KubeCluster, kind: str, name: str, reason: str) -> Json:
    def ended() -> bool:
        time.sleep(0.5)  # each poll starts kubectl, which takes CPU time from the Job
        body = cluster.namespace.get(kind, name)
        return is_true(body, "Complete") or is_true(body, "Failed")

    cluster.wait_until(f"{kind} {name} to end", ended)
    body = cluster.namespace.get(kind, name)
    assert condition(body, "Complete")["reason"] == reason, f"expected {reason}: {body['status']}"
    return body


def run_task(cluster: KubeCluster, kind: str, reason: str, **spec: object) -> Json:
    return wait_for_task(cluster, kind, create_task(cluster, kind, **spec), reason)


def run_operation(cluster: KubeCluster, task: Json) -> None:
    """Creates a FairleadOperation and waits until it is complete."""
    name, begin = next(iter(task)).lower(), time.monotonic()
    cluster.namespace.create(
        {
            "apiVersion": "fairlead.io/v1alpha1",
            "kind": "FairleadOperation",
            "metadata": {"name": name},
            "spec": {"clusterRef": {"name": cluster.name}, "ttlSecondsAfterFinished": 30, **task},
        }
    )
    cluster.namespace("wait", f"flo/{name}", "--for=condition=Complete", "--timeout=600s")
    note(f"{name} is complete after {time.monotonic() - begin:.1f} s")


def check_restored(cluster: KubeCluster, writes: list[Write], revision: int = 0) -> int:
    """Asserts that the cluster has exactly the writes up to the revision, and that resumed watches get a compaction error.

    The revision is by default that of the restored snapshot, and is returned.
    """
    restored = cluster.namespace.get("flr", cluster.body()["status"]["lastRestore"]["name"])["status"]["snapshot"]
    found = wait_for("the Service to route to a member", lambda: call(cluster.endpoint(), "kv/range", EVERYTHING, timeout=10))
    there = {unb64(one["key"]): (unb64(one.get("value", "")), int(one["mod_revision"])) for one in found["kvs"]}
    revision = revision or int(restored["revision"])
    saved = [write for write in writes if write.revision <= revision]
    assert saved, "the snapshot is from before the load"
    wrong = [write.key for write in saved if there.get(write.key) != (write.value, write.revision)]
    wrong += [write.key for write in writes if write.revision > revision and write.key in there]
    assert not wrong and len(there) == restored["keys"], f"{len(there)} keys, {restored}; wrong: {wrong[:5]}"
    seen = max(write.revision for write in writes)
    assert int(found["header"]["revision"]) > seen
    watch = json.dumps({"create_request": {**EVERYTHING, "start_revision": seen + 1}}).encode()
    with urllib.request.urlopen(f"{cluster.endpoint()}/v3/watch", watch, timeout=60) as answers:
        assert any(b"compact_revision" in line for line in answers)
    note(f"{len(saved)} acknowledged writes up to the snapshot are there, {len(writes) - len(saved)} later ones are not")
    return revision

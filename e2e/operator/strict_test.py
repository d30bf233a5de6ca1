"""A cluster's complete life cycle in a namespace with strict policies, driven only by repeatedly applied manifests."""

import contextlib
import json
import random
import secrets
import threading
from collections.abc import Iterator

from bucket import bucket
from fairlead_cluster import KubeCluster, uids
from harness import CallError, Json
from helm import CLUSTER, objects, program_version, template
from injector import injector
from kube import Namespace, kubectl, name_of
from nodes import STATE, all_nodes
from scenario import namespace, note
from tasks import BACKUP, RESTORE, wait_for_task

KINDS = "flc,flm,flb,flbs,flr,flo,pods,pvc,services,secrets,pdb,jobs,networkpolicies"


class Repository:
    """The chart's values and further manifests. It prunes by label, as Argo CD does."""

    def __init__(self, here: Namespace, values: Json) -> None:
        self.here, self.values, self.lock = here, values, threading.Lock()
        self.tasks: list[Json] = []
        self.manifests: list[Json] = []
        self.faults: list[str] = []

    def commit(self, **spec: object) -> None:
        self.values["spec"].update(spec)
        flags = [f"--set-json={key}={json.dumps(value)}" for key, value in self.values.items()]
        self.manifests = objects(template(CLUSTER, f"--namespace={self.here.name}", *flags)) + self.tasks
        self.sync()

    def run(self, cluster: KubeCluster, kind: str, reason: str, **spec: object) -> None:
        self.tasks.append(
            {
                "apiVersion": "fairlead.io/v1alpha1",
                "kind": kind,
                "metadata": {"name": "task"},
                "spec": {"clusterRef": {"name": cluster.name}, **spec},
            }
        )
        self.commit()
        wait_for_task(cluster, kind, "task", reason)

    def sync(self) -> None:
        with self.lock:
            self.here("apply", "--server-side", "-f", "-", stdin={"apiVersion": "v1", "kind": "List", "items": self.manifests})
            wanted = {(one["kind"], name_of(one)) for one in self.manifests}
            for one in self.here.all(KINDS, "app.kubernetes.io/instance"):
                if (one["kind"], name_of(one)) not in wanted and not one["metadata"].get("ownerReferences"):
                    self.faults.append(self.here("delete", one["kind"], name_of(one), "--wait=false"))

    @contextlib.contextmanager
    def syncing(self) -> Iterator[None]:
        done = threading.Event()

        def repeat() -> None:
            while not done.wait(3):
                try:
                    self.sync()
                except CallError as error:
                    self.faults.append(str(error))

        self.commit()
        thread = threading.Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        assert not self.faults, self.faults


@contextlib.contextmanager
def _local_volumes() -> Iterator[str]:
    """A storage class with volumes of its own. Unlike host paths, they follow fsGroup."""
    name = f"strict-{secrets.token_hex(3)}"
    items: list[Json] = [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": name},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        }
    ]
    for i, node in enumerate(all_nodes() * 10):
        folder = STATE / node / "disks" / f"{name}-{i}"
        folder.mkdir()
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
        items.append(
            {
                "apiVersion": "v1",
                "kind": "PersistentVolume",
                "metadata": {"name": folder.name},
                "spec": {
                    "storageClassName": name,
                    "capacity": {"storage": "1Gi"},
                    "accessModes": ["ReadWriteOnce"],
                    "local": {"path": str(folder)},
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
                },
            }
        )
    everything = {"apiVersion": "v1", "kind": "List", "items": items}
    kubectl("create", "-f", "-", stdin=everything)
    try:
        yield name
    finally:
        kubectl("delete", "--wait=false", "-f", "-", stdin=everything)


def _set_policies(here: Namespace) -> None:
    here("create", "quota", "quota", "--hard=pods=6,requests.cpu=1,limits.memory=4Gi")
    here.create(
        {
            "apiVersion": "v1",
            "kind": "LimitRange",
            "metadata": {"name": "limits"},
            "spec": {"limits": [{"type": "Container", "min": {"memory": "16Mi"}, "max": {"memory": "1Gi"}}]},
        }
    )
    here.create(
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": {"name": "default-deny"},
            "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]},
        }
    )


def test_hostile_namespace_policies():
    user = random.randrange(1_000_000_000, 1_001_000_000)
    with bucket() as s3, _local_volumes() as storage_class, namespace("hostile") as here, injector(here, user):
        _set_policies(here)
        cluster = KubeCluster.existing(here, "demo")
        git = Repository(
            here,
            {
                "networkPolicy": {"enabled": True, "egress": True},
                "spec": {
                    "replicas": 1,
                    "tls": {"allowHTTP": True},
                    "pods": {"securityContext": {}},
                    "backup": {"store": s3.store(here)},
                    "bootstrap": {"restoreIfExists": True},
                    "storage": {"storageClassName": storage_class},
                    "resources": {"requests": {"cpu": "10m"}, "limits": {"memory": "512Mi"}},
                },
            },
        )
        with git.syncing():
            note(f"installed as user {user} after {cluster.healthy(1):.0f} s")
            cluster.put("saved")
            git.commit(replicas=3)
            cluster.healthy(3)
            pods = set(uids(cluster.pods()).values())
            git.commit(image=f"localhost/fairlead:{program_version()}")  # the same image by its other tag
            note(f"upgraded after {cluster.healthy(3):.0f} s")
            assert not pods & set(uids(cluster.pods()).values())
            git.run(cluster, BACKUP, "Saved")
            cluster.put("replaced")
            git.run(cluster, RESTORE, "Restored", id="first", source={"backup": "task"})
            cluster.healthy(3)
            cluster.put("later")
            here("delete", "flr/task")
            wait_for_task(cluster, RESTORE, "task", "AlreadyRestored")
            survivor = cluster.leader()
            for name in cluster.pods().keys() - {survivor}:
                here("delete", f"pvc/data-{name}", "--wait=false")
            here("delete", "pods", *cluster.pods().keys() - {survivor}, "--wait=false")
            cluster.reports("Stalled", "VolumeLost")
            git.run(cluster, "FairleadOperation", "QuorumRecovered", recoverQuorum={"from": survivor, "acceptDataLoss": True})
            cluster.healthy(3)
            assert [cluster.has(key) for key in ("saved", "replaced", "later")] == [True, False, True]
        here("delete", "flc", cluster.name)

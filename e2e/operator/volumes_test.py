"""Members move to other volumes and nodes, and the operator takes over a running cluster."""

from fairlead_cluster import KubeCluster
from harness import Json
from kube import Namespace, kubectl
from nodes import node_of
from scenario import LOGS, namespace, note, under_load
from traffic import Traffic

GIB = 1 << 30


def test_storage_grows_and_shrinks():
    """Volumes grow, first without and then with volume expansion. Then they shrink."""
    with under_load("storage") as (cluster, traffic):
        _replaces(cluster, traffic, "2 GiB, by other volumes", {"storage": {"size": "2Gi"}})
        try:
            kubectl("patch", "storageclass", "host-path", "-p", '{"allowVolumeExpansion": true}')
            before = cluster.claims().keys()
            _spec(cluster, {"storage": {"size": "3Gi"}})
            cluster.wait_until("larger claims", lambda: _sizes(cluster) == {"3Gi"})
            for name in cluster.claims():  # simulates the CSI driver
                cluster.namespace(
                    "patch", "pvc", name, "--subresource=status", "--type=merge", "-p", '{"status": {"capacity": {"storage": "3Gi"}}}'
                )
            # While volumes grow, the cluster stays healthy with its previous quota.
            cluster.wait_until("the new size to be accepted", lambda: cluster.condition("SpecAccepted")["status"] == "True")
            note(f"3 GiB, in place: healthy after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")
            assert cluster.claims().keys() == before, "a volume that can grow is not replaced"
        finally:
            kubectl("patch", "storageclass", "host-path", "-p", '{"allowVolumeExpansion": false}')
        _has_quota(cluster, GIB)
        _replaces(cluster, traffic, "1 GiB", {"storage": {"size": "1Gi"}})
        assert _sizes(cluster) == {"1Gi"}
        _has_quota(cluster, 341 << 20)
        traffic.finish()


def test_placement_changes_move_members():
    """Members move to a storage class with local volumes. Then node affinity excludes one of their nodes."""
    with under_load("placement") as (cluster, traffic):
        _replaces(cluster, traffic, "another class", {"storage": {"storageClassName": "local"}})
        node = node_of(cluster.pods()[cluster.leader()])
        there = {name for name, pod in cluster.pods().items() if node_of(pod) == node}
        elsewhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [node]}]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [elsewhere]}}}
        cluster.too_few_nodes = True
        _spec(cluster, {"scheduling": {"affinity": affinity}})
        cluster.wait_until("the node's members to go", lambda: not there & cluster.pods().keys())  # four voters last too briefly to be seen
        note(f"{node} is excluded: healthy after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")
        assert node not in {node_of(pod) for pod in cluster.pods().values()}, "a member is on the excluded node"
        assert not there & cluster.pods().keys(), "its volume cannot have moved with it"
        traffic.finish()


def test_takeover_of_a_statefulset():
    """The operator takes over a StatefulSet's cluster, while clients use one Service for old and new members."""
    with namespace("takeover") as here:
        endpoint = _start_statefulset(here)
        traffic = Traffic(endpoint, LOGS / "takeover")
        try:
            traffic.wait_for_writes()
            members = [f"http://old-{i}.old.{here.name}.svc.cluster.local:2379" for i in range(3)]
            cluster = KubeCluster(here, 3, bootstrap={"mode": "JoinExisting", "joinExisting": {"endpoints": members}})
            note(f"all members are the operator's; writes paused {traffic.gap()}")
            assert set(cluster.voters().values()) == cluster.pods().keys()
            here("delete", "statefulset", "old", "--timeout=120s")
            traffic.finish()
        finally:
            traffic.close()


def _spec(cluster: KubeCluster, change: Json) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": change})


def _replaces(cluster: KubeCluster, traffic: Traffic, what: str, change: Json) -> None:
    """Applies the change and waits until every member has been replaced."""
    before = cluster.claims().keys()
    _spec(cluster, change)
    cluster.wait_until("new members", lambda: not before & cluster.claims().keys())
    took = cluster.healthy(3)
    cluster.wait_until("volumes of former members to go", lambda: len(cluster.claims()) == 3)
    note(f"{what}: healthy after {took:.0f} s more; writes paused {traffic.gap()}")


def _sizes(cluster: KubeCluster) -> set[str]:
    return {claim["spec"]["resources"]["requests"]["storage"] for claim in cluster.claims().values()}


def _has_quota(cluster: KubeCluster, size: int) -> None:
    for pod in cluster.pods().values():
        assert f"--quota-backend-bytes={size}" in pod["spec"]["containers"][0]["args"], "the quota does not fit the volumes"


def _start_statefulset(here: Namespace) -> str:
    """Starts three members in a StatefulSet. Returns the URL of a Service that also selects the operator's future members."""
    name, labels = f"old.{here.name}.svc", {"app.kubernetes.io/name": "fairlead"}
    peers = ",".join(f"old-{i}=http://old-{i}.{name}:2380" for i in range(3))
    ports = [{"name": "client", "port": 2379}, {"name": "peer", "port": 2380}]
    here.create(
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": "old"},
            "spec": {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"app": "old"}, "ports": ports},
        }
    )
    here.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "store"}, "spec": {"selector": labels, "ports": ports[:1]}})
    container = {
        "name": "fairlead",
        "image": "localhost/fairlead:dev",
        "imagePullPolicy": "Never",
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "args": [
            "--name=$(POD)",
            f"--initial-cluster={peers}",
            f"--initial-advertise-peer-urls=http://$(POD).{name}:2380",
            f"--advertise-client-urls=http://$(POD).{name}:2379",
        ],
        "readinessProbe": {"httpGet": {"path": "/readyz", "port": 2379}, "periodSeconds": 1},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": "data", "mountPath": "/var/lib/fairlead"}],
    }
    user = {"runAsNonRoot": True, "fsGroup": 65532, "seccompProfile": {"type": "RuntimeDefault"}}
    pod = {
        "metadata": {"labels": {"app": "old", **labels}},
        "spec": {"securityContext": user, "containers": [container], "volumes": [{"name": "data", "emptyDir": {}}]},
    }
    here.create(
        {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": {"name": "old"},
            "spec": {
                "serviceName": "old",
                "replicas": 3,
                "podManagementPolicy": "Parallel",
                "selector": {"matchLabels": {"app": "old"}},
                "template": pod,
            },
        }
    )
    here("rollout", "status", "statefulset/old", "--timeout=300s")
    return f"http://{here.get('service', 'store')['spec']['clusterIP']}:2379"

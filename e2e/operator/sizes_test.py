"""A cluster grows and shrinks under load."""

import json
import random
import time

from fairlead_cluster import CLUSTER_TIMEOUT, KubeCluster, uids
from harness import Json, wait_for
from kube import condition, is_true, kubectl, name_of
from nodes import node_of
from scenario import deleting_operator, namespace, note, operator_pod, under_load
from traffic import Traffic

QUIET = 5.0  # seconds of baseline latency before a change


def test_scale_up_down_and_to_zero():
    """Scales to 5, 3, 1 and 3 members and reverses one change halfway. Then the cluster hibernates and resumes with its data."""
    with under_load("scale") as (cluster, traffic):
        _scale_up_and_down(cluster, traffic)
        before = cluster.claims().keys()
        cluster.scale(0)
        cluster.wait_until("all pods to go", lambda: not cluster.pods())
        assert cluster.claims().keys() == before, "hibernation deletes no volume"
        note("hibernates: no pods, all volumes")
        cluster.scale(3)
        note(f"to 3: healthy after {cluster.healthy(3):.0f} s")
        traffic.finish()


def test_rolling_update():
    """A change of resources replaces every pod. Then an unschedulable request is made and corrected."""
    with under_load("rolling") as (cluster, traffic):
        before = uids(cluster.pods())
        time.sleep(QUIET)
        quiet = traffic.slowest(QUIET)
        traffic.gap()
        _resources(cluster, "50m")
        took, slowest = cluster.healthy(3), traffic.slowest()
        note(
            f"other resources: healthy after {took:.0f} s; 99 % of the writes within {slowest:.0f} ms, {quiet:.0f} ms before; "
            f"writes paused {traffic.gap()}"
        )
        after = uids(cluster.pods())
        assert before.keys() == after.keys() and not set(before.values()) & set(after.values()), "each pod is replaced, no member is"
        _resources(cluster, "1000")
        cluster.wait_until("a pod that finds no node", lambda: any("Unschedulable" in one["message"] for one in _ready_conditions(cluster)))
        traffic.wait_for_writes()
        _resources(cluster, "60m")
        note(f"corrected: healthy after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")
        traffic.finish()


def _resources(cluster: KubeCluster, cpu: str) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": {"resources": {"requests": {"cpu": cpu}}}})


def _ready_conditions(cluster: KubeCluster) -> list[Json]:
    return [condition(member, "Ready") for member in cluster.namespace.all("flm")]


def test_operator_restarts_while_scaling():
    """The operator's pod is deleted at random moments while it changes the size of a cluster."""
    seed = random.randrange(1000)
    note(f"seed {seed}")
    with under_load("operator") as (cluster, traffic), deleting_operator(random.Random(seed)):
        _scale_up_and_down(cluster, traffic)
        traffic.finish()


def test_many_idle_clusters_cost_few_requests():
    """Measures the operator's memory and API requests with 100 single-member clusters."""
    count, begin = 100, time.monotonic()
    with namespace("many") as here:
        for i in range(count):
            here.create(
                {
                    "apiVersion": "fairlead.io/v1alpha1",
                    "kind": "FairleadCluster",
                    "metadata": {"name": f"c{i}"},
                    "spec": {"replicas": 1, "storage": {"size": "1Gi"}},
                }
            )
        wait_for("all clusters to be ready", lambda: sum(is_true(one, "Ready") for one in here.all("flc")) == count, CLUSTER_TIMEOUT * 3)
        note(f"{count} clusters are ready after {time.monotonic() - begin:.0f} s; the operator has {_operator_mib():.0f} MiB")
        time.sleep(330)  # A member writes a checkpoint five minutes after its start, which changes status.dbSize once.
        before = _requests()
        assert before > count, "the requests are not counted"
        time.sleep(60)
        requests = _requests() - before
        note(f"idle: {requests} requests to the API server in a minute; the operator has {_operator_mib():.0f} MiB")
        assert requests <= count, "idle clusters cost requests"


def _operator_mib() -> float:
    """Returns the operator's working set, as reported by the kubelet."""
    pod = operator_pod()
    stats = json.loads(kubectl("get", "--raw", f"/api/v1/nodes/{node_of(pod)}/proxy/stats/summary"))["pods"]
    return float(next(one["memory"]["workingSetBytes"] for one in stats if one["podRef"]["name"] == name_of(pod))) / (1 << 20)


def _requests() -> int:
    """Counts the requests for fairlead.io resources, except watches. While the test sleeps, only the operator sends them."""
    lines = kubectl("get", "--raw", "/metrics").splitlines()
    counters = (
        line
        for line in lines
        if line.startswith("apiserver_request_total{") and 'group="fairlead.io"' in line and 'verb="WATCH"' not in line
    )
    return sum(int(float(line.rsplit(" ", 1)[1])) for line in counters)


def _scale_up_and_down(cluster: KubeCluster, traffic: Traffic) -> None:
    _scale_to(cluster, traffic, 5)
    _scale_to(cluster, traffic, 3, by_command=True)
    cluster.scale(5)
    cluster.wait_until("the first new member", lambda: len(cluster.pods()) > 3)
    note("to 5, reversed after the first new pod")
    _scale_to(cluster, traffic, 3)
    _scale_to(cluster, traffic, 1, by_command=True)
    _scale_to(cluster, traffic, 3)


def _scale_to(cluster: KubeCluster, traffic: Traffic, replicas: int, by_command: bool = False) -> None:
    cluster.scale(replicas, by_command)
    took = cluster.healthy(replicas)
    cluster.wait_until("volumes of former members to go", lambda: len(cluster.claims()) == replicas)
    traffic.wait_for_writes()
    note(f"to {replicas}: healthy after {took:.0f} s; writes paused {traffic.gap()}")

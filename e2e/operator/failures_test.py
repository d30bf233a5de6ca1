"""A pod, process, disk or node fails. No acknowledged write may be lost, and the cluster must recover."""

import concurrent.futures
import contextlib
import os
import subprocess
import time

import nodes
from fairlead_cluster import KubeCluster, uids
from harness import CallError, b64, call, unb64
from kube import kubectl
from nodes import all_nodes, node_of
from scenario import note, operator_pod, under_load
from tasks import run_operation
from traffic import Traffic

MIB = 1 << 20


def test_pod_of_the_leader_is_deleted():
    """The leader's pod is deleted."""
    with under_load("pod") as (cluster, traffic):
        bare = nodes.bare_pod(cluster.namespace)
        for _ in range(3):
            leader = cluster.leader()
            took = cluster.delete_pod(leader)
            note(
                f"{leader}, the leader: Ready {took:.1f} s after its deletion (a bare pod starts in {bare:.1f} s); "
                f"writes paused {traffic.gap()}"
            )
            cluster.healthy(3)
        traffic.finish()


def test_process_of_the_leader_is_killed_and_paused():
    """The leader's process is killed, then paused and resumed, then paused permanently."""
    with under_load("process") as (cluster, traffic):
        before = uids(cluster.pods())
        leader = cluster.leader()
        took = _restarted(cluster, leader, "SIGKILL")
        note(f"SIGKILL: {leader} is healthy after {took:.1f} s; writes paused {traffic.gap()}")

        leader = cluster.leader()
        nodes.signal(cluster.pods()[leader], "SIGSTOP")
        traffic.wait_for_writes(500)
        nodes.signal(cluster.pods()[leader], "SIGCONT")
        traffic.wait_for_writes(500)
        cluster.healthy(3)
        note(f"SIGSTOP, then SIGCONT: {leader} takes part again; writes paused {traffic.gap()}")

        leader = cluster.leader()
        took = _restarted(cluster, leader, "SIGSTOP")
        note(f"SIGSTOP without SIGCONT: {leader} is healthy after {took:.0f} s; writes paused {traffic.gap()}")
        assert uids(cluster.pods()) == before, "a pod was replaced although only its process failed"
        traffic.finish()


def _restarted(cluster: KubeCluster, name: str, how: str) -> float:
    """Sends the signal, and returns the seconds until the container has restarted and the cluster is healthy."""

    def restarts() -> int:
        return int(cluster.pods()[name]["status"]["containerStatuses"][0]["restartCount"])

    before, begin = restarts(), time.monotonic()
    nodes.signal(cluster.pods()[name], how)
    cluster.wait_until("its container to be restarted", lambda: restarts() > before)
    cluster.healthy(3)
    return time.monotonic() - begin


def test_emptied_volume_never_serves():
    """The content of a member's volume is deleted, and its process killed."""
    with under_load("emptied") as (cluster, traffic):
        victim, ids = cluster.leader(), set(cluster.voters())
        note(f"{victim}, the leader: {nodes.empty(cluster.namespace, cluster.claim_of(victim))} bytes deleted")
        nodes.signal(cluster.pods()[victim], "SIGKILL")
        _replaced(cluster, traffic, ids)
    with under_load("emptied-one", replicas=1) as (cluster, traffic):
        history = traffic.finish()
        (name,) = cluster.pods()
        nodes.empty(cluster.namespace, cluster.claim_of(name))
        nodes.signal(cluster.pods()[name], "SIGKILL")
        _never_serves(cluster, history[0].key, history[0].value or "")
        cluster.wait_until("the operator to report that data is lost", lambda: cluster.condition("Degraded")["status"] == "True")
        lost = cluster.condition("Degraded")
        note(f"a single-member cluster reports {lost['reason']}: {lost['message']}")


def _never_serves(cluster: KubeCluster, key: str, value: str, seconds: float = 60) -> None:
    """Asserts that every successful read returns the key. Otherwise an empty cluster has started under the old name."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(OSError, CallError):
            found = call(cluster.endpoint(), "kv/range", {"key": b64(key)}, timeout=2).get("kvs", [])
            assert found and unb64(found[0]["value"]) == value, f"an empty store serves the cluster's clients\n{cluster.status_text()}"
        time.sleep(0.2)


def _replaced(cluster: KubeCluster, traffic: Traffic, ids: set[str]) -> None:
    """Waits until a new member has replaced one of `ids`."""
    begin = time.monotonic()
    cluster.wait_until("a new member in place of the lost one", lambda: len(ids & set(cluster.voters())) == 2)
    cluster.healthy(3)
    note(f"replaced by a new member, all healthy after {time.monotonic() - begin:.0f} s; writes paused {traffic.gap()}")
    traffic.finish()


def test_volume_is_deleted():
    """A member's pod and its PersistentVolumeClaim are deleted."""
    with under_load("volume") as (cluster, traffic):
        victim, ids = cluster.leader(), set(cluster.voters())
        cluster.namespace("delete", "pvc", cluster.claim_of(victim), "--wait=false")
        cluster.namespace("delete", "pod", victim, "--wait=false")
        _replaced(cluster, traffic, ids)


def test_gibibyte_is_sent_to_a_replacement():
    """A member's pod and claim are deleted in a cluster with 1 GiB of data, which the new member must receive."""
    storage = {"size": "8Gi", "reclaim": "Delete"}
    with under_load("gibibyte", storage=storage) as (cluster, traffic):
        value = b64(os.urandom(MIB))  # incompressible
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda i: call(cluster.endpoint(), "kv/put", {"key": b64(f"big/{i}"), "value": value}), range(1024)))
        victim, ids = next(name for name in cluster.pods() if name != cluster.leader()), set(cluster.voters())
        cluster.namespace("delete", "pvc", cluster.claim_of(victim), "--wait=false")
        cluster.namespace("delete", "pod", victim, "--wait=false")
        _replaced(cluster, traffic, ids)


def test_quorum_loss_is_reported():
    """Two of three members are paused. The status reports it, and the operator replaces nothing."""
    with under_load("quorum") as (cluster, traffic):
        stopped, before = sorted(cluster.pods())[:2], uids(cluster.claims())
        begin = time.monotonic()
        for name in stopped:
            nodes.signal(cluster.pods()[name], "SIGSTOP")
        cluster.wait_until("Available=False", lambda: cluster.condition("Available")["status"] == "False")
        note(f"two of three members stopped: Available=False after {time.monotonic() - begin:.1f} s")
        time.sleep(20)
        for name in stopped:
            with contextlib.suppress(subprocess.CalledProcessError):  # kubelet may have restarted it
                nodes.signal(cluster.pods()[name], "SIGCONT")
        cluster.healthy(3)
        assert uids(cluster.claims()) == before, "a member was replaced without a quorum"
        traffic.finish()


def test_recovery_from_one_volume():
    """Two of three volumes are lost. recoverQuorum rebuilds the cluster from the third."""
    with under_load("recovery") as (cluster, traffic):
        newest = {event.key: event.value for event in traffic.finish()}
        survivor, *lost = sorted(cluster.pods())
        for name in lost:
            cluster.namespace("delete", "pvc", cluster.claim_of(name), "--wait=false")
            cluster.namespace("delete", "pod", name, "--wait=false")
        cluster.wait_until(
            "the operator to report that the volumes are lost", lambda: cluster.condition("Stalled")["reason"] == "VolumeLost"
        )
        nodes.signal(cluster.pods()[survivor], "SIGKILL")  # without a quorum its next process opens no client port
        begin = time.monotonic()
        run_operation(cluster, {"recoverQuorum": {"from": survivor, "acceptDataLoss": True}})
        cluster.healthy(3)
        note(f"three new members, all healthy {time.monotonic() - begin:.0f} s after the request")
        found = call(cluster.endpoint(), "kv/range", {"key": b64("\0"), "range_end": b64("\0")})["kvs"]
        there = {unb64(one["key"]): unb64(one["value"]) for one in found}
        wrong = [key for key, value in newest.items() if there.get(key) != value]
        assert not wrong, f"{len(wrong)} of {len(newest)} keys are lost or differ: {wrong[:5]}"
        assert f"data-{survivor}" in cluster.claims(), "the survivor's volume was deleted"


def test_node_failures_and_drains():
    """A node is powered off, then a node is disconnected, then two nodes are drained at once."""
    with under_load("node") as (cluster, traffic):
        for how in ("off", "cut"):
            away = _leaders_node(cluster)
            nodes.power(away, how)
            traffic.wait_for_writes(1000)
            note(f"{away}, the leader's node, {how}: writes paused {traffic.gap()}")
            cluster.wait_until("the operator to notice", lambda: cluster.condition("Ready")["status"] != "True")
            traffic.wait_for_writes()
            nodes.power(away, "on")
            note(f"{away} is back: all healthy after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")
        _drain_two(cluster, traffic)
        traffic.finish()


def test_lostnode_member_is_replaced():
    """A node is lost permanently. Its member is replaced, although its volume is local and its pod cannot terminate."""
    with under_load("lostnode") as (cluster, traffic):
        away = _leaders_node(cluster)
        lost = [name for name, pod in cluster.pods().items() if node_of(pod) == away]
        begin = time.monotonic()
        nodes.power(away, "off")
        try:
            cluster.namespace("delete", "pod", *lost, "--wait=false")  # as Kubernetes does five minutes later

            def replaced() -> bool:
                status = cluster.body()["status"]
                return status.get("readyReplicas") == 3 and not set(lost) & {member["name"] for member in status["members"]}

            cluster.wait_until("another member in its place", replaced)
            note(f"three ready members {time.monotonic() - begin:.0f} s after {away} was lost; writes paused {traffic.gap()}")
            traffic.wait_for_writes()
        finally:
            nodes.power(away, "on")
        cluster.healthy(3)
        traffic.finish()


def _leaders_node(cluster: KubeCluster) -> str:
    """Moves leadership to a node without the operator, and returns it. Rescheduling the operator would take five minutes."""
    operator = node_of(operator_pod())
    name = next(name for name, pod in cluster.pods().items() if node_of(pod) != operator)
    cluster.lead(name)
    return node_of(cluster.pods()[name])


def _drain_two(cluster: KubeCluster, traffic: Traffic) -> None:
    """Drains two nodes at once. The PodDisruptionBudget allows only one eviction at a time."""
    first, second = all_nodes()[:2]
    begin = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(
            pool.map(
                lambda name: kubectl("drain", name, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=600s"), (first, second)
            )
        )
    note(f"{first} and {second} drained at once in {time.monotonic() - begin:.0f} s; writes paused {traffic.gap()}")
    cluster.reports("FaultTolerant", "SharedNode")
    left = {name: node_of(pod) for name, pod in cluster.pods().items() if node_of(pod) in (first, second)}
    assert not left, f"members on nodes that were drained: {left}"
    kubectl("uncordon", first, second)
    note(f"spread again after {cluster.healthy(3):.0f} s; writes paused {traffic.gap()}")

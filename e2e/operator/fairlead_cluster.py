"""Creates, inspects and changes a FairleadCluster through kubectl and the client API."""

import contextlib
import time
from collections.abc import Callable

from harness import CallError, Json, b64, call, wait_for
from kube import Namespace, condition, is_true, name_of, uid_of

# The machine may be busy, and the operator deliberately waits minutes for a member that may return.
CLUSTER_TIMEOUT = 600.0
CLUSTER = "fairlead.io/cluster"


class KubeCluster:
    too_few_nodes = False  # there are too few nodes for its members to survive the loss of one

    def __init__(self, namespace: Namespace, replicas: int, name: str = "c", /, **spec: object) -> None:
        self.namespace, self.name = namespace, name
        storage = {"size": "1Gi", "reclaim": "Delete"}
        namespace.create(
            {
                "apiVersion": "fairlead.io/v1alpha1",
                "kind": "FairleadCluster",
                "metadata": {"name": self.name},
                "spec": {"replicas": replicas, "storage": storage, **spec},
            }
        )
        self.healthy(replicas)

    @classmethod
    def existing(cls, namespace: Namespace, name: str) -> "KubeCluster":
        """Returns a handle for a cluster that was created in another way."""
        cluster = cls.__new__(cls)
        cluster.namespace, cluster.name = namespace, name
        return cluster

    # ---- Kubernetes objects ----

    def body(self) -> Json:
        return self.namespace.get("flc", self.name)

    def pods(self) -> dict[str, Json]:
        return {name_of(pod): pod for pod in self.namespace.all("pods", f"{CLUSTER}={self.name}")}

    def claims(self) -> dict[str, Json]:
        return {name_of(claim): claim for claim in self.namespace.all("pvc", f"{CLUSTER}={self.name}")}

    def claim_of(self, pod: str) -> str:
        volumes = self.pods()[pod]["spec"]["volumes"]
        return next(str(one["persistentVolumeClaim"]["claimName"]) for one in volumes if "persistentVolumeClaim" in one)

    def status_text(self) -> str:
        """Returns one line for each condition and member, for failure messages."""
        status = self.body().get("status", {})
        lines = [f"{one['type']}={one['status']} {one['reason']}: {one['message']}" for one in status.get("conditions", [])]
        lines += [f"{one['name']}: {one.get('role')} ready={one.get('ready')} {one.get('reason')}" for one in status.get("members", [])]
        return "\n".join(lines)

    def _settled(self, replicas: int) -> bool:
        """Returns whether the status reports a healthy cluster of this size."""
        body = self.body()
        status, members = body.get("status", {}), body.get("status", {}).get("members", [])
        return (
            status.get("observedGeneration") == body["metadata"]["generation"]
            and status.get("readyReplicas") == replicas
            and is_true(body, "Ready")
            and is_true(body, "Available")
            and is_true(body, "QuorumHealthy")
            and is_true(body, "FaultTolerant") == (replicas > 2 and not self.too_few_nodes)
            and not any(is_true(body, bad) for bad in ("Reconciling", "Degraded", "Stalled"))
            and len(members) == replicas
            and all(member["ready"] for member in members)
            and sorted(member["role"] for member in members) == ["Follower"] * (replicas - 1) + ["Leader"]
        )

    def healthy(self, replicas: int) -> float:
        """Waits until the status, the pods and the member list all show a healthy cluster. Returns the seconds waited."""
        begin = time.monotonic()
        self.wait_until(
            f"{replicas} healthy members",
            lambda: (
                self._settled(replicas)
                and len(self.voters()) == replicas
                and [is_true(pod, "Ready") for pod in self.pods().values()] == [True] * replicas
            ),
        )
        return time.monotonic() - begin

    def wait_until(self, what: str, condition_holds: Callable[[], object], seconds: float = CLUSTER_TIMEOUT) -> None:
        try:
            wait_for(what, condition_holds, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.status_text()}") from None

    def condition(self, kind: str) -> Json:
        return condition(self.body(), kind)

    def reports(self, kind: str, reason: str) -> str:
        """Waits until the condition has this reason, and returns its message."""
        found: Json = {}

        def holds() -> bool:
            found.update(self.condition(kind))
            return bool(found["reason"] == reason)

        self.wait_until(f"{kind} to have the reason {reason}", holds)
        return str(found["message"])

    # ---- Client API ----

    def put(self, key: str) -> None:
        wait_for("a put", lambda: call(self.endpoint(), "kv/put", {"key": b64(key)}, timeout=5))

    def has(self, key: str) -> bool:
        return "kvs" in wait_for("a read", lambda: call(self.endpoint(), "kv/range", {"key": b64(key)}, timeout=5))

    def endpoint(self) -> str:
        """Returns the URL of the client Service, which is reachable from this machine."""
        service = self.namespace.get("service", f"{self.name}-client")
        return f"http://{service['spec']['clusterIP']}:2379"

    def voters(self) -> dict[str, str]:
        """Returns member names by ID from a linearizable list, or an empty dict while there is a learner."""
        listed = call(self.endpoint(), "cluster/member/list", {"linearizable": True}, timeout=5)["members"]
        if any(one.get("isLearner") for one in listed):
            return {}
        return {str(one["ID"]): str(one.get("name", "")) for one in listed}

    def leader(self) -> str:
        """Returns the name of the leader's pod."""

        def find() -> str | None:
            for name, pod in self.pods().items():
                with contextlib.suppress(OSError, CallError, KeyError):
                    status = call(f"http://{pod['status']['podIP']}:2379", "maintenance/status", timeout=5)
                    if status["leader"] == status["header"]["member_id"]:
                        return name
            return None

        return str(wait_for("a leader", find))

    def lead(self, pod: str) -> None:
        """Transfers leadership to the member in this pod."""

        def leads() -> bool:
            if (leader := self.leader()) == pod:
                return True
            urls = {name: f"http://{one['status']['podIP']}:2379" for name, one in self.pods().items()}
            target = call(urls[pod], "maintenance/status")["header"]["member_id"]
            call(urls[leader], "maintenance/transfer-leadership", {"targetID": target})
            return False

        wait_for(f"{pod} to lead", leads)

    # ---- Changes ----

    def scale(self, replicas: int, by_command: bool = False) -> None:
        if by_command:
            self.namespace("scale", f"flc/{self.name}", f"--replicas={replicas}")
        else:
            self.namespace.patch("flc", self.name, {"spec": {"replicas": replicas}})

    def delete_pod(self, pod: str) -> float:
        """Deletes the pod and returns the seconds until its replacement is Ready."""
        begin = time.monotonic()
        self.namespace("delete", "pod", pod, "--timeout=300s")
        for event in ("create", "condition=Ready"):
            try:
                self.namespace("wait", f"--for={event}", f"pod/{pod}", "--timeout=300s")
            except CallError as error:
                raise AssertionError(f"{pod} was deleted and did not come back: {error}\n{self.status_text()}") from None
        return time.monotonic() - begin


def uids(objects: dict[str, Json]) -> dict[str, str]:
    return {name: uid_of(body) for name, body in objects.items()}

"""Two sites whose manifests are applied again and again, and a client that tries to write to every member."""

import contextlib
import http.client
import json
import pathlib
import re
import secrets
import threading
import time
from collections.abc import Callable, Iterator

import yaml
from bucket import Bucket
from fairlead_cluster import KubeCluster
from harness import ROOT, CallError, Json, b64, call, request, run, wait_for
from kube import Namespace, condition, is_true, kubectl, uid_of
from scenario import operator_pod

FAILURES = (OSError, CallError, KeyError, http.client.HTTPException)


def cluster_manifest(here: Namespace, spec: Json) -> Json:
    metadata = {"name": "demo", "namespace": here.name}
    return {"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadCluster", "metadata": metadata, "spec": {"replicas": 1, **spec}}


def source_of(other: Namespace, role: str, **fields: str) -> Json:
    """Returns a value for spec.replication."""
    return {"initialRole": role, "source": {"clusterRef": {"namespace": other.name, "name": "demo"}, **fields}}


def role(cluster: KubeCluster) -> str:
    return str(cluster.body().get("status", {}).get("replication", {}).get("role", ""))


def accepts_writes(cluster: KubeCluster, passwords: tuple[str, ...] = ()) -> bool:
    """Writes to each member's own address, because a client does not have to use the Service."""
    with contextlib.suppress(*FAILURES):
        for pod in cluster.pods().values():
            for password in passwords[::-1] + ("",):
                with contextlib.suppress(*FAILURES):
                    url = f"http://{pod['status']['podIP']}:2379"
                    token = password and call(url, "auth/authenticate", {"name": "root", "password": password}, timeout=2)["token"]
                    call(url, "kv/put", {"key": b64("probe")}, token=token, timeout=2)
                    return True
    return False


def wait_for_pair(primary: KubeCluster, standby: KubeCluster) -> None:
    def healthy() -> bool:
        first, second = primary.body(), standby.body()
        reasons = condition(first, "PairHealthy")["reason"], condition(second, "Replicating")["reason"]
        return reasons == ("StandbyFollows", "InSync") and is_true(first, "Ready") and is_true(second, "Ready")

    try:
        standby.wait_until("the standby to follow", healthy)
    except AssertionError as error:
        raise AssertionError(f"{error}\n\nThe primary:\n{primary.status_text()}") from None


@contextlib.contextmanager
def repeating(action: Callable[[], None], seconds: float) -> Iterator[None]:
    over = threading.Event()

    def repeat() -> None:
        while not over.wait(seconds):
            with contextlib.suppress(*FAILURES):
                action()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


class Sites:
    """A pair with TLS, passwords and continuous backups. Only the values of its Secrets ever change."""

    def __init__(self, s3: Bucket, east: Namespace, west: Namespace) -> None:
        self.s3, self.east, self.west = s3, KubeCluster.existing(east, "demo"), KubeCluster.existing(west, "demo")
        self.passwords: tuple[str, ...] = (secrets.token_hex(16),)
        self.keys = [secrets.token_hex(32)]
        self.in_drill = False
        self.probes, self.overlaps = 0, list[str]()

    def _objects(self, here: Namespace, other: Namespace, initial_role: str, reclaim: str) -> list[Json]:
        def secret(name: str, data: dict[str, str]) -> Json:
            return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": here.name}, "data": data}

        store = {"s3": {"bucket": "backups", "endpoint": self.s3.url, "credentialsSecret": "s3"}, "encryptionKeySecret": "key"}
        spec = {
            "tls": {"mode": "Auto", "allowHTTP": True, "overlap": "20s"},
            "auth": {"rootSecretName": "root"},
            "storage": {"reclaim": reclaim},
            "bootstrap": {"restoreIfExists": True},
            "backup": {"store": store, "continuous": {}},
            "replication": source_of(other, initial_role, tlsSecret="source", passwordSecret="root"),
        }
        certificate = other.find("secret", "demo-client")
        return [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": here.name}},
            secret("root", {"password": b64(self.passwords[-1])}),
            secret("key", {"key": b64("\n".join(self.keys))}),
            secret("s3", {name: b64(value) for name, value in self.s3.credentials.items()}),
            *([secret("source", certificate["data"])] if certificate else []),
            cluster_manifest(here, spec),
        ]

    def apply(self) -> None:
        east, west = self.east.namespace, self.west.namespace
        items = self._objects(east, west, "Primary", "Delete") + self._objects(west, east, "Standby", "Retain")
        kubectl("apply", "--server-side", "-f", "-", stdin={"apiVersion": "v1", "kind": "List", "items": items})

    def probe(self) -> None:
        """The third write tells two primaries from a switchover between the first two."""
        in_drill = self.in_drill
        if all(accepts_writes(cluster, self.passwords) for cluster in (self.east, self.west, self.east)) and not (
            in_drill or self.in_drill
        ):
            self.overlaps.append(time.strftime("%H:%M:%S"))
        accepts_writes(self.west, self.passwords)
        self.probes += 1

    def call(self, cluster: KubeCluster, method: str, body: Json) -> Json:
        def attempt() -> Json:
            token = call(cluster.endpoint(), "auth/authenticate", {"name": "root", "password": self.passwords[-1]}, timeout=5)["token"]
            return call(cluster.endpoint(), method, body, token=token, timeout=5)

        return dict(wait_for(f"{method} in {cluster.namespace.name}", attempt, 300))

    def put(self, cluster: KubeCluster, key: str) -> None:
        self.call(cluster, "kv/put", {"key": b64(key)})

    def has(self, cluster: KubeCluster, key: str) -> bool:
        return "kvs" in self.call(cluster, "kv/range", {"key": b64(key), "serializable": True})

    def lose(self, cluster: KubeCluster, kind: str) -> None:
        """Deletes the cluster or its namespace, and waits until the manifests have brought it back."""
        before = uid_of(cluster.body())
        cluster.namespace("delete", kind, cluster.name if kind == "flc" else cluster.namespace.name, "--wait=false")
        wait_for("the cluster to be created again", lambda: uid_of(cluster.body()) != before, 600)


def active_alerts(work: pathlib.Path) -> str:
    """Returns promtool's complaint if any of the chart's alerts would fire while the operator's metrics stay as they are."""
    minutes = 45
    series = []
    for line in request("GET", f"http://{operator_pod()['status']['podIP']}:8080/metrics").check().text.splitlines():
        if found := re.fullmatch(r"(fairlead_operator_\S+) (\S+)", line):
            name, value = found[1], float(found[2])
            if "_timestamp_seconds" in name:  # promtool's clock starts at 0
                value -= time.time() - minutes * 60
            series.append({"series": name, "values": f"{value:.0f}x{minutes}"})
    assert "PairHealthy" in json.dumps(series)
    check = {"expr": "ALERTS", "eval_time": f"{minutes}m", "exp_samples": []}
    rules = [str(ROOT / "charts/fairlead-operator/files/alerts.yaml")]
    (work / "alerts.yaml").write_text(
        yaml.safe_dump({"rule_files": rules, "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [check]}]})
    )
    result = run("promtool", "test", "rules", work / "alerts.yaml", code=None)
    return str(result.stdout + result.stderr) if result.returncode else ""

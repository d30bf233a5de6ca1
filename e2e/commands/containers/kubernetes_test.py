"""The rows helm-install, failures and probes. `run` starts a Kubernetes for them and sets KUBECONFIG and PATH."""

import contextlib
import json
import os
import re
import subprocess
import urllib.parse

import pytest
import rules
from fairlead_cluster import KubeCluster, uids
from harness import ROOT, request, wait_for
from helm import program_version
from kube import is_true
from nodes import node_of, power, signal
from prometheus import Prometheus
from scenario import LOGS, OPERATOR, namespace, note
from tasks import check_restored
from traffic import Traffic

METRIC = re.compile(r"\b(?:etcd|grpc_server|process)_\w+")
EXTENSIVE = {"grpc_server_handling_seconds_bucket"}  # only with --metrics extensive, as in etcd; e2e/alerts has that


@pytest.fixture(autouse=True)
def kubernetes(monkeypatch):
    assert "FAIRLEAD_WRITER" in os.environ, "run this test with ./dev test commands"
    monkeypatch.setenv("no_proxy", "*")


def sh(line):
    """Runs a command line in the checkout and returns its output."""
    print(f"$ {line}", flush=True)
    run = subprocess.run(["bash", "-c", line], cwd=ROOT, capture_output=True, text=True, check=False)
    print(run.stdout + run.stderr, end="", flush=True)
    assert run.returncode == 0, f"exit code {run.returncode}"
    return run.stdout


def enter(name):
    sh(f"kubectl config set-context --current --namespace={name}")


@contextlib.contextmanager
def own_namespace(name):
    """Creates a namespace and makes it kubectl's default within the block."""
    with namespace(name) as here:
        enter(here.name)
        try:
            yield here
        finally:
            enter("default")


def install_operator():
    sh("helm install fairlead-operator charts/fairlead-operator --namespace fairlead-system --create-namespace")


@contextlib.contextmanager
def demo(name):
    """Installs a cluster from the chart. It also accepts plain HTTP, which the tests use."""
    if not OPERATOR.find("deployment", "fairlead-operator"):
        install_operator()
    with own_namespace(name) as here:
        sh("helm install demo charts/fairlead --set spec.tls.allowHTTP=true")
        cluster = KubeCluster.existing(here, "demo")
        cluster.healthy(3)
        yield cluster


# ---- helm-install


def test_helm_install():
    install_operator()
    with own_namespace("helm") as here:
        sh("helm install demo charts/fairlead")
        works(here)
    with own_namespace("apply") as here:
        sh("kubectl label namespace e2e-apply pod-security.kubernetes.io/enforce-")  # the sample has fixPermissions
        sh("kubectl apply -f manifests/samples/cluster.yaml")
        works(here)
        sh("kubectl scale flc/demo --replicas=0")
        wait_for("the columns of a cluster without pods", lambda: not here.all("pods") and columns(here)["READY"] in ("", "0"))
        sh("kubectl get flc")
        assert columns(here)["DESIRED"] == "0" and columns(here)["STATUS"] != "AllMembersHealthy", columns(here)


def columns(here):
    head, row = here("get", "flc").splitlines()
    names = list(re.finditer(r"\S+(?: \S+)?", head))
    ends = [name.start() for name in names[1:]] + [None]
    return {name[0]: row[name.start() : end].strip() for name, end in zip(names, ends, strict=True)}


def works(here):
    sh("kubectl wait flc/demo --for=condition=Ready --timeout=10m")
    assert sh("kubectl exec svc/demo-client -- etcdctl put greeting hello") == "OK\n"
    assert sh("kubectl exec svc/demo-client -- etcdctl get greeting") == "greeting\nhello\n"

    def columns_match():
        members = json.loads(here("exec", "svc/demo-client", "--", "etcdctl", "endpoint", "status", "--cluster", "-w", "json"))
        leaders = [one for one in members if one["Status"].get("leader") == one["Status"]["header"]["member_id"]]
        shown = columns(here)
        return (
            len(members) == 3
            and shown["DB SIZE"]
            and any(
                shown
                == shown
                | {
                    "NAME": "demo",
                    "DESIRED": "3",
                    "READY": "3",
                    "STATUS": "AllMembersHealthy",
                    "QUORUM": "3/3 (needs 2)",
                    "LEADER": urllib.parse.urlparse(one["Endpoint"]).hostname.split(".")[0],
                    "VERSION": program_version(),
                }
                for one in leaders
            )
        )

    try:
        wait_for("the columns to match the members' status", columns_match)
    finally:
        sh("kubectl get flc")


# ---- failures


def test_failures():
    with demo("failures") as cluster:
        with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "failures")) as traffic:
            for step in (delete_pod, delete_volume, delete_node, change_replicas):
                step(cluster)
                traffic.wait_for_writes()
                note(f"{step.__name__}: writes paused {traffic.gap()}")
            traffic.finish()
        snapshot_and_restore(cluster, traffic.writes())


def delete_pod(cluster):
    leader, before = cluster.leader(), uids(cluster.pods())
    sh(f"kubectl delete pod {leader}")
    cluster.wait_until("a new pod", lambda: uids(cluster.pods()).get(leader, before[leader]) != before[leader])
    cluster.healthy(3)


def delete_volume(cluster):
    """Also deletes the pod, because Kubernetes keeps a claim while a pod uses it."""
    leader = cluster.leader()
    sh(f"kubectl delete pvc {cluster.claim_of(leader)} --wait=false")
    sh(f"kubectl delete pod {leader} --wait=false --ignore-not-found")
    cluster.wait_until("another member in its place", lambda: len(names := cluster.voters().values()) == 3 and leader not in names)
    cluster.healthy(3)


def delete_node(cluster):
    """The machine is gone, as when a cloud removes it."""
    node = node_of(cluster.pods()[cluster.leader()])
    power(node, "off")
    try:
        sh(f"kubectl delete node {node}")
        cluster.wait_until("its pods to go", lambda: all(pod["spec"].get("nodeName") != node for pod in cluster.pods().values()))
        cluster.reports("FaultTolerant", "SharedNode")
    finally:
        power(node, "on")
    cluster.healthy(3)


def change_replicas(cluster):
    for replicas in (5, 3):
        sh(f"kubectl scale flc/demo --replicas={replicas}")
        cluster.healthy(replicas)


def snapshot_and_restore(cluster, writes):
    sh("kubectl apply -f manifests/samples/backup/schedule.yaml")
    cluster.wait_until("the schedule's backup", lambda: any(is_true(one, "Complete") for one in cluster.namespace.all("flb")))
    sh("kubectl get flbs,flb")
    assert int(sh("kubectl exec svc/demo-client -- etcdctl del --prefix ''")) >= len(writes)
    sh("sed /dryRun:/d manifests/samples/backup/restore.yaml | kubectl apply -f -")
    sh("kubectl wait flr/demo --for=condition=Complete --timeout=10m")
    cluster.healthy(3)
    restored = cluster.namespace.get("flr", "demo")["status"]["snapshot"]["revision"]
    assert restored >= max(write.revision for write in writes), "the snapshot lacks writes"
    check_restored(cluster, writes)


# ---- probes


def test_probes(work):
    with demo("probes") as cluster:
        pods = cluster.pods()
        targets = {name: f"{pod['status']['podIP']}:2381" for name, pod in pods.items()}
        for name, pod in pods.items():
            (server,) = pod["spec"]["containers"]
            assert [server[probe]["httpGet"]["path"] for probe in ("livenessProbe", "readinessProbe")] == ["/livez", "/readyz"]
            for path, answer in (("livez", "ok"), ("readyz", "ok"), ("health", '"health":"true"')):
                assert answer in sh(f"curl -fsS -w '\\n' http://{targets[name]}/{path}")
        with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "probes")):
            scrape(work, list(targets.values()))
        without_quorum(cluster, targets)


def etcds_metrics():
    mixin = os.environ["JSONNET"], os.environ["MIXIN"]
    groups = json.loads(rules.alert_rules(*mixin)[0])["groups"]
    expressions = [rule["expr"] for rule in groups[0]["rules"]] + rules.dashboard_expressions(*mixin, "etcd")
    return {name for expression in expressions for name in METRIC.findall(expression)}


def scrape(work, targets):
    """Asserts that Prometheus gets every metric of etcd's alert rules and dashboard from every member."""
    wanted = etcds_metrics() - EXTENSIVE
    assert "etcd_server_has_leader" in wanted
    prometheus = Prometheus(
        work, {"scrape_configs": [{"job_name": "etcd", "scrape_interval": "5s", "static_configs": [{"targets": targets}]}]}
    )

    def lacking():
        series = prometheus.query('count by (__name__, instance) ({job="etcd"})')
        found = {(one["metric"]["__name__"], one["metric"]["instance"]) for one in series}
        return sorted({name for name in wanted for target in targets if (name, target) not in found})

    with prometheus:
        try:
            wait_for("the metrics", lambda: not lacking())
        except AssertionError:
            pytest.fail(f"Prometheus lacks {', '.join(lacking())}")
    note(f"Prometheus has {len(wanted)} metrics of etcd's alert rules and dashboard from {len(targets)} members")


def without_quorum(cluster, targets):
    """A member without a quorum is live, but neither ready nor healthy."""

    def status(path):
        return request("GET", f"http://{targets[alone]}/{path}", timeout=60).status

    alone, *others = targets
    for name in others:
        signal(cluster.pods()[name], "SIGSTOP")
    try:
        wait_for("the probes to fail", lambda: [status(path) for path in ("livez", "readyz", "health")] == [200, 503, 503])
        note(f"{alone} without a quorum: /livez 200, /readyz 503, /health 503")
    finally:
        for name in others:
            with contextlib.suppress(subprocess.CalledProcessError):  # its liveness probe may have restarted it
                signal(cluster.pods()[name], "SIGCONT")
    cluster.healthy(3)

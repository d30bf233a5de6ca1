"""Installs, upgrades and removes the charts on the Kubernetes of KUBECONFIG, which must not have Fairlead installed.

`./dev test charts --live [KUBECONFIG]` runs it. If the nodes have the images of `./dev image`, the operator and the clusters really run;
otherwise only their objects are checked. Members are killed only on the Kubernetes of `./dev e2e kube up`.
"""

import contextlib
import functools
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from fairlead_cluster import KubeCluster
from harness import CallError, Json, b64, call, request, wait_for
from helm import CHARTS, CLUSTER, OPERATOR, ROOT, VALUES, helm, program_version, template, variants
from kube import Namespace, is_true, kubectl, uid_of
from nodes import STATE, signal
from schemas import monitoring_crds
from traffic import WRITER, Traffic
from v2_traffic import V2Traffic

SYSTEM, USER = Namespace("fairlead-system"), Namespace("fairlead-charts")
IMAGES = {f"localhost/{name}:{program_version()}" for name in ("fairlead-operator", "fairlead")}
POLICY = "fairlead-deletion-protection"
SETTINGS = VALUES / CLUSTER / "live.yaml"
PROXIES = "app.kubernetes.io/name=fairlead-proxy"


@functools.cache
def pods_run() -> bool:
    nodes = json.loads(kubectl("get", "nodes", "-o", "json"))["items"]
    names = [{name for image in node["status"].get("images", []) for name in image.get("names") or []} for node in nodes]
    return bool(names) and all(names_here >= IMAGES for names_here in names)


def release(verb: str, chart: str, *flags: str, path: pathlib.Path | None = None) -> None:
    name, namespace = {OPERATOR: ("fairlead-operator", SYSTEM.name), CLUSTER: ("demo", USER.name)}[chart]
    if verb == "uninstall":
        helm("uninstall", name, f"--namespace={namespace}", "--wait", "--timeout=3m", *flags)
    else:
        helm(verb, name, path or CHARTS / chart, f"--namespace={namespace}", "--timeout=5m", *(["--wait"] if pods_run() else []), *flags)


def check_variants_are_accepted(chart: str, namespace: Namespace) -> None:
    for name, flags in variants(chart).items():
        text = template(chart, *flags, f"--namespace={namespace.name}")
        try:
            kubectl("apply", "--dry-run=server", "--warnings-as-errors", "-f", "-", stdin=text)
        except CallError as error:
            raise AssertionError(f"{name}: {error}") from error


def cluster_is(uid: str, replicas: int) -> None:
    body = USER.get("flc", "demo")
    assert uid_of(body) == uid, "it is another cluster"
    assert body["spec"]["replicas"] == replicas, body["spec"]
    if pods_run():
        wait_for(
            "the cluster",
            lambda: is_true(USER.get("flc", "demo"), "Ready") and len(USER.all("pods", "fairlead.io/cluster=demo")) == replicas,
        )


def uid() -> str:
    return str(uid_of(USER.get("flc", "demo")))


def through_proxy(*words: str) -> str:
    """Runs fairleadctl against the proxies' Service. It runs in a proxy pod, because member pods set their own endpoint."""
    command = "exec", "daemonset/demo-proxy", "--", "fairleadctl", "--endpoints=http://demo-proxy:2379", *words
    return str(wait_for("an answer of the proxy", lambda: USER(*command).strip()))


# ---- the steps


def apply_manifests() -> None:
    kubectl("apply", "-f", str(ROOT / "manifests/crds"), "-f", str(ROOT / "manifests/operator.yaml"))
    kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", str(ROOT / "manifests/crds"))
    if pods_run():
        SYSTEM("rollout", "status", "deployment/fairlead-operator", "--timeout=180s")


def take_over_from_manifests() -> None:
    release("install", OPERATOR, "--take-ownership")
    assert SYSTEM.get("deployment", "fairlead-operator")["spec"]["replicas"] == 2


def install_cluster() -> None:
    release("install", CLUSTER, f"--values={SETTINGS}")
    cluster_is(uid(), 1)
    if pods_run():
        assert through_proxy("put", "greeting", "hello") == "OK"
        assert through_proxy("get", "greeting", "--print-value-only") == "hello"


def resize_cluster() -> None:
    before = uid()
    release("upgrade", CLUSTER, f"--values={SETTINGS}", "--set=spec.replicas=3")
    cluster_is(before, 3)


def proxy_url() -> str:
    return f"http://{USER.all('pods', PROXIES)[0]['status']['podIP']}:2379"


def restarts(pod: Json) -> int:
    return int(pod["status"]["containerStatuses"][0]["restartCount"])


def proxy_restarts() -> dict[str, int]:
    return {uid_of(pod): restarts(pod) for pod in USER.all("pods", PROXIES)}


def kill_members() -> None:
    """Kills each member in turn, which includes the leader and the member that serves the proxy's watches."""
    cluster, url, before = KubeCluster.existing(USER, "demo"), proxy_url(), proxy_restarts()
    logs = ROOT / os.environ.get("FAIRLEAD_LOG_DIR", "build/log") / "charts-live"
    shutil.rmtree(logs, ignore_errors=True)

    def has_all_endpoints() -> bool:
        return "fairlead_proxy_endpoints 3" in request("GET", f"{url}/proxy/metrics").text.splitlines()

    def is_back(name: str, old: Json) -> bool:
        new = cluster.pods()[name]
        return restarts(new) > restarts(old) and is_true(new, "Ready")

    wait_for("the proxy to discover three members", has_all_endpoints)
    with contextlib.closing(Traffic(url, logs)) as v3, contextlib.closing(V2Traffic(url)) as v2:
        for name, pod in cluster.pods().items():
            (logs / "before").write_text((logs / "writes").read_text().rpartition("\n")[0] + "\n")
            signal(pod, "SIGKILL")
            v3.wait_for_writes()
            v2.wait_for_writes()
            subprocess.run([WRITER, "check", "--endpoints", url, "--log", logs / "before"], check=True, stdout=subprocess.DEVNULL)
            cluster.wait_until(f"{name} to be back", functools.partial(is_back, name, pod))
            print(f"     {name} killed: writes paused {v3.gap()}", flush=True)
        v2.finish()
        v3.finish()
    assert proxy_restarts() == before, "a proxy was restarted"


def replace_all_members() -> None:
    """A restore replaces all of the proxy's endpoints."""
    cluster, url, before = KubeCluster.existing(USER, "demo"), proxy_url(), proxy_restarts()
    samples, members = ROOT / "manifests/samples/backup", set(cluster.pods())
    USER("apply", "-f", str(samples / "schedule.yaml"))
    cluster.wait_until("a backup", lambda: any(is_true(one, "Complete") for one in USER.all("flb")))
    USER("apply", "-f", "-", stdin=(samples / "restore.yaml").read_text().replace("dryRun: true", "dryRun: false"))
    USER("wait", "flr/demo", "--for=condition=Complete", "--timeout=10m")
    cluster_is(uid(), 3)
    assert not members & set(cluster.pods())
    found = wait_for("the proxy to find the new members", lambda: call(url, "kv/range", {"key": b64("greeting")}))
    assert found["kvs"][0]["value"] == b64("hello")
    assert through_proxy("put", "greeting", "again") == "OK"
    assert proxy_restarts() == before, "a proxy was restarted"
    USER("delete", "--timeout=3m", "flr,flbs,flb,jobs", "--all")
    USER(
        "delete",
        "--timeout=3m",
        "pvc",
        *(set(USER("get", "pvc", "-o", "jsonpath={.items[*].metadata.name}").split()) - {f"data-{name}" for name in cluster.pods()}),
    )


def upgrade_crds() -> None:
    """Upgrades to a chart with a changed CRD, and back."""
    words = "A replicated key-value store"
    with tempfile.TemporaryDirectory() as folder:
        chart = pathlib.Path(shutil.copytree(CHARTS / OPERATOR, pathlib.Path(folder) / OPERATOR))
        file = chart / "files/crds/fairleadclusters.yaml"
        file.write_text(file.read_text().replace(words, f"{words} of tomorrow"))
        release("upgrade", OPERATOR, path=chart)
    assert f"{words} of tomorrow" in kubectl("get", "crd", "fairleadclusters.fairlead.io", "-o", "json")
    release("upgrade", OPERATOR)
    assert "of tomorrow" not in kubectl("get", "crd", "fairleadclusters.fairlead.io", "-o", "json")


def uninstall_keeping_cluster() -> None:
    before = uid()
    release("uninstall", CLUSTER)
    assert USER.find("daemonset", "demo-proxy") is None
    cluster_is(before, 3)
    release("install", CLUSTER, f"--values={SETTINGS}", "--take-ownership")
    cluster_is(before, 1)


def uninstall_keeping_crds() -> None:
    before = uid()
    release("uninstall", OPERATOR)
    assert SYSTEM.find("deployment", "fairlead-operator") is None
    assert uid() == before
    USER.patch("flc", "demo", {"spec": {"deletionProtection": True}})
    with pytest.raises(CallError, match="the cluster is protected"):
        USER("delete", "flc", "demo", "--dry-run=server")
    USER.patch("flc", "demo", {"spec": {"deletionProtection": False}})


def uninstall_everything() -> None:
    release("install", OPERATOR, "--set=crds.keep=false")  # no --take-ownership: the CRDs belong to a release of this name
    release("upgrade", CLUSTER, f"--values={SETTINGS}", "--set=keepOnUninstall=false")
    release("uninstall", CLUSTER)
    wait_for("the cluster to go", lambda: not USER("get", "flc,flm,pods,pvc", "-o", "name"))
    release("uninstall", OPERATOR)
    wait_for("the kinds to go", lambda: "fairlead.io" not in kubectl("get", "crd", "-o", "name"))
    assert not kubectl("get", "validatingadmissionpolicy", POLICY, "--ignore-not-found")


def clean_up(made: list[pathlib.Path]) -> None:
    """Removes everything, including finalizers that a failed test has left without an operator."""
    kubectl("delete", "--ignore-not-found", "--timeout=180s", "-f", str(ROOT / "manifests/operator.yaml"))
    for kind in ("flc", "flm"):
        with contextlib.suppress(CallError):  # there is no such kind any more
            for name in USER("get", kind, "-o", "name").split():
                USER("patch", name, "--type=merge", "-p", '{"metadata":{"finalizers":null}}')
    kubectl("delete", "namespace", "--ignore-not-found", "--timeout=180s", USER.name)
    for file in [ROOT / "manifests/crds", *made]:
        kubectl("delete", "--ignore-not-found", "--timeout=180s", "-f", str(file))


@pytest.fixture
def kubernetes():
    assert WRITER, "run this test with ./dev test charts --live"
    if os.environ.get("FAIRLEAD_OWN_KUBERNETES"):
        wait_for("the nodes to list the images", pods_run.__wrapped__)
    there = kubectl("get", "crd,namespaces", "-o", "name").split()
    installed = [name for name in there if name.endswith((".fairlead.io", f"/{SYSTEM.name}", f"/{USER.name}"))]
    assert not installed, "the test needs a Kubernetes without Fairlead, because it removes Fairlead at the end"
    missing = [file for file in monitoring_crds() if not any(file.stem.split("_")[1] + ".monitoring.coreos.com" in name for name in there)]
    try:
        for file in missing:
            kubectl("apply", "--server-side", "-f", str(file))
            kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", str(file))
        for namespace in (SYSTEM, USER):
            kubectl("create", "namespace", namespace.name)
            kubectl("label", "namespace", namespace.name, "pod-security.kubernetes.io/warn=restricted")
        yield
    finally:
        clean_up(missing)


def test_install_upgrade_and_uninstall(kubernetes):
    if not pods_run():
        print(f"note: not every node has {' and '.join(sorted(IMAGES))}, so the test does not wait for pods")
    check_variants_are_accepted(OPERATOR, SYSTEM)
    apply_manifests()
    take_over_from_manifests()
    check_variants_are_accepted(CLUSTER, USER)
    install_cluster()
    resize_cluster()
    if pods_run() and pathlib.Path(os.environ["KUBECONFIG"]) == (STATE / "admin.kubeconfig").resolve():
        kill_members()
        replace_all_members()
    else:
        print("note: no member is killed behind a proxy; ./dev test charts --live without a kubeconfig does that")
    upgrade_crds()
    release("upgrade", OPERATOR, "--set=imagePullSecrets[0].name=registry")
    uninstall_keeping_cluster()
    uninstall_keeping_crds()
    uninstall_everything()

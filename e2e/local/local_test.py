"""Tests `fairlead-operator local` and `./dev demo --local` as an unprivileged user, without kubectl."""

import functools
import json
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

import pytest
from harness import ROOT, TIMEOUT, CallError, Json, Process, is_alive, programs, request, wait_for
from local_mode import LocalMode, process_of

USER = os.getuid() or 65534
CORE = "/api/v1/namespaces/default"
CLUSTERS = "/apis/fairlead.io/v1alpha1/namespaces/default/fairleadclusters"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
SAMPLE = "manifests/samples/cluster.yaml"


@pytest.fixture(scope="module")
def tree(module_work: pathlib.Path) -> Iterator[pathlib.Path]:
    """A partial copy of the checkout that USER can read but cannot build in."""
    tree = module_work
    tree.chmod(0o755)
    for folder in ("tools/dev", "e2e/lib", "e2e/kube", "packaging/image", "manifests/samples"):
        shutil.copytree(ROOT / folder, tree / folder)
    shutil.copy(ROOT / "dev", tree)
    (tree / "build/bin").mkdir(parents=True)
    for name in ("fairlead", "fairleadctl", "fairlead-operator", "fairlead-local", "kubectl-fairlead"):
        shutil.copy(programs.BIN / name, tree / "build/bin")
    (tree / "build").chmod(0o555)
    yield tree
    (tree / "build").chmod(0o755)


def home(tree: pathlib.Path) -> pathlib.Path:
    folder = pathlib.Path(tempfile.mkdtemp(prefix="it's odd, ", dir=tree))
    os.chown(folder, USER, -1)
    return folder


@pytest.fixture
def local(tree: pathlib.Path) -> Iterator[LocalMode]:
    with LocalMode(tree / "build/bin", home(tree)) as local:
        yield local


def pods(local: LocalMode, path: str = CORE) -> dict[str, Json]:
    return {pod["metadata"]["name"]: pod for pod in local.get(f"{path}/pods")["items"]}


def has(body: Json, condition: str) -> bool:
    return any((one["type"], one["status"]) == (condition, "True") for one in body.get("status", {}).get("conditions", []))


def healthy(local: LocalMode, name: str = "demo") -> None:
    wait_for(f"{name} to be ready", lambda: has(local.get(f"{CLUSTERS}/{name}"), "Ready"))


def named(kind: str, name: str, version: str = "v1", **fields: object) -> Json:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def cluster(name: str, **spec: object) -> Json:
    return named("FairleadCluster", name, "fairlead.io/v1alpha1", spec={"storage": {"size": "1Gi"}, **spec})


def container(*command: str, **fields: object) -> Json:
    return {"name": "main", "image": "localhost/fairlead:dev", "command": command, **fields}


def status_of(local: LocalMode, pod: str) -> Json:
    return pods(local)[pod]["status"].get("containerStatuses", [{"state": {}, "restartCount": 0}])[0]


def error_of(request: Callable[[], object]) -> str:
    with pytest.raises(CallError) as error:
        request()
    return str(error.value)


def test_the_sample_heals_and_is_cleaned_up(tree):
    with LocalMode(tree / "build/bin", home(tree), "-f", str(tree / SAMPLE)) as local:
        healthy(local)
        wait_for("a write", lambda: local.fairleadctl("demo.default", "put", "a", "1"))
        table = local.get(CLUSTERS, Accept="application/json;as=Table")
        assert table["rows"][0]["cells"][:2] == ["demo", 3], table
        killed, lost, _ = pods(local)
        local.text("DELETE", "/api/v1/namespaces/fairlead-system/pods/fairlead-operator")
        os.kill(wait_for("its process", lambda: process_of(pods(local)[killed])), signal.SIGKILL)
        wait_for("its restart", lambda: status_of(local, killed)["restartCount"] and status_of(local, killed)["ready"])
        assert status_of(local, killed)["lastState"]["terminated"]["exitCode"] == 128 + signal.SIGKILL
        assert local.text("GET", f"{CORE}/pods/{killed}/log?previous=true&tailLines=2").count("\n") == 2
        local.text("DELETE", f"{CORE}/persistentvolumeclaims/data-{lost}")
        local.text("DELETE", f"{CORE}/pods/{lost}")
        wait_for("a new member", lambda: len(pods(local).keys() - {lost}) == 3)
        healthy(local)
        assert wait_for("a read", lambda: local.fairleadctl("demo.default", "get", "a")) == "a\n1\n"
        assert len(list((local.directory / "volumes").iterdir())) == 3
        children = [process_of(pod) for pod in pods(local, "/api/v1").values()]
        assert [is_alive(child) for child in children] == [True] * 4
    assert local.process.returncode == 0 and not local.directory.exists() and not any(map(is_alive, children))


def test_children_exit_when_the_local_mode_is_killed(local):
    child = wait_for("the operator", lambda: process_of(pods(local, "/api/v1")["fairlead-operator"]))
    assert is_alive(child)
    local.process.kill()
    wait_for("the operator to exit", lambda: not is_alive(child))


def test_members_find_each_other_by_names(local):
    local.text("POST", CLUSTERS, cluster("srv", bootstrap={"mode": "DNSSRV"}))
    local.text("POST", CLUSTERS, cluster("registry", bootstrap={"mode": "Discovery", "discovery": {"embedded": True}}))
    healthy(local, "srv")
    healthy(local, "registry")


def run_job(local: LocalMode, name: str, *words: str, read_only: bool = False, **spec: object) -> Json:
    """Runs `fairleadctl snapshot` as a Job and returns the terminated state of its container."""

    def from_secret(key: str, optional: bool) -> Json:
        return {"name": key, "valueFrom": {"secretKeyRef": {"name": "job", "key": key, "optional": optional}}}

    mounts = [{"name": "backup", "mountPath": "/backup", "readOnly": read_only}, {"name": "key", "mountPath": "/etc/fairlead/key"}]
    main = container(
        "fairleadctl",
        "snapshot",
        *words,
        "--encryption-key-file=/etc/fairlead/key/key",
        "--result-file=/dev/termination-log",
        volumeMounts=mounts,
        env=[from_secret("ETCDCTL_ENDPOINTS", False), from_secret("AWS_SESSION_TOKEN", True)],
    )
    volumes = [{"name": "backup", "persistentVolumeClaim": {"claimName": "backup"}}, {"name": "key", "secret": {"secretName": "job"}}]
    template = {"spec": {"restartPolicy": "Never", "containers": [main], "volumes": volumes, **spec}}
    local.text("POST", JOBS, named("Job", name, "batch/v1", spec={"backoffLimit": 0, "template": template}))
    wait_for(f"Job {name} to finish", lambda: local.get(f"{JOBS}/{name}").get("status"))
    state = status_of(local, next(pod for pod in pods(local) if pod.startswith(name)))["state"]["terminated"]
    assert has(local.get(f"{JOBS}/{name}"), "Failed" if state["exitCode"] else "Complete")
    return state


def test_jobs_write_to_their_volumes_only(local, tree):
    local.text("POST", CLUSTERS, cluster("demo", replicas=1))
    healthy(local)
    (member,) = pods(local)
    data = {"key": secrets.token_hex(), "ETCDCTL_ENDPOINTS": f"{member}.demo-peer.default.svc:2379"}
    local.text("POST", f"{CORE}/secrets", named("Secret", "job", stringData=data))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    local.text("POST", f"{CORE}/persistentvolumeclaims", named("PersistentVolumeClaim", "backup", spec=claim))
    volume = wait_for("its volume", lambda: local.get(f"{CORE}/persistentvolumeclaims/backup")["spec"].get("volumeName"))
    assert (local.directory / "volumes" / volume).is_dir()
    first = container("fairleadctl", "put", "a", "1", "--endpoints=demo-client:2379", "--command-timeout=60s", name="first")
    saved = run_job(local, "save", "save", "--to=file:///backup", initContainers=[first])
    assert saved["exitCode"] == 0 and json.loads(saved["message"])["location"].startswith("/backup/"), saved
    verified = run_job(local, "verify", "verify", "file:///backup", read_only=True)
    assert verified["exitCode"] == 0 and json.loads(verified["message"])["revision"] == 2, verified
    if "does not support Landlock" in local.log.read_text():
        pytest.skip("this kernel has no Landlock, so writes outside volumes were not tested")
    for name, folder in (("outside", home(tree)), ("read-only", "/backup/other")):
        refused = run_job(local, name, "save", f"--to={folder}", read_only=True)
        assert refused["exitCode"] != 0 and "Permission denied" in refused["message"], refused


def test_watches_are_selected_and_not_compressed(local):
    """kubectl accepts gzip, and `kubectl wait` would not get an event that waits in the compressor."""
    path = "/api/v1/namespaces?watch=true&timeoutSeconds=2&fieldSelector=metadata.name%3Ddefault"
    event = json.loads(wait_for("an event", lambda: local.text("GET", path, None, **{"Accept-Encoding": "gzip"})))
    assert (event["type"], event["object"]["metadata"]["name"]) == ("ADDED", "default"), event


def test_a_failed_liveness_probe_restarts(local):
    probe = {"httpGet": {"path": "/absent", "port": 2379}, "periodSeconds": 1, "failureThreshold": 2}
    local.text("POST", f"{CORE}/pods", named("Pod", "p", spec={"containers": [container("fairlead", livenessProbe=probe)]}))
    wait_for("its restart", lambda: status_of(local, "p")["restartCount"])
    assert status_of(local, "p")["lastState"]["terminated"]["exitCode"] in (0, 128 + signal.SIGTERM), "the container crashed"


def test_other_programs_and_clients_are_refused(local):
    local.text("POST", f"{CORE}/pods", named("Pod", "odd", spec={"containers": [container("fairlead", env=1)], "volumes": "none"}))
    local.text("POST", f"{CORE}/pods", named("Pod", "p", spec={"containers": [container("/bin/true")]}))
    wait_for("the refusal", lambda: "only fairlead and fairleadctl, not /bin/true" in str(status_of(local, "p")["state"]))
    create = functools.partial(local.text, "POST", CLUSTERS, cluster("demo"))
    assert "rejects browsers" in error_of(lambda: create(Origin="http://page.test"))
    assert "rejects browsers" in error_of(lambda: local.get(CLUSTERS, Host="page.test"))
    assert "Content-Type" in error_of(lambda: create(**{"Content-Type": "text/plain"}))
    assert "does not support server-side dry runs" in error_of(lambda: local.text("POST", f"{CLUSTERS}?dryRun=All", cluster("demo")))
    assert local.get(CLUSTERS)["items"] == []
    if os.getuid() == 0:
        response = subprocess.check_output(["curl", "-qs", "--noproxy", "*", local.url + CLUSTERS], text=True, user=USER - 1)
        assert "only the user who started it" in response, response


def test_startup_errors_name_the_cause(local, tree):
    work = home(tree)
    (work / "typo.yaml").write_text(json.dumps(cluster("demo", replica=3)))
    (work / "large.yaml").write_text(json.dumps(cluster("demo", replicas=99)))
    for words, why in (
        ("local -f typo.yaml", 'unknown field "spec.replica"'),
        ("local -f large.yaml", "spec.replicas"),
        ("local -f absent.yaml", "absent.yaml"),
        ("local --dir .", "must name a new directory"),
        ("local --bin-dir .", "not found; set --bin-dir"),
        ("--workers 2 local", "excludes"),
        (f"local --port {local.url.rpartition(':')[2]}", "choose another --port"),
    ):
        run = subprocess.run(
            [tree / "build/bin/fairlead-operator", *words.split()],
            capture_output=True,
            text=True,
            cwd=work,
            env={"TMPDIR": str(work)},
            timeout=TIMEOUT,
        )
        assert run.returncode != 0 and why in run.stderr, (words, run.stderr)
    assert sorted(path.name for path in work.iterdir()) == ["large.yaml", "typo.yaml"]


def test_the_browser_gets_the_consoles_url_in_a_private_file(local, work):
    local.text("POST", CLUSTERS, cluster("demo", replicas=1))
    healthy(local)
    opener, opened = work / "xdg-open", work / "opened"
    opener.write_text(f'#!/bin/sh\necho "$1" >{opened}\n')
    opener.chmod(0o755)
    command = [programs.BIN / "kubectl-fairlead", "ui", "demo", f"--kubeconfig={local.kubeconfig}"]
    plugin = Process(work / "ui.log", *command, env={"DISPLAY": ":0", "PATH": f"{work}:{os.defpath}"}).spawn()
    url = plugin.wait_for_log("^http://")
    page = pathlib.Path(wait_for("the browser", lambda: opened.read_text().strip()))
    assert url in page.read_text() and page.stat().st_mode & 0o777 == 0o600
    assert plugin.stop() == 0 and not page.exists()


def test_the_demo(tree):
    work = home(tree)
    dev = functools.partial(
        subprocess.run,
        capture_output=True,
        text=True,
        user=USER,
        cwd=tree,
        env={"HOME": str(work), "PATH": f"{os.path.dirname(sys.executable)}:{os.defpath}"},
    )
    try:
        run = dev(["./dev", "demo", "--local"])
        assert run.returncode == 0 and run.stdout.count("greeting is hello") == 3, run.stdout + run.stderr
        assert "served a put and a get" in run.stdout and "/orders/1 is paid again" in run.stdout, run.stdout
        console = run.stdout.partition("Web console: ")[2].split()[0]
        assert "<title>Fairlead" in request("GET", console).text
        assert request("GET", console.rsplit("/", 3)[0] + "/ui/").status == 404
        process = int((work / ".cache/fairlead/local-demo/pid").read_text())
        assert is_alive(process)
    finally:
        dev(["./dev", "demo", "--local", "down"], check=True)
    assert not is_alive(process) and not (work / ".cache/fairlead/local-demo").exists()

"""Installs the release on the one-node Kubernetes cluster that run.sh starts."""

import base64
import json
import os
import re
import sys

import pytest
import yaml
from harness import ROOT, run, wait_for
from release import IMAGES, NAMES, VERSION, push, start_registry, unpack_archive

sys.path.append(str(ROOT / "e2e/operator"))
from bucket import bucket


def kubectl(*args: str, **options) -> str:
    return run("kubectl", *args, timeout=330, **options).stdout


@pytest.fixture
def archive(work, monkeypatch):
    """Runs the test in the unpacked archive, and uninstalls everything afterwards."""
    monkeypatch.chdir(unpack_archive(work))
    yield
    run("helm", "uninstall", "demo", "--ignore-not-found")
    kubectl("delete", "flc", "--all", "--timeout=2m")
    run("helm", "uninstall", "fairlead-operator", "--namespace=fairlead-system", "--wait")
    wait_for(
        "pods and volumes to be deleted",
        lambda: not kubectl("get", "pods,pvc", "-oname") + kubectl("get", "pods", "--namespace=fairlead-system", "-oname"),
    )


def install_operator(charts: str, *flags: str) -> None:
    run("helm", "install", "fairlead-operator", f"{charts}/fairlead-operator", "--namespace=fairlead-system", "--create-namespace", *flags)
    kubectl("rollout", "status", "deployment/fairlead-operator", "--namespace=fairlead-system", "--timeout=3m")


def install_cluster(charts: str, *flags: str) -> None:
    run("helm", "install", "demo", f"{charts}/fairlead", "--set=spec.storage.fixPermissions=true", *flags)  # for hostPath volumes
    kubectl("wait", "flc/demo", "--for=condition=Ready", "--timeout=5m")
    for name, data in json.loads(kubectl("get", "secret/demo-client", "-ojson"))["data"].items():
        with open(name, "wb") as file:
            file.write(base64.b64decode(data))
    address = kubectl("get", "service/demo-client", "-ojsonpath={.spec.clusterIP}")
    client = "./etcdctl", f"--endpoints=https://{address}:2379", "--cacert=ca.crt", "--cert=tls.crt", "--key=tls.key"
    wait_for("the Service to route to a member", lambda: run(*client, "put", "from", "release"))
    assert run(*client, "get", "from").stdout == "from\nrelease\n"
    assert "demo" in run("./kubectl-fairlead", "members", "demo").stdout


def test_from_the_archives(archive):
    """This must run first. Once the kubelet has pulled an image, it no longer accepts an imported copy under another name."""
    run("sh", "-c", 'gunzip -c "$0" | ctr -n k8s.io images import -', IMAGES)
    install_operator("charts")
    install_cluster("charts")


@pytest.fixture
def pushed(work):
    registry = start_registry(work)
    push(f"{registry}/team", "--plain-http")
    start_registry(work, address=registry, prefix=["nsenter", "--net", "--target", os.environ["NODE_PID"]])  # on the node's loopback
    return f"{registry}/team"


def test_from_a_registry(pushed, archive):
    images = "ctr", "--namespace=k8s.io", "images"
    rows = [line.split() for line in run(*images, "list").stdout.splitlines()]
    imported = {digest for name, _, digest, *_ in rows if "fairlead" in name}
    run(*images, "remove", "--sync", *(name for name, _, digest, *_ in rows if digest in imported))
    install_operator(f"oci://{pushed}/charts", "--plain-http")
    install_cluster(f"oci://{pushed}/charts", "--plain-http")
    events = kubectl("get", "events", "--all-namespaces", "--field-selector=reason=Pulled")
    for name in NAMES:
        assert f'Successfully pulled image "{pushed}/{name}:{VERSION}"' in events


def test_the_cluster_of_the_readme_is_backed_up(pushed, archive):
    install_operator(f"oci://{pushed}/charts", "--plain-http")
    (block,) = re.findall(r"^```yaml\n(.*?)^```", (ROOT / "README.md").read_text(), re.DOTALL | re.MULTILINE)
    kubectl("apply", "--dry-run=server", "-f-", input=block)
    cluster, schedule = yaml.safe_load_all(block)
    with bucket() as s3:
        kubectl("create", "secret", "generic", "s3", *(f"--from-literal={name}={value}" for name, value in s3.credentials.items()))
        cluster["spec"]["backup"]["store"]["s3"]["endpoint"] = s3.url
        cluster["spec"].setdefault("storage", {})["fixPermissions"] = True
        kubectl("apply", "-f-", input=yaml.safe_dump_all([cluster, schedule]))
        kubectl("wait", "flc/demo", "--for=condition=Ready", "--timeout=5m")
        kubectl("wait", *wait_for("a backup", lambda: kubectl("get", "flb", "-oname").split()), "--for=condition=Complete", "--timeout=3m")
        kubectl("delete", "flc/demo", "--timeout=2m")  # Its final backup needs the bucket.
        kubectl("delete", "flbs,flb", "--all", "--timeout=2m")
        assert len(kubectl("get", "pvc", "-oname").split()) == 3, "the manifest retains the volumes"
        kubectl("delete", "pvc", "--all", "--timeout=2m")

"""kubectl works with the API server of the local mode."""

import json
import re
import secrets
import subprocess

import pytest
from harness import ROOT, CallError, b64
from kube import Namespace
from scenario import namespace


def test_kubectl_works_in_local_mode():
    """The commands that docs/kubernetes/local.md names."""
    sample = (ROOT / "manifests/samples/cluster.yaml").read_text()
    with namespace("kubectl") as here:
        assert "created" in here("apply", "-f", "-", stdin=sample)
        assert "unchanged" in here("apply", "-f", "-", stdin=sample)
        _refused(here, 'unknown field "spec.replica"', "apply", "-f", "-", stdin=sample.replace("replicas:", "replica:"))
        here("wait", "flc/demo", "--for=condition=Ready", "--timeout=300s")
        _reads(here)
        _secrets(here)
        here("scale", "flc/demo", "--replicas=1")
        here("wait", "flc/demo", "--for=jsonpath={.status.replicas}=1", "--timeout=300s")
        _refused(here, "does not support server-side dry runs", "delete", "flc/demo", "--dry-run=server")
        here("delete", "-f", "-", "--timeout=300s", stdin=sample)
        assert not here.all("flc")


def _reads(here: Namespace) -> None:
    head, row = (line.split() for line in here("get", "flc").splitlines())
    assert (head[:4], row[:3]) == (["NAME", "DESIRED", "READY", "LEADER"], ["demo", "3", "3"]), (head, row)
    leader = row[3]
    assert here("get", "pods", "-o", "wide", "--sort-by=.status.podIP").count("process://") == 3
    assert here("get", "pods", f"--field-selector=metadata.name!={leader}", "-o", "name").count("pod/") == 2
    assert "Running" in here("describe", "pod", leader)
    assert "<integer>" in here("explain", "flc.spec.replicas")
    assert here("logs", leader, "--tail=1").count("\n") == 1
    _refused(here, "does not support exec", "exec", leader, "--", "fairleadctl", "status")
    with subprocess.Popen(["kubectl", "-n", here.name, "logs", "-f", leader], stdout=subprocess.PIPE) as logs:
        assert logs.stdout and logs.stdout.readline()
        here("delete", "pod", leader)
        logs.communicate(timeout=300)
        assert logs.returncode == 0


def _secrets(here: Namespace) -> None:
    value = secrets.token_hex()
    here("create", "secret", "generic", "s", f"--from-literal=a={value}")
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}
    here("apply", "-f", "-", stdin={"apiVersion": "v1", "kind": "List", "items": [secret | {"stringData": {"b": value}}]})
    here("apply", "--server-side", "--field-manager=other", "-f", "-", stdin=secret | {"data": {"c": b64(value)}})
    here("patch", "secret/s", "--type=json", "-p", json.dumps([{"op": "copy", "from": "/data/a", "path": "/data/d"}]))
    assert here.get("secret", "s")["data"] == dict.fromkeys("abcd", b64(value))
    here("create", "configmap", "c", "--from-literal=a=1")
    assert here.get("configmap", "c")["data"] == {"a": "1"}
    assert "created" in here("create", "namespace", "other")


def _refused(here: Namespace, why: str, *words: str, stdin: str | None = None) -> None:
    with pytest.raises(CallError, match=re.escape(why)):
        here(*words, stdin=stdin)

"""Settings that a company's policies require: user IDs, labels, service accounts, roles and valid certificates."""

import base64
import pathlib
import subprocess

import nodes
import pytest
from bucket import bucket
from fairlead_cluster import KubeCluster, uids
from harness import CallError, Json, b64, call, fairleadctl, wait_for
from kube import name_of
from scenario import ENFORCE, namespace
from tasks import BACKUP, RESTORE, run_task

USER = 1000680000


def test_limits_change_without_a_restart():
    with namespace("limits") as here:
        quotas = [{"prefix": "/t/*/", "bytes": "1.5Mi", "keys": 1}]
        cluster = KubeCluster(here, 1, limits={"quotas": quotas}, audit={"events": ["Writes", "Denials"]})
        cluster.put("/t/a/1")
        second = {"key": b64("/t/a/2")}
        with pytest.raises(CallError, match="database space exceeded"):
            call(cluster.endpoint(), "kv/put", second)
        pods = uids(cluster.pods())
        here.patch("flc", cluster.name, {"spec": {"limits": {"mode": "Report"}}})
        wait_for("the new limits", lambda: call(cluster.endpoint(), "kv/put", second))
        assert uids(cluster.pods()) == pods
        assert "KV/Put" in fairleadctl(f"--endpoints={cluster.endpoint()}", "history", "/t/a/2").stdout
        assert "put /t/a/2" in fairleadctl(f"--endpoints={cluster.endpoint()}", "audit", "--result=failed").stdout

        here.patch("flc", cluster.name, {"spec": {"audit": {"output": "Stdout"}}})

        def is_collected():
            call(cluster.endpoint(), "kv/put", second)
            return any('"operation":"KV/Put"' in here("logs", pod["metadata"]["name"]) for pod in cluster.pods())

        wait_for("a line in the pod's log", is_collected, 180)


def test_podsettings_survive_a_restore():
    with bucket() as s3, namespace("podsettings") as here:
        # Host-path volumes ignore fsGroup, so an init container changes their owner. The quota applies to it too.
        here("label", "namespace", here.name, "--overwrite", f"{ENFORCE}=privileged")
        here("create", "serviceaccount", "own")
        here("create", "quota", "memory", "--hard=limits.memory=8Gi")
        store = s3.store(here, addressingStyle="path", serverSideEncryption="AES256")
        secret = store["s3"].pop("credentialsSecret")
        env = [{"name": name, "valueFrom": {"secretKeyRef": {"name": secret, "key": name}}} for name in s3.credentials]
        common = {"labels": {"team": "a"}, "annotations": {"example.com/note": "b"}, "serviceAccountName": "own"}
        cluster = KubeCluster(
            here,
            1,
            backup={"store": store},
            resources={"limits": {"memory": "512Mi"}},
            jobs={**common, "env": env},
            pods={**common, "securityContext": {"runAsUser": USER, "fsGroup": USER}},
            storage={"reclaim": "Delete", "fixPermissions": True},
        )
        key = {"key": b64("key")}
        wait_for("a put", lambda: call(cluster.endpoint(), "kv/put", key))
        backup = run_task(cluster, BACKUP, "Saved")
        run_task(cluster, RESTORE, "Restored", source={"backup": name_of(backup)})
        here.patch("flc", cluster.name, {"spec": {"pods": {"labels": {"team": "b"}}}})
        cluster.wait_until("the new label", lambda: here.all("pods", "team=b"))
        cluster.healthy(1)
        assert wait_for("a read", lambda: call(cluster.endpoint(), "kv/range", key))["count"] == "1"
        [(name, pod)] = cluster.pods().items()
        assert pod["spec"]["serviceAccountName"] == "own" and pod["metadata"]["annotations"]["example.com/note"] == "b"
        assert pathlib.Path(nodes.folder_of(here, cluster.claim_of(name)), "data").stat().st_uid == USER
        _check_refusals(cluster)
        _check_roles(cluster)


def _check_refusals(cluster: KubeCluster) -> None:
    refused: dict[str, Json] = {
        "owns the data": {"pods": None},
        "reserved for the operator": {"jobs": {"labels": {"fairlead.io/cluster": "a"}}},
        "invalid name": {"pods": {"labels": {"a b": "c"}}},
        "managed by the operator": {"pods": {"env": [{"name": "ETCD_DATA_DIR", "value": "/tmp"}]}},
        "at least 1h": {"tls": {"mode": "CertManager", "issuerRef": {"name": "a"}, "lifetime": "59m"}},
    }
    for message, spec in refused.items():
        with pytest.raises(CallError, match=message):
            cluster.namespace.patch("flc", cluster.name, {"spec": spec})


def _check_roles(cluster: KubeCluster) -> None:
    here = cluster.namespace
    for role in ("view", "edit", "admin"):
        here("create", "rolebinding", role, f"--clusterrole={role}", f"--user={role}")
        here(f"--as={role}", "get", "flc,flm,flb,flbs,flr")
        scale = ["kubectl", "-n", here.name, f"--as={role}", "scale", f"flc/{cluster.name}", "--replicas=1"]
        assert (subprocess.run(scale, capture_output=True, check=False).returncode == 0) == (role != "view"), role


def test_subject_is_added_to_old_certificates(work):
    """Earlier releases issued the client certificate with an empty subject, which Java cannot parse."""
    with namespace("subject") as here:
        cluster = KubeCluster(here, 1, tls={"mode": "Auto", "allowHTTP": True})
        clients = f"{cluster.name}-client"

        def openssl(secret: str, command: str) -> bytes:
            for name, text in here.get("secret", secret)["data"].items():
                pathlib.Path(work, name).write_bytes(base64.b64decode(text))
            return subprocess.run(["openssl", *command.split()], cwd=work, capture_output=True, check=True).stdout

        openssl(
            f"{cluster.name}-authority",
            "req -x509 -CA tls.crt -CAkey tls.key -newkey rsa:2048 -nodes -subj / -out old.crt -keyout old.key -config /dev/null",
        )
        here.patch("secret", clients, {"stringData": {f"tls.{e}": pathlib.Path(work, f"old.{e}").read_text() for e in ("crt", "key")}})
        here("annotate", "flc", cluster.name, "example.com/look=now")
        cluster.wait_until("a new certificate", lambda: b"fairlead" in openssl(clients, "x509 -in tls.crt -noout -subject"))

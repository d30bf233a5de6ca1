"""The Pod Security Standard `restricted`, which the API server enforces in the namespaces of all scenarios."""

import os

import nodes
from fairlead_cluster import KubeCluster
from helm import CLUSTER, objects, template
from kube import kubectl
from scenario import ENFORCE, namespace, note


def test_restricted_pod_security_is_met():
    """A pod with a root container is rejected, and the status reports it. The chart's proxy pods are admitted."""
    with namespace("restricted") as here:
        cluster = KubeCluster(here, 1)
        _fix_permissions(cluster, True)
        cluster.wait_until("the refusal", lambda: cluster.condition("Stalled")["reason"] == "ActionRefused")
        message = cluster.condition("Stalled")["message"]
        assert 'violates PodSecurity "restricted:latest"' in message, message
        note(message)
        _fix_permissions(cluster, False)
        note(f"without it: healthy after {cluster.healthy(1):.0f} s")

        flags = f"--set=name={cluster.name},proxy.enabled=true,spec.tls.mode=Off"
        (proxies,) = (one for one in objects(template(CLUSTER, flags, f"--namespace={here.name}")) if one["kind"] == "DaemonSet")
        here.create(proxies)
        here("rollout", "status", f"daemonset/{proxies['metadata']['name']}", "--timeout=300s")

        # Where root is allowed, fixPermissions changes the owner of a volume that belongs to root.
        kubectl("label", "namespace", here.name, "--overwrite", f"{ENFORCE}=privileged")
        for claim in cluster.claims():
            os.chown(nodes.folder_of(here, claim), 0, 0)
        _fix_permissions(cluster, True)
        note(f"a volume of root's: healthy after {cluster.healthy(1):.0f} s")


def _fix_permissions(cluster: KubeCluster, on: bool) -> None:
    cluster.namespace.patch("flc", cluster.name, {"spec": {"storage": {"fixPermissions": on}}})

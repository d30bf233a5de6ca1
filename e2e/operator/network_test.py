"""The chart's NetworkPolicies, enforced by the nodes, in namespaces that deny every other connection."""

import contextlib
import json
from collections.abc import Iterator

import pytest
from bucket import bucket
from fairlead_cluster import KubeCluster
from harness import ROOT, CallError, Json, request, wait_for
from helm import helm
from kube import Namespace
from network_policies import enforced
from scenario import namespace, note
from tasks import BACKUP, run_task
from volumes_test import _start_statefulset


@contextlib.contextmanager
def _closed(name: str) -> Iterator[Namespace]:
    with namespace(name) as here:
        spec = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
        here.create({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}, "spec": spec})
        yield here


def _install(here: Namespace, name: str, policy: Json | None = None, **spec: object) -> KubeCluster:
    """Installs or upgrades a cluster whose policy admits no clients, so that every connection needs a rule of its own."""
    values = {
        "networkPolicy": {"enabled": True, "egress": True, "clientsFrom": [], "metricsFrom": [], **(policy or {})},
        "spec": {"replicas": 1, "tls": {"mode": "Off"}, **spec},
    }
    flags = [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]
    helm("upgrade", "--install", name, ROOT / "charts/fairlead", f"--namespace={here.name}", *flags)
    return KubeCluster.existing(here, name)


def _reference(here: Namespace, name: str) -> Json:
    return {"name": name, "namespace": here.name}


def _follows(standby: KubeCluster, primary: KubeCluster, key: str) -> None:
    primary.put(key)
    read = ("exec", f"svc/{standby.name}-client", "--", "fairleadctl", "get", key, "--consistency=s")
    standby.wait_until(f"{key} to reach the standby", lambda: standby.namespace(*read))


def test_network_policies_admit_a_pair_and_listed_standbys():
    with enforced() as network, bucket() as s3, _closed("near") as near, _closed("far") as far:
        settings: Json = {
            "replication": {"initialRole": "Primary", "source": {"clusterRef": _reference(far, "west")}},
            "backup": {"store": s3.store(near), "continuous": {}},
        }
        east = _install(near, "east", **settings)
        east.healthy(1)
        source = {"source": {"clusterRef": _reference(near, "east")}}
        west = _install(far, "west", replication=source)
        _follows(west, east, "first")
        east.reports("Archiving", "InSync")
        run_task(east, BACKUP, "Saved")
        for old, new in (east, west), (west, east):
            new.reports("Replicating", "InSync")
            run_task(new, "FairleadOperation", "Promoted", switchover={"timeline": new.body()["status"]["replication"]["timeline"]})
            _follows(old, new, f"from-{new.name}")
        assert not network.denied()

        third = _install(far, "third", replication=source)
        denied = wait_for("the unlisted standby to be denied", network.denied, 600)
        assert all(sender.startswith(f"{far.name}/third-") and port == 2379 for sender, _, port in denied), denied
        _install(near, "east", {"standbys": [_reference(far, "third")]}, **settings)
        _follows(third, east, "listed")

        # The pair's rules are for the other cluster's Jobs and agents, and not for its members.
        with pytest.raises(CallError):
            far("exec", "svc/west-client", "--", "fairleadctl", f"--endpoints={east.endpoint()}", "get", "first")
        assert any(sender.startswith(f"{far.name}/west-") for sender, _, _ in network.denied())


def test_network_policies_admit_every_bootstrap_mode():
    with enforced() as network, namespace("outside") as outside, _closed("modes") as here:
        registry = KubeCluster(outside, 1).endpoint()
        url = f"{registry}/v2/keys/discovery/token"
        request("PUT", f"{url}/_config/size", form={"value": 3}).check()
        modes: dict[str, Json] = {
            "embedded": {"mode": "Discovery", "discovery": {"embedded": True}},
            "endpoints": {"mode": "Discovery", "discovery": {"endpoints": [registry]}},
            "url": {"mode": "Discovery", "discovery": {"url": url}},
            "names": {"mode": "DNSSRV"},
        }
        for name, mode in modes.items():
            note(f"{name}: healthy after {_install(here, name, replicas=3, bootstrap=mode).healthy(3):.0f} s")
            here("delete", "flc", name)

        _start_statefulset(outside)
        endpoints = [f"http://old-{i}.old.{outside.name}.svc.cluster.local:2379" for i in range(3)]
        old = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": outside.name}}}
        mode = {"mode": "JoinExisting", "joinExisting": {"endpoints": endpoints}}
        cluster = _install(here, "joined", {"existingMembers": [old]}, replicas=3, bootstrap=mode)
        note(f"joined: healthy after {cluster.healthy(3):.0f} s")
        assert set(cluster.voters().values()) == cluster.pods().keys()
        assert not network.denied()

"""The initial members find each other in each mode of spec.bootstrap."""

import hashlib
import re

import nodes
import pytest
from fairlead_cluster import KubeCluster
from harness import CallError, Json, request, wait_for
from kube import Namespace, is_true
from scenario import namespace, note, under_load

# The test's DNS server serves the Services' records in this zone too; see addons.yaml.
ZONE = "example.test"


def test_bootstrap_by_srv_records_and_registries():
    """Clusters bootstrap from SRV records in two zones, from an embedded registry, and from a registry in an existing cluster."""
    with namespace("registry") as here:
        registry: Json = {"endpoints": [KubeCluster(here, 1).endpoint()]}
        _bootstrap_and_grow("names", {"mode": "DNSSRV"})
        _bootstrap_and_grow("zone", {"mode": "DNSSRV", "dnsSRV": {"domain": f"c-peer.e2e-zone.{ZONE}"}})
        _bootstrap_and_grow("embedded", {"mode": "Discovery", "discovery": {"embedded": True}})
        _bootstrap_and_grow("endpoints", {"mode": "Discovery", "discovery": registry})


def _bootstrap_and_grow(name: str, mode: Json) -> None:
    with under_load(name, bootstrap=mode) as (cluster, traffic):
        cluster.wait_until("the embedded registry to go", lambda: len(cluster.namespace.all("flc")) == 1)
        cluster.delete_pod(cluster.leader())
        cluster.scale(5)
        note(f"{mode['mode']}, {name}: from 3 to 5 members after {cluster.healthy(5):.0f} s")
        traffic.finish()


def test_discovery_urls():
    """Clusters bootstrap from URLs of `fairlead discovery` and of a cluster's v2 keys. The status explains unusable URLs."""
    with namespace("service") as here:
        service = _discovery_service(here)
        url = _http("GET", f"{service}/new?size=3")
        with under_load("url", bootstrap=_by(url=url)) as (cluster, traffic):
            _check_registrations(cluster, url)
            cluster.delete_pod(cluster.leader())
            cluster.healthy(3)
            traffic.finish()
        with namespace("urls") as other:
            _bad_urls(other, service, used=url)
        with namespace("token") as other:
            cluster = _begin(other, _by(endpoints=[service]))
            _wait_for_reason(cluster, "ActionRefused", stalled=True)
            assert "create a token with the service's /new endpoint" in cluster.condition("Stalled")["message"]
            token = _http("GET", f"{service}/new?size=3").rpartition("/")[2]
            other.patch("flc", cluster.name, {"spec": {"bootstrap": _by(endpoints=[service], token=token)}})
            note(f"by endpoints and a token of /new: healthy after {cluster.healthy(3):.0f} s")


def _by(**fields: object) -> Json:
    return {"mode": "Discovery", "discovery": fields}


def _http(method: str, url: str, **form: object) -> str:
    return request(method, url, form=form or None, timeout=60).check().text.strip()


def _discovery_service(here: Namespace) -> str:
    """Starts a pod with `fairlead discovery` and returns the URL of its Service."""
    container = {
        "name": "fairlead",
        "image": "localhost/fairlead:dev",
        "imagePullPolicy": "Never",
        "args": [
            "discovery",
            "--data-dir=/var/lib/fairlead/data",
            "--listen-client-urls=http://0.0.0.0:2379",
            "--advertise-client-urls=http://localhost:2379",
            "--listen-peer-urls=http://0.0.0.0:2380",
        ],
        "readinessProbe": {"httpGet": {"path": "/health", "port": 2379}, "periodSeconds": 1, "timeoutSeconds": 10},
        "volumeMounts": [{"name": "data", "mountPath": "/var/lib/fairlead"}],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    labels = {"app": "discovery"}
    here.create(
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "discovery", "labels": labels},
            "spec": {
                "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
                "containers": [container],
                "volumes": [{"name": "data", "emptyDir": {}}],
            },
        }
    )
    here.create(
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": "discovery"},
            "spec": {"selector": labels, "ports": [{"port": 2379, "targetPort": 2379}]},
        }
    )
    url = f"http://{here.get('service', 'discovery')['spec']['clusterIP']}:2379"
    wait_for("the discovery service", lambda: _http("GET", f"{url}/health"))
    return url


def _check_registrations(cluster: KubeCluster, url: str) -> None:
    """Checks registrations and member IDs. A member that starts late derives its ID from --initial-cluster-token=URL."""
    registered = _http("GET", url)
    for member_id, name in cluster.voters().items():
        peer = f"http://{name}.{cluster.name}-peer.{cluster.namespace.name}.svc:2380"
        assert f"{name}={peer}" in registered, registered
        assert int(member_id) == int.from_bytes(hashlib.sha1((peer + url).encode()).digest()[:8], "big"), name
    for pod in cluster.pods().values():
        assert {f"--discovery={url}", "--discovery-fallback=exit"} <= set(pod["spec"]["containers"][0]["args"])
    cluster.wait_until(
        "no member to be new",
        lambda: all(pod["metadata"]["annotations"]["fairlead.io/initial-cluster-state"] == "existing" for pod in cluster.pods().values()),
    )


def _begin(here: Namespace, bootstrap: Json) -> KubeCluster:
    here.create(
        {
            "apiVersion": "fairlead.io/v1alpha1",
            "kind": "FairleadCluster",
            "metadata": {"name": "c"},
            "spec": {"replicas": 3, "storage": {"size": "1Gi", "reclaim": "Delete"}, "bootstrap": bootstrap},
        }
    )
    return KubeCluster.existing(here, "c")


def _wait_for_reason(cluster: KubeCluster, reason: str, stalled: bool) -> None:
    cluster.wait_until(reason, lambda: cluster.condition("Ready")["reason"] == reason and is_true(cluster.body(), "Stalled") == stalled)
    assert not cluster.pods(), "a member was started"
    note(f"{reason}: {cluster.condition('Ready')['message']}")


def _bad_urls(here: Namespace, service: str, used: str) -> None:
    """Gives one cluster several unusable URLs in turn. The last becomes usable when its size key is set."""
    with pytest.raises(CallError, match=re.escape("use the URL that /new?size=N returns")):
        _begin(here, _by(url=f"{service}/new?size=3"))
    cluster = _begin(here, _by(url=used))
    _wait_for_reason(cluster, "DiscoveryFull", stalled=True)
    with namespace("keys") as third:
        keys = f"{KubeCluster(third, 1).endpoint()}/v2/keys/discovery/token"
        for url, reason in (
            (f"{service}/{'0' * 32}", "DiscoverySizeNotFound"),
            (used.replace("http:", "https:"), "DiscoveryUnreachable"),
            (_http("GET", f"{service}/new?size=5"), "DiscoverySizeDiffers"),
            (keys, "DiscoverySizeNotFound"),
        ):
            here.patch("flc", cluster.name, {"spec": {"bootstrap": _by(url=url)}})
            _wait_for_reason(cluster, reason, stalled=reason != "DiscoveryUnreachable")
        _http("PUT", f"{keys}/_config/size", value=3)
        note(f"at a URL of v2 keys: healthy after {cluster.healthy(3):.0f} s")
        _check_registrations(cluster, keys)
    # Its pod still has --discovery, and the service is gone.
    victim, ids = cluster.leader(), set(cluster.voters())
    nodes.empty(here, cluster.claim_of(victim))
    nodes.signal(cluster.pods()[victim], "SIGKILL")
    cluster.wait_until("a new member in place of the emptied one", lambda: len(ids & set(cluster.voters())) == 2)
    note(f"an emptied volume is not started as new: replaced, healthy after {cluster.healthy(3):.0f} s")

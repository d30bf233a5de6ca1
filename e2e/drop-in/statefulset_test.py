"""Moves a StatefulSet of three etcd members to Fairlead by the steps in docs/migrate.md, and then sets etcd's image again."""

import functools
import json
from pathlib import Path

import pytest
import yaml
from harness import ROOT, b64, call, programs, unb64, wait_for
from nodes import FAIRLEAD_TAG, STATE, Writer, import_images, kubectl, make_image, nodes

ETCD, FAIRLEAD = "localhost/upstream/etcd:3.7.5", f"localhost/etcd:{FAIRLEAD_TAG}"
MANIFEST = Path(__file__).with_name("statefulset.yaml")
GENERATIONS = "{.metadata.generation} {.status.observedGeneration}"


@pytest.fixture(scope="module")
def kubernetes(module_work):
    with nodes(1):
        import_images(make_image(module_work, [ETCD], programs.etcd()), ROOT / "build/images/etcd.tar")
        yield


class StatefulSet:
    def __init__(self, namespace):
        self.kubectl = functools.partial(kubectl, STATE / "admin.kubeconfig", "--namespace", namespace)
        self.kubectl("create", "namespace", namespace)
        self.kubectl("apply", "-f", MANIFEST)
        self.url = f"http://{self.kubectl('get', 'service', 'client', '-o=jsonpath={.spec.clusterIP}').stdout}:2379"
        self.wait_until_ready(ETCD)

    def pods(self):
        return json.loads(self.kubectl("get", "pods", "-o=json").stdout)["items"]

    def container(self, name):
        return json.loads(self.kubectl("get", "pod", name, "-o=json").stdout)["status"].get("containerStatuses", [{}])[0]

    def wait_until_ready(self, image):
        def is_ready(pod):
            return pod["spec"]["containers"][0]["image"] == image and pod["status"].get("containerStatuses", [{}])[0].get("ready")

        wait_for(f"three ready pods with {image}", lambda: sum(bool(is_ready(pod)) for pod in self.pods()) == 3, 300)

    def recreate(self, policy):
        statefulset = list(yaml.safe_load_all(MANIFEST.read_text()))[-1]
        statefulset["spec"]["podManagementPolicy"] = policy
        self.kubectl("delete", "statefulset", "etcd", "--cascade=orphan")
        self.kubectl("apply", "-f", "-", input=json.dumps(statefulset))

    def set_image(self, image, delete_pods):
        self.kubectl("set", "image", "statefulset/etcd", f"etcd={image}")
        wait_for(
            "the new template", lambda: len(set(self.kubectl("get", "statefulset/etcd", f"-o=jsonpath={GENERATIONS}").stdout.split())) == 1
        )
        if delete_pods:
            self.kubectl("delete", "pods", "--selector=app=etcd")

    def put(self, key):
        call(self.url, "kv/put", {"key": b64(key)}, timeout=2)

    def keys(self):
        found = wait_for("a read", lambda: call(self.url, "kv/range", {"key": b64("item-"), "range_end": b64("item.")}))
        return {unb64(item["key"]) for item in found["kvs"]}


def test_all_pods_at_once_and_back(kubernetes):
    members = StatefulSet("at-once")
    members.recreate("OrderedReady")
    writer = Writer(members.put)
    writer.wait_for_more()
    members.recreate("Parallel")
    members.set_image(FAIRLEAD, delete_pods=True)
    members.wait_until_ready(FAIRLEAD)
    writer.wait_for_more()
    assert writer.stop() <= members.keys()

    keys = members.keys()
    members.set_image(ETCD, delete_pods=True)
    for name in ("etcd-0", "etcd-1", "etcd-2"):
        wait_for(f"{name} to fail", lambda name=name: members.container(name).get("restartCount"))
        wait_for("etcd's error", lambda name=name: "member/snap/db" in members.kubectl("logs", name).stdout)
        assert not members.container(name)["ready"]
    members.set_image(FAIRLEAD, delete_pods=True)
    members.wait_until_ready(FAIRLEAD)
    assert members.keys() == keys


def test_a_rolling_update_stops_at_the_first_pod_and_can_be_undone(kubernetes):
    members = StatefulSet("rolling")
    writer = Writer(members.put)
    members.set_image(FAIRLEAD, delete_pods=False)
    waiting = "waiting until a majority of the members runs Fairlead"
    wait_for("the first pod to wait", lambda: members.kubectl("logs", "etcd-2").stdout.count(waiting) >= 5)
    assert (members.container("etcd-2")["ready"], members.container("etcd-2")["restartCount"]) == (False, 0)
    writer.wait_for_more()
    members.set_image(ETCD, delete_pods=False)
    members.kubectl("delete", "pod", "etcd-2")
    members.wait_until_ready(ETCD)
    assert writer.stop() <= members.keys()

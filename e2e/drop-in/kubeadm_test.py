"""Replaces etcd under kubeadm, with real kubelets. The nodes have no systemd, and the clusters no add-ons."""

import base64
import contextlib
import functools
import itertools
import json
import os
import re
import secrets
import shutil
import ssl
from pathlib import Path

import pytest
import yaml
from harness import ROOT, Process, fairleadctl, programs, request, run, wait_for
from nodes import FAIRLEAD_TAG, STATE, Writer, import_images, kubectl, make_image, nodes

BIN = Path(os.environ["KUBEADM_BIN"])
VERSION = "v1.34.3"
CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
ETCD = {"imageRepository": "localhost/upstream", "imageTag": "3.6.5-0"}
FAIRLEAD = {"imageRepository": "localhost", "imageTag": FAIRLEAD_TAG}
API = "kubeadm.k8s.io/v1beta4"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
LONG = 900


def image_of(settings):
    return "{imageRepository}/etcd:{imageTag}".format(**settings)


@pytest.fixture(scope="module")
def images(module_work):
    return (
        make_image(module_work, [f"localhost/{name}:{VERSION}" for name in CONTROL_PLANE], *(BIN / name for name in CONTROL_PLANE)),
        make_image(module_work, [image_of(ETCD)], programs.etcd(version="3.6")),
        ROOT / "build/images/etcd.tar",
    )


class Node:
    def __init__(self, number):
        self.name, self.address = f"n{number}", f"10.78.0.{number + 1}"
        self.directory = STATE / self.name
        self.manifest = self.directory / "kubernetes/manifests/etcd.yaml"
        self.registration = {"criSocket": f"unix://{self.directory}/containerd.sock", "imagePullPolicy": "Never", "taints": []}
        self.endpoint = {"advertiseAddress": self.address}
        wait_for("containerd", lambda: run("ctr", "-a", self.directory / "containerd.sock", "version", timeout=30))
        parent = (STATE / f"run/{self.name}.pid").read_text().split()[0]
        self.first_process = run("pgrep", "-o", "-P", parent).stdout.strip()

    def command(self, words, *configuration):
        """Without systemctl in its PATH, kubeadm leaves kubelet alone."""
        command = ["nsenter", "-t", self.first_process, "-m", "-n", "-u", "-p", "env", f"PATH={STATE}/bin", BIN / "kubeadm", *words.split()]
        if configuration:
            (self.directory / "kubeadm.yaml").write_text(yaml.safe_dump_all(configuration))
            command.append(f"--config={self.directory}/kubeadm.yaml")
        return command

    def kubeadm(self, words, *configuration):
        done = run(*self.command(words, *configuration), timeout=LONG)
        return done.stdout + done.stderr

    def stop_kubelet(self):
        """kubeadm reset does this through systemd. A running kubelet would create the mounts of its pods again."""
        inside = "nsenter", "-t", self.first_process, "-m", "-p"
        run(*inside, "rm", "/var/lib/kubelet/config.yaml")
        run(*inside, "kill", "-KILL", run(*inside, "pgrep", "-x", "kubelet").stdout.strip())

    def set_image(self, settings):
        run("sed", "-i", f"s|image: .*|image: {image_of(settings)}|", self.manifest)

    def etcd_log(self):
        logs = Path(f"/proc/{self.first_process}/root/var/log/pods").glob("kube-system_etcd-*/etcd/*.log")
        return "".join(log.read_text(errors="replace") for log in logs)


class ControlPlane:
    def __init__(self, size, etcd):
        self.nodes = [Node(number + 1) for number in range(size)]
        self.token, self.certificate_key = f"{secrets.token_hex(3)}.{secrets.token_hex(8)}", secrets.token_hex(32)
        first = self.nodes[0]
        first.kubeadm("init --upload-certs --skip-phases=preflight,addon", *self.initial_configuration(etcd))
        self.kubeconfig = first.directory / "kubernetes/admin.conf"
        self.tls = ssl.create_default_context(cafile=first.directory / "kubernetes/pki/ca.crt")
        user = yaml.safe_load(self.kubeconfig.read_text())["users"][0]["user"]
        (STATE / "admin.pem").write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
        self.tls.load_cert_chain(STATE / "admin.pem")
        self.turns = itertools.cycle(self.nodes)
        for node in self.nodes[1:]:
            self.join(node)

    def initial_configuration(self, etcd):
        first = self.nodes[0]
        yield {
            "apiVersion": API,
            "kind": "InitConfiguration",
            "nodeRegistration": first.registration,
            "localAPIEndpoint": first.endpoint,
            "bootstrapTokens": [{"token": self.token}],
            "certificateKey": self.certificate_key,
        }
        yield {
            "apiVersion": API,
            "kind": "ClusterConfiguration",
            "kubernetesVersion": VERSION,
            "imageRepository": "localhost",
            "controlPlaneEndpoint": f"{first.address}:6443",
            "etcd": {"local": etcd},
        }
        kubelet = yaml.safe_load((first.directory / "kubelet.yaml").read_text())
        for name in ("cgroupRoot", "authentication", "tlsCertFile", "tlsPrivateKeyFile", "containerRuntimeEndpoint"):
            del kubelet[name]
        yield kubelet

    def join(self, node):
        discovery = {"apiServerEndpoint": f"{self.nodes[0].address}:6443", "token": self.token, "unsafeSkipCAVerification": True}
        configuration = {
            "apiVersion": API,
            "kind": "JoinConfiguration",
            "nodeRegistration": node.registration,
            "discovery": {"bootstrapToken": discovery},
            "controlPlane": {"localAPIEndpoint": node.endpoint, "certificateKey": self.certificate_key},
        }
        node.kubeadm("join --skip-phases=preflight", configuration)

    def etcdctl(self, *args, node=None):
        pki = self.nodes[0].directory / "kubernetes/pki/etcd"
        flags = f"--cacert={pki}/ca.crt", f"--cert={pki}/healthcheck-client.crt", f"--key={pki}/healthcheck-client.key"
        return fairleadctl(f"--endpoints=https://{(node or self.nodes[0]).address}:2379", *flags, *args).stdout

    def store_image(self, settings):
        config_map = json.loads(kubectl(self.kubeconfig, "-n=kube-system", "get", "configmap", "kubeadm-config", "-o=json").stdout)
        configuration = yaml.safe_load(config_map["data"]["ClusterConfiguration"])
        configuration["etcd"]["local"] |= settings
        config_map["data"]["ClusterConfiguration"] = yaml.safe_dump(configuration)
        kubectl(self.kubeconfig, "replace", "-f", "-", input=json.dumps(config_map))

    def request(self, method, path, body=None, node=None, timeout=3):
        url = f"https://{(node or next(self.turns)).address}:6443{path}"
        return request(method, url, body, context=self.tls, headers={"Content-Type": "application/json"}, timeout=timeout).check()

    def create_config_map(self, name):
        self.request("POST", CONFIG_MAPS, {"metadata": {"name": name}})

    def config_maps(self):
        items = wait_for("the list", lambda: self.request("GET", CONFIG_MAPS, timeout=30).json()["items"])
        return {item["metadata"]["name"] for item in items}

    def wait_until_on_fairlead(self):
        for node in self.nodes:
            wait_for(f"Fairlead on {node.name}", lambda node=node: re.search('"fairlead".*ready to serve', node.etcd_log()), LONG)
            wait_for(f"the API server on {node.name}", lambda node=node: self.request("GET", "/readyz", node=node), LONG)


@contextlib.contextmanager
def control_plane(images, size, etcd):
    with nodes(size, FAIRLEAD_KUBEADM=1, FAIRLEAD_KUBE_BIN=BIN):
        (STATE / "bin").mkdir()
        (STATE / "bin/cp").symlink_to(shutil.which("cp"))
        import_images(*images)
        yield ControlPlane(size, etcd)


def test_a_new_cluster(images):
    with control_plane(images, 1, FAIRLEAD) as cluster:
        cluster.wait_until_on_fairlead()
        cluster.create_config_map("first")
        assert "first" in cluster.config_maps()


def test_three_nodes_move_and_kubeadm_keeps_working(images):
    with control_plane(images, 3, ETCD) as cluster:
        first, second, third = cluster.nodes
        writer = Writer(cluster.create_config_map)
        writer.wait_for_more()
        print(cluster.etcdctl("check", "migration"))
        cluster.store_image(FAIRLEAD)
        for node in cluster.nodes:
            node.set_image(FAIRLEAD)
        cluster.wait_until_on_fairlead()
        writer.wait_for_more()
        assert writer.stop() <= cluster.config_maps()

        writer = Writer(lambda name: cluster.create_config_map(f"later-{name}"))
        for node, command in (first, f"apply {VERSION} --yes"), (second, "node"):
            output = node.kubeadm(f"upgrade {command} --skip-phases=preflight,addon")
            assert "Non fatal issue" not in output, output
            assert image_of(FAIRLEAD) in node.manifest.read_text()

        third.stop_kubelet()
        third.kubeadm(f"reset --force --cri-socket={third.registration['criSocket']}")
        assert len(cluster.etcdctl("member", "list").splitlines()) == 2
        assert not list((third.directory / "etcd").iterdir())
        kubectl(cluster.kubeconfig, "delete", "node", third.name)
        run(ROOT / "e2e/kube/node_power.sh", third.name, "off", env={"FAIRLEAD_KUBEADM": 1, "FAIRLEAD_KUBE_BIN": BIN})
        run(ROOT / "e2e/kube/node_power.sh", third.name, "on", env={"FAIRLEAD_KUBEADM": 1, "FAIRLEAD_KUBE_BIN": BIN})
        cluster.nodes[2] = Node(3)
        cluster.join(cluster.nodes[2])
        cluster.wait_until_on_fairlead()
        assert [line.endswith("false") for line in cluster.etcdctl("member", "list").splitlines()] == [True] * 3  # no learner
        assert {f"later-{name}" for name in writer.stop()} <= cluster.config_maps()


def test_the_rollback_of_kubeadm_on_the_second_node(images, work):
    """kubeadm upgrades one node while another is changed by hand, and then rolls back because the third is unreachable."""
    with control_plane(images, 3, ETCD) as cluster:
        first, second, third = cluster.nodes
        cluster.store_image(FAIRLEAD)
        configuration = {"apiVersion": API, "kind": "UpgradeConfiguration", "timeouts": {"etcdAPICall": "2s", "upgradeManifests": "100s"}}
        upgrade = Process(work / "upgrade.log", *second.command("upgrade node --skip-phases=preflight,addon", configuration)).spawn()
        upgrade.wait_for_log("Moving new manifest", seconds=LONG)
        first.set_image(FAIRLEAD)
        run("ip", "link", "set", f"fl-{third.name}", "down")
        wait_for("Fairlead's quorum", lambda: re.search('"fairlead".*ready to serve', first.etcd_log()), LONG)
        wait_for("a write", lambda: cluster.etcdctl("put", "/written-on-fairlead", "yes"))
        upgrade.wait_for_log("Etcd data rollback successful", seconds=LONG)
        # If the new pod did start, kubeadm restores the manifest after the data instead of before it.
        wait_for("etcd's manifest", lambda: image_of(ETCD) in second.manifest.read_text(), LONG)
        upgrade.kill()  # It would wait for etcd for some more minutes, and then fail.
        run("ip", "link", "set", f"fl-{third.name}", "up")

        # This version of kubeadm copies its backup into a subdirectory, so the placeholder stays and etcd fails.
        wait_for("etcd's failure", lambda: "failed to open database" in second.etcd_log(), LONG)
        for node in (second, third):
            node.set_image(FAIRLEAD)
        for node in cluster.nodes:
            read = functools.partial(cluster.etcdctl, "get", "/written-on-fairlead", "--print-value-only", node=node)
            assert wait_for(f"a read on {node.name}", read, LONG) == "yes\n"

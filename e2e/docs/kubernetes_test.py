"""Runs the examples of the operator's manual in local mode. The scenarios in e2e/operator run those that need a real Kubernetes."""

import json

import pytest
from harness import ROOT, wait_for
from steps import Page

INTRO = Page("docs/kubernetes/README.md")
LOCAL = Page("docs/kubernetes/local.md")
CLUSTERS = Page("docs/kubernetes/clusters.md")
TLS = Page("docs/kubernetes/tls.md")
RUNBOOKS = Page("docs/kubernetes/runbooks.md")
PLUGIN = Page("docs/kubernetes/kubectl.md")
MEMBER = "demo-x7k2p"


@pytest.fixture
def node(work):
    return work / "node"


@pytest.fixture
def demo(shell, work, node):
    """Creates the cluster of the introduction, and writes one key."""
    with shell.start(f"fairlead-operator local --dir {node}") as local:
        local.wait_until("the API server", (node / "kubeconfig").exists)
        shell.run(f"export KUBECONFIG={node}/kubeconfig HOME=$PWD")
        (work / "home/demo.yaml").write_text(INTRO["manifest"].text)
        shell.run(INTRO["create"])
        shell.retry(f"source {node}/clients/demo.default.env; fairleadctl put greeting hello")
        yield
        local.stop()


def status(shell):
    return json.loads(shell.run("kubectl get flc/demo -o json"))["status"]


def members(shell):
    return [member["name"] for member in status(shell)["members"]]


def follower(shell):
    return next(member["name"] for member in status(shell)["members"] if member["role"] == "Follower")


def has_greeting(shell, node):
    shell.retry(f"source {node}/clients/demo.default.env; fairleadctl get greeting | grep hello")


def test_local_mode(shell, node):
    shell.run(f"export HOME=$PWD; cp -r {ROOT}/manifests .")
    with shell.start(LOCAL["start"].replace("/tmp/fairlead-local", node)) as local:
        local.wait_until("the cluster", (node / "clients/demo.default.env").exists)
        shell.run(LOCAL["kubectl"].replace("/tmp/fairlead-local", node))
        shell.retry(LOCAL["client"].replace("/tmp/fairlead-local", node))
        local.stop()


def test_members_change(shell, demo):
    assert status(shell)["intent"]["target"]["quota"] == "2Gi"
    name = follower(shell)
    shell.run(CLUSTERS["move-leader"].replace(MEMBER, name))
    shell.run(CLUSTERS["replace"].replace(MEMBER, name))
    assert name not in members(shell)
    shell.run(CLUSTERS["scale"])
    wait_for("five members", lambda: status(shell)["readyReplicas"] == 5, 300)


def test_upgrade_growth_and_recreation_keep_the_data(shell, demo, node):
    shell.run(CLUSTERS["upgrade"])
    shell.run(CLUSTERS["grow"])
    wait_for("the larger quota", lambda: status(shell)["intent"]["target"]["quota"] == "4Gi", 300)
    shell.run(CLUSTERS["delete"])
    shell.run(INTRO["create"])
    has_greeting(shell, node)


def test_certificates_and_users(shell, demo):
    endpoint = shell.run("echo $ETCDCTL_ENDPOINTS").strip()
    shell.run(TLS["files"])
    shell.run(TLS["connect"].replace("https://localhost:12379", endpoint))  # Local mode has no port forwarding.
    shell.run(TLS["rotate"])
    shell.retry("kubectl get flo/rotate-ca -o yaml | grep AuthorityTrusted")
    shell.run(TLS["auth"])
    shell.retry("fairleadctl get greeting", code=1)
    shell.retry("fairleadctl --user root:$(kubectl get secret demo-root -o jsonpath={.data.password} | base64 -d) get greeting")


def test_runbooks_for_a_running_cluster(shell, demo, node):
    for name in "diagnose", "pods", "earlier", "waiting-for":
        shell.run(RUNBOOKS[name])
    shell.run(RUNBOOKS["compact"].replace("kubectl exec svc/demo-client -- ", ""))  # Local mode has no exec.
    before = members(shell)
    shell.run(RUNBOOKS["orphan"])
    shell.run(INTRO["create"])
    assert sorted(members(shell)) == sorted(before)
    has_greeting(shell, node)


def test_quorum_recovery(shell, demo, work, node):
    survivor = status(shell)["leader"]
    lost = [name for name in members(shell) if name != survivor]
    shell.run("""kubectl patch flc/demo --type=merge -p '{"spec":{"paused":true}}'""")  # Otherwise the first one is replaced.
    shell.retry("kubectl get flc/demo -o yaml | grep 'reason: Paused'")
    for name in lost:
        shell.run(RUNBOOKS["lost-claim"].replace("demo-b4n8q", name))
    shell.run(f"kubectl delete pod {' '.join(lost)}")
    shell.run("""kubectl patch flc/demo --type=merge -p '{"spec":{"paused":false}}'""")
    wait_for("the list of survivors", lambda: survivor in shell.run(RUNBOOKS["survivors"]), 120)
    (work / "home/recovery.yaml").write_text(RUNBOOKS["recovery"].replace(MEMBER, survivor).text)
    shell.run(RUNBOOKS["recover"])
    has_greeting(shell, node)


def test_plugin(shell, demo, work, node):
    shell.run(f"kubectl apply -f {ROOT}/manifests/samples/backup/schedule.yaml")  # It has the claim demo-backups.
    shell.run("""kubectl patch flc/demo --type=merge -p '{"spec":{"backup":{"store":{"volume":{"claimName":"demo-backups"}}}}}'""")
    shell.retry(PLUGIN["status"])
    shell.run(PLUGIN["backup"].replace("--backup before-upgrade\n", "--backup before-upgrade --yes\n"))
    has_greeting(shell, node)
    shell.run(PLUGIN["report"])
    assert list((work / "home").glob("demo-report-*.tar.gz"))


def test_standby(shell, node):
    page = Page("docs/kubernetes/standby.md")
    with shell.start(f"fairlead-operator local --dir {node}") as local:
        local.wait_until("the API server", (node / "kubeconfig").exists)
        shell.run(f"export KUBECONFIG={node}/kubeconfig HOME=$PWD; kubectl create namespace east; kubectl create namespace west")
        for name in "passwords", "clusters", "certificates", "check", "switchover", "back":
            shell.run(page[name])
        local.stop()

"""Tests the Helm charts without a Kubernetes. `./dev test charts` provides Helm and the schemas."""

import json
import re

import pytest
import yaml
from harness import run
from helm import CHARTS, CLUSTER, OPERATOR, ROOT, HelmError, Json, helm, objects, program_version, template, variants
from render import outdated_files, spec_of
from schemas import wrong_fields

HERE = ROOT / "e2e/charts"
each_chart = pytest.mark.parametrize("chart", [OPERATOR, CLUSTER])
each_variant = pytest.mark.parametrize("chart, variant", [(chart, name) for chart in (OPERATOR, CLUSTER) for name in variants(chart)])

# Each value must be rejected with a message that contains the given text.
REFUSED = {
    OPERATOR: {
        "replcas=3": "replcas",
        "image.tg=1": "tg",
        "crds.instal=false": "instal",
        "podMonitor.label=x": "label",
        "replicas=two": "/replicas",
        "watchNamespace=1": "/watchNamespace",
        "image.repository=": "/image/repository",
        "imagePullSecrets[0]=registry": "/imagePullSecrets/0",
        "imagePullSecrets[0].nme=registry": "nme",
        "networkPolicy.metricsFrom[0].podSelectr.x=1": "podSelectr",
        "resources.request.cpu=1": "request",
        "tolerations[0].operater=Exists": "operater",
    },
    CLUSTER: {
        "spec.replcas=3": "replcas",
        "replicas=3": "replicas",
        "spec.replicas=8": "/spec/replicas",
        "spec.storage.sise=1Gi": "sise",
        "spec.storage.size=1GB": "/spec/storage/size",
        "spec.autoCompaction.mode=Revision": "retention",
        "spec.storage.reclaim=Keep": "/spec/storage/reclaim",
        "proxy.enabled=yes": "/proxy/enabled",
        "proxy.arg[0]=x": "arg",
        "networkPolicy.clientsFrom[0].x=1": "x",
        "networkPolicy.standbys[0].namespace=west": "name",
        "networkPolicy.existingMembers[0].x=1": "existingMembers",
        "networkPolicy.extraEgress[0].port=1": "port",
        "dashboard.enable=true": "enable",
        "name=Demo": "'Demo' cannot be the name",
        "backupSchedules.a.schedule=@daily": "spec.backup.store",
        "backupSchedules.a.shedule=x": "shedule",
    },
}


@each_variant
def test_passes_helm_lint(chart, variant):
    output = helm("lint", "--strict", CHARTS / chart, *variants(chart)[variant])
    assert "0 chart(s) failed" in output and "WARNING" not in output, output


@pytest.mark.parametrize("chart, value", [(chart, value) for chart in REFUSED for value in REFUSED[chart]])
def test_refuses_unknown_and_wrong_values(chart, value):
    with pytest.raises(HelmError, match=re.escape(REFUSED[chart][value])):
        template(chart, "--set", value)


@each_chart
def test_lists_every_value(chart):
    """values.yaml and the schema have the same keys, so that neither is forgotten. The cluster's spec is that of the CRD."""

    def compare(values: Json, schema: Json, at: str) -> None:
        fields = schema.get("properties", {})
        if values and fields:
            assert set(values) == set(fields) - ({"global", "enabled"} if at == chart else set()), f"{at}: {set(values) ^ set(fields)}"
            for name in set(values) - {"spec"}:
                if isinstance(values[name], dict):
                    compare(values[name], fields[name], f"{at}.{name}")

    schema = json.loads((CHARTS / chart / "values.schema.json").read_text())
    compare(yaml.safe_load((CHARTS / chart / "values.yaml").read_text()), schema, chart)


# These objects have existed since the first release. Upgrades with `kubectl apply` depend on their names.
STABLE_OBJECTS = {
    ("Namespace", "fairlead-system"),
    ("ServiceAccount", "fairlead-operator"),
    ("Deployment", "fairlead-operator"),
    ("ClusterRole", "fairlead-operator"),
    ("ClusterRoleBinding", "fairlead-operator"),
    ("Role", "fairlead-operator-leader"),
    ("RoleBinding", "fairlead-operator-leader"),
    ("ValidatingAdmissionPolicy", "fairlead-deletion-protection"),
    ("ValidatingAdmissionPolicyBinding", "fairlead-deletion-protection"),
}


def containers(body: Json) -> list[Json]:
    found: list[Json] = body["spec"]["template"]["spec"]["containers"] if body["kind"] in ("Deployment", "DaemonSet") else []
    return found


def check_workload(body: Json) -> None:
    """Checks the pod's labels and the Pod Security Standard `restricted`."""
    spec, labels = body["spec"]["template"]["spec"], body["spec"]["template"]["metadata"]["labels"]
    assert body["spec"]["selector"]["matchLabels"].items() <= labels.items()
    assert "fairlead.io/cluster" not in labels, "the Services of the cluster would select it"
    assert spec["securityContext"]["runAsNonRoot"] and spec["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    for container in containers(body):
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        }


@each_variant
def test_renders_valid_objects(chart, variant):
    found = objects(template(chart, *variants(chart)[variant]))
    assert not [line for body in found for line in wrong_fields(body)]
    names = [(body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"]) for body in found]
    assert len(set(names)) == len(names), names
    for body in found:
        if containers(body):
            check_workload(body)


@each_chart
def test_starts_programs_with_flags_that_they_have(chart):
    source = (ROOT / {OPERATOR: "operator/main/main.cc", CLUSTER: "server/config/sub_command.cc"}[chart]).read_text()
    for flags in variants(chart).values():
        for body in objects(template(chart, *flags)):
            for container in containers(body):
                for flag in re.findall(r"^--([a-z-]+)=", "\n".join(container["args"]), re.MULTILINE):
                    assert f'"{flag}"' in source or f'"--{flag}"' in source, f"--{flag}"


def images(chart: str, *flags: str) -> set[str]:
    found = [container for body in objects(template(chart, *flags)) for container in containers(body)]
    default = [word.partition("=")[2] for container in found for word in container["args"] if word.startswith("--default-image=")]
    return {container["image"] for container in found} | set(default)


def test_one_value_sets_the_registry():
    """One value moves every image, unless the image names its own registry."""
    mirror, version = "--set=imageRegistry=registry.example.com/mirror", program_version()
    assert images(OPERATOR) == {f"localhost/{name}:{version}" for name in ("fairlead-operator", "fairlead")}
    assert images(OPERATOR, mirror) == {f"registry.example.com/mirror/{name}:{version}" for name in ("fairlead-operator", "fairlead")}
    assert images(OPERATOR, mirror, "--set=image.registry=a,image.tag=dev,serverImage=team/x:1") == {
        "a/fairlead-operator:dev",
        "registry.example.com/mirror/team/x:1",
    }
    assert images(OPERATOR, "--set=imageRegistry=") == {f"{name}:{version}" for name in ("fairlead-operator", "fairlead")}
    for image in ("localhost/x:1", "registry:5000/x:1", "example.com/team/x:1"):
        assert image in images(OPERATOR, mirror, f"--set=serverImage={image}")
    proxy = "--set=proxy.enabled=true"
    assert images(CLUSTER, proxy, mirror) == {f"registry.example.com/mirror/fairlead:{version}"}
    assert images(CLUSTER, proxy, mirror, "--set=spec.image=a/b:1") == {"a/b:1"}
    assert images(CLUSTER, proxy, "--set=spec.image=a/b:1,proxy.image=c/d:2") == {"c/d:2"}


@each_chart
def test_only_old_images_are_restricted_to_amd64(chart):
    key, old = ("proxy.nodeSelector", "spec.image=a/b:0.1.0") if chart == CLUSTER else ("nodeSelector", "image.tag=0.1.0")

    def selector(labels: Json | None, *flags: str) -> Json | None:
        enable = ["--set=proxy.enabled=true"] if chart == CLUSTER else []
        text = template(chart, f"--set-json={key}={json.dumps(labels)}", *enable, *flags)
        return next(body for body in objects(text) if containers(body))["spec"]["template"]["spec"].get("nodeSelector")

    arch = "kubernetes.io/arch"
    assert [selector(labels) for labels in ({}, None, {arch: None})] == [None] * 3
    assert selector({arch: None, "role": ""}) == {"role": ""}
    assert selector({"disk": "ssd"}, f"--set={old}") == {arch: "amd64", "disk": "ssd"}
    assert selector({arch: "arm64"}, f"--set={old}") == {arch: "arm64"}


def test_proxies_follow_the_members():
    flag, proxy = "--endpoints-auto-sync-interval=", "--set=proxy.enabled=true"
    assert flag in template(CLUSTER, proxy)
    assert flag in template(CLUSTER, proxy, "--set=spec.auth.rootSecretName=root")


def test_proxies_use_tls_where_members_do():
    """Proxies use TLS exactly when the members do, including when spec.tls is an empty object."""

    def endpoint(*flags: str) -> str:
        text = template(CLUSTER, "--set=proxy.enabled=true", *flags)
        (found,) = re.findall(r"--endpoints=(https?):", text)
        assert ("--cacert=" in text) == (found == "https")
        return str(found)

    assert (endpoint(), endpoint("--set=spec.tls=null")) == ("https", "http")
    assert [endpoint(f"--set-json=spec.tls={tls}") for tls in ("{}", '{"mode":"Auto"}', '{"mode":"Off"}')] == ["https", "https", "http"]
    given = '--set-json=spec.tls={"mode":"Secret","secretName":"web"}'
    assert endpoint(given, "--set=proxy.certificateSecret=web-client") == "https"
    with pytest.raises(HelmError, match=r"proxy\.certificateSecret"):
        endpoint(given)


def policy_rules(name: str, spec: Json, **values: object) -> list[Json]:
    """Returns the rules of one NetworkPolicy. The scenario `network` of ../operator tests them with real connections."""
    settings = json.dumps({"enabled": True, "egress": True, **values})
    found = objects(template(CLUSTER, f"--set-json=spec={json.dumps(spec)}", f"--set-json=networkPolicy={settings}"))
    (policy,) = (body["spec"] for body in found if (body["kind"], body["metadata"]["name"]) == ("NetworkPolicy", name))
    return list(policy.get("ingress") or policy["egress"])


def test_policy_admits_the_source_and_listed_standbys():
    spec = {"replication": {"source": {"clusterRef": {"name": "beside"}}}}
    standbys = [{"name": "far", "namespace": "123", "operatorNamespace": "other"}]
    peers = [peer for peer in policy_rules("demo", spec, standbys=standbys)[1]["from"] if "namespaceSelector" in peer]
    assert {(*peer["namespaceSelector"]["matchLabels"].values(), *peer["podSelector"]["matchLabels"].values()) for peer in peers} == {
        ("default", "beside"),
        ("123", "far"),
        ("other", "fairlead-operator"),
        ("fairlead-system", "fairlead-operator"),
    }


@pytest.mark.parametrize(
    "discovery, ports",
    [
        ({"url": "https://discovery.example.com/abc"}, [443]),
        ({"url": "http://[2001:db8::1]/abc"}, [80]),
        ({"url": "https://[2001:db8::1]:8443/abc"}, [8443]),
        ({"endpoints": ["a:2379", "http://b:12379"]}, [2379, 12379]),
    ],
)
def test_policy_allows_the_ports_of_a_discovery_service(discovery, ports):
    extra = {"ports": [{"port": 3128}]}
    rules = policy_rules("demo-members-egress", {"bootstrap": {"mode": "Discovery", "discovery": discovery}}, extraEgress=[extra])
    assert rules[2:] == [{"ports": [{"port": port} for port in ports]}, extra]


def test_policy_opens_the_peer_port_only_for_a_takeover():
    join, old = {"bootstrap": {"mode": "JoinExisting", "joinExisting": {"endpoints": ["a:2379"]}}}, [{"ipBlock": {"cidr": "192.0.2.0/24"}}]

    def strangers(spec: Json, **values: object) -> list[Json]:
        return list(policy_rules("demo", spec, **values)[0]["from"][1:])

    assert strangers(join) == [{"podSelector": {}}]
    assert strangers(join, existingMembers=old) == old
    assert strangers(join, existingMembers=[]) == strangers({}, existingMembers=old) == []
    # A rule without peers would allow every address.
    assert all(rule.get("to") or rule.get("ports") for rule in policy_rules("demo-members-egress", join, clientsFrom=[]))


def test_volume_size_is_left_to_the_crd():
    """The chart must not own a size that the user has not set, and the default must remain that of the released charts."""
    for flags in ([], ["--set=spec.storage=null"]):
        assert "size" not in objects(template(CLUSTER, *flags))[0]["spec"].get("storage", {})
    crd = yaml.safe_load((ROOT / "manifests/crds/fairleadclusters.yaml").read_text())["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    assert crd["properties"]["spec"]["properties"]["storage"]["properties"]["size"]["default"] == "1Gi"


def test_examples_use_the_safe_settings(work):
    (comment,) = re.findall(r"^#   spec:\n(?:#   .*\n)+", (CHARTS / CLUSTER / "values.yaml").read_text(), re.MULTILINE)
    found = [body for file in (ROOT / "manifests/samples").rglob("*.yaml") for body in objects(file.read_text())]
    for values in (
        re.sub(r"(?m)^#   ", "", comment),
        *re.findall(r"```yaml\n(.*?)```", (CHARTS / CLUSTER / "README.md").read_text(), re.DOTALL),
    ):
        (work / "values.yaml").write_text(values)
        found += objects(template(CLUSTER, f"--values={work}/values.yaml"))
    clusters, schedules = ([body["spec"] for body in found if body["kind"] == f"Fairlead{kind}"] for kind in ("Cluster", "BackupSchedule"))
    assert schedules and all(spec["retention"] for spec in schedules)
    for spec in clusters:
        assert spec["autoCompaction"] and spec["bootstrap"]["restoreIfExists"] and spec["storage"]["reclaim"] == "Retain"


def kept(chart: str, *flags: str) -> set[str]:
    return {
        body["kind"]
        for body in objects(template(chart, *flags))
        if body["metadata"].get("annotations", {}).get("helm.sh/resource-policy") == "keep"
    }


def test_uninstall_keeps_clusters_and_crds():
    assert kept(OPERATOR) == {"CustomResourceDefinition", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"}
    assert kept(OPERATOR, "--set=crds.keep=false") == set()
    assert kept(CLUSTER) == {"FairleadCluster"}
    assert kept(CLUSTER, "--set=keepOnUninstall=false") == set()


def test_manifests_and_charts_are_the_same():
    """The files in manifests/, packaging/ and the charts are consistent."""
    assert not outdated_files(), f"{outdated_files()}: ./dev test charts --rewrite"
    found = {body["metadata"]["name"]: body for body in objects(template(OPERATOR, "--set=crds.keep=false"))}
    for file in sorted((ROOT / "manifests/crds").glob("*.yaml")):
        crd = yaml.safe_load(file.read_text())
        assert found[crd["metadata"]["name"]] == crd, file.name
    monitoring = {body["kind"]: body for body in objects(template(CLUSTER, "--set=dashboard.enabled=true,prometheusRule.enabled=true"))}
    assert monitoring["PrometheusRule"]["spec"] == yaml.safe_load((ROOT / "packaging/alerts.yaml").read_text())
    assert json.loads(monitoring["ConfigMap"]["data"]["fairlead.json"]) == json.loads((ROOT / "packaging/dashboard.json").read_text())


def test_all_kinds_have_the_same_store_schema():
    """The operator copies stores and sources from kind to kind: a field that one of them lacks would be dropped."""

    def fields(schema: Json) -> Json:
        return {key: fields(value) if isinstance(value, dict) else value for key, value in schema.items() if key != "description"}

    cluster, backup, schedule, restore = (
        fields(spec_of(f"fairlead{kind}"))["properties"] for kind in ("clusters", "backups", "backupschedules", "restores")
    )
    assert cluster["backup"]["properties"]["store"] == backup["store"] == schedule["store"] == restore["source"]["properties"]["store"]
    assert cluster["bootstrap"]["properties"]["restore"]["properties"].items() <= restore.items()


def test_alerts_of_backups_fire():
    run("promtool", "test", "rules", HERE / "backup_alerts.yaml")


def test_manifests_have_the_objects_of_the_first_release():
    """Object names must stay the same, and a Deployment's selector is immutable."""
    found = {(body["kind"], body["metadata"]["name"]): body for body in objects((ROOT / "manifests/operator.yaml").read_text())}
    assert found.keys() >= STABLE_OBJECTS, STABLE_OBJECTS - found.keys()
    assert found["Deployment", "fairlead-operator"]["spec"]["selector"] == {"matchLabels": {"app.kubernetes.io/name": "fairlead-operator"}}


@each_chart
def test_can_be_packaged(chart, work):
    """The release's package renders as the folder does, and has the version of the programs."""
    version = program_version()
    run(HERE / "package.sh", work)
    package = work / f"{chart}-{version}.tgz"
    assert package in list(work.iterdir())
    assert f"appVersion: {version}\n" in helm("show", "chart", package)
    flags = variants(chart)["everything"]
    assert template(chart, *flags, path=package) == template(chart, *flags)


@each_chart
def test_works_as_a_dependency_and_without_links(chart):
    assert not [file for file in (CHARTS / chart).rglob("*") if file.is_symlink()]
    assert template(chart, "--set=enabled=true") == template(chart)


@each_chart
def test_runs_as_any_user(chart):
    def users(*flags: str) -> set[int | None]:
        found = objects(template(chart, *flags, *(["--set=proxy.enabled=true"] if chart == CLUSTER else [])))
        return {body["spec"]["template"]["spec"]["securityContext"].get("runAsUser") for body in found if containers(body)}

    key, empty = ("spec.pods.securityContext", "{}") if chart == CLUSTER else ("podSecurityContext", "null")
    assert users() == {65532}
    assert users(f"--set-json={key}.runAsUser=1000680000") == {1000680000}
    assert users(f"--set-json={key}={empty}") == {None}

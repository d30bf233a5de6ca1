"""Unit tests for the comparison of RBAC roles with the audit log."""

import json
import pathlib
import tempfile

from replay import CLUSTERS, OPERATOR, UNREACHED, events, faults, granted


def role(kind, namespace, *rules):
    return {
        "kind": kind,
        "metadata": {"namespace": namespace} if namespace else {},
        "rules": [dict(zip(("apiGroups", "resources", "verbs", "resourceNames"), rule, strict=False)) for rule in rules],
    }


def call(verb, resource, namespace="e2e-pod", code=200, message="", **ref):
    return {
        "verb": verb,
        "requestURI": "/x",
        "objectRef": {"resource": resource, "namespace": namespace, **ref},
        "responseStatus": {"code": code, "message": message},
    }


PODS = [[""], ["pods"], ["get", "create", "patch"]]
LEASES = role("Role", OPERATOR, [["c.k8s.io"], ["leases"], ["create"]], [["c.k8s.io"], ["leases"], ["get"], ["lock"]])
EVERYWHERE = granted([role("ClusterRole", "", PODS), LEASES, {"kind": "Deployment"}])
RESTRICTED = granted([role("Role", CLUSTERS, PODS), LEASES])
LOCK = {"resource": "leases", "namespace": OPERATOR, "apiGroup": "c.k8s.io", "name": "lock"}
GOOD = [
    call("get", "pods", name="c-x"),
    call("patch", "pods", code=201),
    {"verb": "get", "requestURI": "/version"},
    call("create", **LOCK),
    call("get", **LOCK),
]


def expect(faults_expected, *more, full_run=False, audit=GOOD):
    assert faults_expected == faults([*audit, *more], EVERYWHERE, RESTRICTED, full_run)


def test_roles_and_calls_agree():
    expect([], full_run=True)


def test_a_call_that_no_role_allows():
    expect(["no role allows: delete pods", "no role for one namespace allows: delete pods"], call("delete", "pods"))
    expect(
        ["no role allows: patch pods/status", "no role for one namespace allows: patch pods/status"],
        call("patch", "pods", subresource="status"),
    )


def test_an_object_that_is_applied_is_created():
    expect(
        [
            "no role allows: create secrets",
            "no role allows: patch secrets",
            "no role for one namespace allows: create secrets",
            "no role for one namespace allows: patch secrets",
        ],
        call("patch", "secrets", code=201),
    )


def test_another_name_than_the_role_has():
    expect(
        ["no role allows: get c.k8s.io/leases", "no role for one namespace allows: get c.k8s.io/leases"],
        call("get", **{**LOCK, "name": "other"}),
    )


def test_a_call_outside_the_only_namespace():
    expect(["no role for one namespace allows: get pods"], call("get", "pods", OPERATOR))


def test_a_refused_call():
    expect(['refused: User "o" cannot get pods'], call("get", "pods", code=403, message='User "o" cannot get pods'))
    expect([], call("create", "pods", code=403, message='pods "c-x" is forbidden: violates PodSecurity "restricted:latest"'))


def test_a_permission_that_nobody_uses():
    expect(["never used: get pods"], full_run=True, audit=GOOD[1:])
    expect([], audit=GOOD[1:])


def test_a_permission_that_cannot_be_reached():
    verb, resource = next(iter(UNREACHED)).split()
    group, _, resource = resource.partition("/")
    assert faults(GOOD, EVERYWHERE | granted([role("ClusterRole", "", [[group], [resource], [verb]])]), RESTRICTED, True) == []


def test_an_empty_log():
    expect(["the audit log has no calls of the operator"], audit=[])


def test_reads_all_files_of_the_log():
    with tempfile.TemporaryDirectory() as folder:
        for name, pod in (("audit.log", "o-1-b"), ("audit-2026.log", "o-1-a"), ("audit-2025.log", "o-0-a")):
            user = {"extra": {"authentication.kubernetes.io/pod-name": [pod]}}
            (pathlib.Path(folder) / name).write_text(json.dumps({"user": user}) + "\n")
        assert len(list(events(pathlib.Path(folder), "o-1-"))) == 2

"""Compares the operator's requests in the audit log with the permissions of its RBAC roles."""

import json
import pathlib
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

Json = dict[str, Any]

OPERATOR = "fairlead-system"  # the operator's own namespace
CLUSTERS = "clusters"  # represents every other namespace
CLUSTER_WIDE = ("nodes", "persistentvolumes")  # a single-namespace operator does not need these

# These permissions are needed, but are not used in every run.
UNREACHED = {
    "create coordination.k8s.io/leases": "only the first operator pod creates the Lease, and the test checks a later one",
    "get events": "a restarted operator looks up the Event that it is about to repeat",
    "update fairlead.io/fairleadclusters/finalizers": "required by an admission plugin that is off by default",
    "update fairlead.io/fairleadmembers/finalizers": "required by an admission plugin that is off by default",
}


class Permission(NamedTuple):
    """A request or an RBAC rule. In a rule, an empty name or namespace matches any."""

    verb: str
    resource: str  # with group and subresource: fairlead.io/fairleadclusters/status
    name: str
    namespace: str

    def __str__(self) -> str:
        return " ".join(filter(None, (self.verb, self.resource, self.name)))

    def allows(self, call: "Permission") -> bool:
        return self[:2] == call[:2] and self.name in ("", call.name) and self.namespace in ("", call.namespace)


def granted(objects: Iterable[Json]) -> set[Permission]:
    """Returns the rules of all roles among these objects, except the aggregated roles for users."""
    return {
        Permission(verb, f"{group}/{resource}".lstrip("/"), name, body["metadata"].get("namespace", ""))
        for body in objects
        if body["kind"] in ("ClusterRole", "Role")
        if not any("/aggregate-to-" in label for label in body["metadata"].get("labels", {}))
        for rule in body["rules"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
        for name in rule.get("resourceNames", [""])
    }


def events(folder: pathlib.Path, pods: str) -> Iterator[Json]:
    """Yields the audit events of pods whose names start with `pods`, including those in rotated logs."""
    for path in sorted(folder.glob("audit*.log")):
        with path.open() as lines:
            for event in (json.loads(line) for line in lines if line.endswith("\n")):  # the last line may be incomplete
                if event["user"]["extra"]["authentication.kubernetes.io/pod-name"][0].startswith(pods):
                    yield event


def calls(event: Json, names: set[str]) -> Iterator[Permission]:
    """Yields the permissions that the request needs. Object names are kept only if some role lists them."""
    if "objectRef" not in event:
        return  # such as /version, which everybody may read
    ref, verb = event["objectRef"], event["verb"]
    resource = "/".join(ref[key] for key in ("apiGroup", "resource", "subresource") if key in ref)
    namespace = OPERATOR if ref.get("namespace") == OPERATOR else CLUSTERS
    # RBAC cannot restrict `create` by name.
    name = ref["name"] if verb != "create" and ref.get("name") in names else ""
    yield Permission(verb, resource, name, namespace)
    if verb == "patch" and event.get("responseStatus", {}).get("code") == 201:  # server-side apply created the object
        yield Permission("create", resource, "", namespace)


def refusal(event: Json) -> str:
    """Returns the message of an RBAC denial, or ''. Quotas and Pod Security also return 403, but with other messages."""
    status = event.get("responseStatus", {})
    return str(status["message"]) if status.get("code") == 403 and " cannot " in status["message"] else ""


def faults(audit: Iterable[Json], everywhere: set[Permission], restricted: set[Permission], full_run: bool) -> list[str]:
    """Returns the mismatches between requests and roles. `restricted` holds the roles of an operator that watches only CLUSTERS.
    `full_run` means that all scenarios ran, so every permission must have been used."""
    names = {one.name for one in everywhere} - {""}
    used: set[Permission] = set()
    found: set[str] = set()
    for event in audit:
        used.update(calls(event, names))
        if message := refusal(event):
            found.add(f"refused: {message}")
    if not used:
        return ["the audit log has no calls of the operator"]
    for roles, which in ((everywhere, "no role"), (restricted, "no role for one namespace")):
        needed = (call for call in used if roles is everywhere or call.resource not in CLUSTER_WIDE)
        found.update(f"{which} allows: {call}" for call in needed if not any(one.allows(call) for one in roles))
    if full_run:
        found.update(f"never used: {one}" for one in everywhere if str(one) not in UNREACHED and not any(one.allows(call) for call in used))
    return sorted(found)

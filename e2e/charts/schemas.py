"""Validates the field names and types of Kubernetes objects without an API server.

The schemas come from manifests/crds and from the Go modules in $KUBERNETES and $PROMETHEUS_OPERATOR. live_test.py covers all other rules.
"""

import functools
import json
import os
import pathlib
from collections.abc import Iterator
from typing import Any

import yaml
from helm import ROOT, Json

META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
TYPES: dict[str, tuple[type, ...]] = {
    "object": (dict,),
    "array": (list,),
    "string": (str,),
    "boolean": (bool,),
    "integer": (int,),
    "number": (int, float),
}


@functools.cache
def kubernetes() -> Json:
    definitions: Json = json.loads((pathlib.Path(os.environ["KUBERNETES"]) / "api/openapi-spec/swagger.json").read_text())["definitions"]
    return definitions


def monitoring_crds() -> list[pathlib.Path]:
    folder = pathlib.Path(os.environ["PROMETHEUS_OPERATOR"]) / "example/prometheus-operator-crd"
    return [folder / f"monitoring.coreos.com_{kind}.yaml" for kind in ("podmonitors", "prometheusrules")]


@functools.cache
def kinds() -> dict[tuple[str, str], Json]:
    """Schemas by apiVersion and kind."""
    found: dict[tuple[str, str], Json] = {}
    for schema in kubernetes().values():
        for one in schema.get("x-kubernetes-group-version-kind", []):
            found[f"{one['group']}/{one['version']}".lstrip("/"), one["kind"]] = schema
    for file in [*sorted((ROOT / "manifests/crds").glob("*.yaml")), *monitoring_crds()]:
        spec = yaml.safe_load(file.read_text())["spec"]
        for version in spec["versions"]:
            schema = version["schema"]["openAPIV3Schema"]
            schema["properties"]["metadata"] = {"$ref": f"#/definitions/{META}"}
            found[f"{spec['group']}/{version['name']}", spec["names"]["kind"]] = schema
    return found


def violations(value: Any, schema: Json, at: str = "") -> Iterator[str]:
    if "$ref" in schema:
        name = schema["$ref"].removeprefix("#/definitions/")
        if not name.endswith((".Quantity", ".IntOrString", ".JSON")):
            yield from violations(value, kubernetes()[name], at)
        return
    expected = schema.get("type")
    if expected is None or schema.get("x-kubernetes-int-or-string"):
        return
    if not isinstance(value, TYPES[expected]) or (isinstance(value, bool) and expected != "boolean"):
        yield f"{at} is {value!r}, not of type {expected}"
    elif isinstance(value, list):
        for i, item in enumerate(value):
            yield from violations(item, schema["items"], f"{at}[{i}]")
    elif isinstance(value, dict):
        yield from (f"{at} lacks {name}" for name in schema.get("required", []) if name not in value)
        fields, more = schema.get("properties", {}), schema.get("additionalProperties")
        for name, field in value.items():
            if name in fields:
                yield from violations(field, fields[name], f"{at}.{name}")
            elif isinstance(more, dict):
                yield from violations(field, more, f"{at}.{name}")
            elif fields:
                yield f"{at}.{name} is an unknown field"


def wrong_fields(body: Json) -> list[str]:
    schema = kinds().get((body["apiVersion"], body["kind"]))
    name = f"{body['kind']} {body['metadata']['name']}"
    return [name + wrong for wrong in violations(body, schema)] if schema else [f"{name}: Kubernetes has no such kind"]

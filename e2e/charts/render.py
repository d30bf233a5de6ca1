#!/usr/bin/env python3
"""render.py [--check]: writes what is made from the charts and the CRDs, or with --check names the files that are not up to date.

- manifests/operator.yaml is the chart fairlead-operator with the values in values/fairlead-operator/manifests.yaml, without the CRDs.
- `spec` and `backupSchedules` in the schema of the chart fairlead are the specs of their kinds in manifests/crds.
- The charts hold copies of the CRDs, alerts and dashboard, because Flux drops symbolic links that leave a chart.

`./dev test charts --rewrite` runs it.
"""

import json
import pathlib
import re
import sys
from typing import Any

import yaml
from helm import CHARTS, CLUSTER, OPERATOR, ROOT, VALUES, Json, template

HEADER = """\
# The operator: kubectl apply -f manifests/crds -f manifests/operator.yaml
# Made from charts/fairlead-operator by `./dev test charts --rewrite`: change the chart instead.
apiVersion: v1
kind: Namespace
metadata:
  name: fairlead-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
"""


def operator_manifest() -> str:
    text = template(OPERATOR, f"--values={VALUES / OPERATOR / 'manifests.yaml'}")
    documents = re.split(r"^---\n# Source: (\S+)\n", text, flags=re.MULTILINE)
    chosen = [body for source, body in zip(documents[1::2], documents[2::2], strict=True) if not source.endswith("/crds.yaml")]
    return "---\n".join([HEADER, *chosen])


def as_json_schema(crd: Any) -> Json:
    """Converts part of a CRD schema to JSON Schema for Helm. Fields that the API server would prune become errors."""
    schema: Json = {key: value for key, value in crd.items() if not key.startswith("x-") and key not in ("format", "default")}
    if crd.get("x-kubernetes-int-or-string"):
        schema["type"] = ["integer", "string"]
    if "items" in crd:
        schema["items"] = as_json_schema(crd["items"])
    if "properties" in crd:
        schema["properties"] = {name: as_json_schema(field) for name, field in crd["properties"].items()}
    if crd.get("type") == "object":
        more = crd.get("additionalProperties", crd.get("x-kubernetes-preserve-unknown-fields", False))
        schema["additionalProperties"] = as_json_schema(more) if isinstance(more, dict) else more
    return schema


def spec_of(plural: str) -> Json:
    crd = yaml.safe_load((ROOT / f"manifests/crds/{plural}.yaml").read_text())
    return as_json_schema(crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"])


def cluster_schema(file: pathlib.Path) -> str:
    schema, schedule = json.loads(file.read_text()), spec_of("fairleadbackupschedules")
    del schedule["properties"]["clusterRef"]
    schedule["required"].remove("clusterRef")
    schema["properties"]["spec"] = spec_of("fairleadclusters")
    schema["properties"]["backupSchedules"] = {"type": "object", "additionalProperties": schedule}
    return json.dumps(schema, indent=2) + "\n"


def copies() -> dict[pathlib.Path, str]:
    crds = {CHARTS / OPERATOR / "files/crds" / file.name: file.read_text() for file in (ROOT / "manifests/crds").glob("*.yaml")}
    return crds | {CHARTS / CLUSTER / "files" / name: (ROOT / "packaging" / name).read_text() for name in ("alerts.yaml", "dashboard.json")}


def generated_files() -> dict[pathlib.Path, str]:
    schema = CHARTS / CLUSTER / "values.schema.json"
    return copies() | {ROOT / "manifests/operator.yaml": operator_manifest(), schema: cluster_schema(schema)}


def outdated_files() -> list[str]:
    return [str(file.relative_to(ROOT)) for file, text in generated_files().items() if not file.exists() or file.read_text() != text]


def main() -> None:
    if sys.argv[1:] == ["--check"]:
        sys.exit("\n".join(f"{name} is not what the charts make: ./dev test charts --rewrite" for name in outdated_files()) or None)
    for file, text in generated_files().items():
        file.write_text(text)


if __name__ == "__main__":
    main()

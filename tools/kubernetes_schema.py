#!/usr/bin/env python3
"""Regenerates the field names with which the web console decodes Kubernetes objects. It needs Go.

The source is the stable API of the Kubernetes version in e2e/kube/modules (k8s.io/api and k8s.io/apimachinery, Apache-2.0).
Each message lists its fields by number, separated by spaces, as NAME SHAPE TYPE. The shape is ":" for a single value, "?" for one
that is omitted if empty, "*" for a list and "=" for a map. An inlined message has no name, and strings and integers have no type.
"""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# The console has its own decoders for these.
BUILT_IN = {"bool", "bytes", "FieldsV1", "IntOrString", "MicroTime", "Quantity", "RawExtension", "Time"}


def module_directory(name: str) -> Path:
    output = subprocess.check_output(["go", "mod", "download", "-json", name], cwd=ROOT / "e2e/kube/modules/kubernetes")
    return Path(json.loads(output)["Dir"])


def type_name(declared: str, package: str) -> str:
    parts = declared.split(".")
    if parts[-1] in BUILT_IN:
        return parts[-1]
    if len(parts) > 1:
        return ".".join(parts[-3:])
    return f"{package}.{declared}" if declared[0].isupper() else ""


def messages(directory: Path) -> Iterator[tuple[str, str]]:
    """The .proto file has the types, and the Go structs have the JSON names."""
    package = ".".join(directory.parts[-2:])
    go = "".join(path.read_text() for path in directory.glob("types*.go"))
    structs = dict(re.findall(r"^type (\w+) struct \{\n(.*?)^\}", go, re.M | re.S))
    for message, body in re.findall(r"^message (\w+) \{(.*?)^\}", (directory / "generated.proto").read_text(), re.M | re.S):
        tags = {
            number: (name, "omitempty" in options and "*" not in declaration)
            for declaration, name, options, number in re.findall(
                r'^\t(\w.*)`json:"([^",]*)([^"]*)".*protobuf:"\w+,(\d+)', structs.get(message, ""), re.M
            )
        }
        fields = {}
        for label, declared, name, number in re.findall(r"^  (optional|repeated|map<string,) ([\w.]+)>? (\w+) = (\d+)", body, re.M):
            json_name, omit_empty = tags.get(number, (name, False))
            shape = {"optional": "?" if omit_empty else ":", "repeated": "*"}.get(label, "=")
            fields[int(number)] = json_name + shape + type_name(declared, package)
        yield f"{package}.{message}", " ".join(fields.get(number + 1, "") for number in range(max(fields, default=0)))


def main() -> None:
    directories = [*module_directory("k8s.io/api").glob("*/v[0-9]"), module_directory("k8s.io/apimachinery") / "pkg/apis/meta/v1"]
    known = dict(message for directory in directories for message in messages(directory))
    pending = [name for name, fields in known.items() if re.match(r"metadata.meta\.v1\.ObjectMeta", fields) and "Review" not in name]
    used: dict[str, str] = {}
    while pending:
        if (name := pending.pop()) not in used:
            used[name] = known[name]
            pending += re.findall(r"\w+\.v\d\.\w+", known[name])
    (ROOT / "server/console/web/src/kubernetes_schema.json").write_text(json.dumps(used, indent=0, sort_keys=True) + "\n")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""fields.py [--rewrite]: checks that docs/kubernetes/fields.md matches manifests/crds, or regenerates it.

The text is the same as in `kubectl explain`. A final sentence "A change ..." in a description states the effect of changing the field.
Nested fields inherit that sentence unless they have their own.
"""

import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/kubernetes/fields.md"
CRDS = ("fairleadclusters", "fairleadmembers", "fairleadoperations", "fairleadbackups", "fairleadbackupschedules", "fairleadrestores")
FIXED = "self == oldSelf"  # the rule of a spec that cannot be changed
Schema = dict[str, Any]

INTRO = """\
# Fields

This page describes every field of the operator's custom resources. `kubectl explain` shows the same descriptions, for example
`kubectl explain fairleadcluster.spec.storage`. In a name such as `NAME-client`, `NAME` stands for the name of the FairleadCluster.
In a path such as `members[].name`, the brackets stand for each item of a list.

The page is generated from `manifests/crds` by `e2e/docs/fields.py --rewrite`, so do not edit it by hand.
"""


def type_of(schema: Schema) -> str:
    """Returns a readable type, or the allowed values of an enum."""
    values = schema.get("enum", [])
    if schema["type"] == "array":
        return "list of strings" if schema["items"]["type"] == "string" else "list"
    if "additionalProperties" in schema:
        return "map of strings" if schema["additionalProperties"].get("type") == "string" else "map of quantities"
    if schema["type"] == "integer" and values:
        return f"{values[0]} to {values[-1]}"
    if values:
        return ", ".join(f"`{str(value).lower() if isinstance(value, bool) else value}`" for value in values)
    return "time" if schema.get("format") == "date-time" else str(schema["type"])


def fields_of(schema: Schema) -> Schema:
    """Returns the fields of an object, or of the items of a list."""
    fields: Schema = schema.get("items", schema).get("properties", {})
    return fields


def described(schema: Schema) -> bool:
    """Returns whether any nested field has a description."""
    return any("description" in field or described(field) for field in fields_of(schema).values())


def names(schema: Schema, path: str = "") -> Iterator[str]:
    for name, field in fields_of(schema).items():
        yield from names(field, f"{path}{name}.") if fields_of(field) else [f"`{path}{name}`"]


def default_of(schema: Schema, required: bool) -> str:
    if required:
        return "required"
    default = schema.get("default", "")
    return "" if default == "" or isinstance(default, dict) else f"`{str(default).lower() if isinstance(default, bool) else default}`"


def rows(schema: Schema, path: str = "", change: str = "") -> Iterator[tuple[str, str, str, str, str]]:
    """Yields the name, type, default, description and effect of a change for each field."""
    for name, field in fields_of(schema).items():
        here, below = path + name, fields_of(field)
        text, _, own = field.get("description", "").partition(" A change ")
        own = own.rstrip(".") or change
        if not text and not below:
            raise ValueError(f"{here} has no description")
        if below and not described(field):
            text += f" The nested fields are {', '.join(names(field))}."
        if text:
            required = name in schema.get("items", schema).get("required", [])
            yield f"`{here}`", type_of(field), default_of(field, required), re.sub(r"([|_])", r"\\\1", text), own
        if described(field):
            yield from rows(field, f"{here}{'[]' if 'items' in field else ''}.", own)


def table(titles: str, lines: Iterator[tuple[str, ...]]) -> str:
    head = f"| {titles} |\n|{'---|' * len(titles.split(' | '))}\n"
    return head + "".join(f"| {' | '.join(cells)} |\n".replace("|  |", "| |") for cells in lines)


def refusals(schema: Schema, path: str = "") -> Iterator[tuple[str, str]]:
    """Yields the field path and the message of each validation rule."""
    for rule in schema.get("x-kubernetes-validations", []):
        if rule["rule"] != FIXED:
            yield f"`{path}`" if path else "the whole object", rule["message"]
    if "items" in schema:
        yield from refusals(schema["items"], f"{path}[]")
    for name, field in schema.get("properties", {}).items():
        if name != "status":
            yield from refusals(field, f"{path}.{name}" if path else name)


def kind(crd: Schema) -> str:
    names, schema = crd["spec"]["names"], crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    spec, status = schema["properties"]["spec"], schema["properties"]["status"]
    text = f"\n## {names['kind']}\n\n{schema['description']} In `kubectl`, the short name is `{names['shortNames'][0]}`.\n"
    text += f"\n### `spec` of a {names['kind']}\n\n"
    found = list(rows(spec))
    if any(rule["rule"] == FIXED for rule in spec.get("x-kubernetes-validations", [])):
        text += f"The `spec` cannot be changed after the {names['kind']} is created.\n\n"
        text += table("field | type | default | meaning", (row[:4] for row in found))
    else:
        silent = [row[0] for row in found if not row[4]]
        if silent:
            raise ValueError(f"no description states what a change of {', '.join(silent)} does")
        text += table("field | type | default | meaning | effect of a change", ((*row[:4], f"A change {row[4]}.") for row in found))
    if rules := list(refusals(schema)):
        text += f"\nKubernetes rejects an invalid {names['kind']} with one of these messages. "
        text += "The first column shows which field each message is about.\n\n"
        text += table("field that is checked | message", iter(rules))
    text += f"\n### `status` of a {names['kind']}\n\n"
    return text + table("field | type | meaning", ((row[0], row[1], row[3]) for row in rows(status)))


def page() -> str:
    return INTRO + "".join(kind(yaml.safe_load((ROOT / f"manifests/crds/{name}.yaml").read_text())) for name in CRDS)


def findings() -> Iterator[str]:
    if not PAGE.exists() or PAGE.read_text() != page():
        yield f"{PAGE.relative_to(ROOT)} does not match manifests/crds: run e2e/docs/fields.py --rewrite"


def main() -> None:
    if sys.argv[1:] == ["--rewrite"]:
        PAGE.write_text(page())
    else:
        sys.exit("\n".join(findings()) or None)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""reasons.py: checks that docs/kubernetes/conditions.md lists exactly the conditions and reasons that the operator can report.

It compares the first column of the page's tables with the CamelCase string literals in the operator's sources.
"""

import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/kubernetes/conditions.md"
WORD = re.compile(r'"([A-Z]+[a-z]+(?:[A-Z][A-Za-z]*)?)"')
# The CamelCase strings in these sources belong to Kubernetes objects or to the planner's tests.
OTHERS = {
    "controller/certificates.cc",
    "convert.cc",
    "jobs.cc",
    "judge.cc",
    "names.cc",
    "notation.cc",
    "objects.cc",
    "observe.cc",
    "pod_settings.cc",
    "nodes.cc",
    "job_builder.cc",
}
# These strings are not reasons: condition statuses, states of pods and Jobs, and field values.
NO_REASONS = {
    "True",
    "False",
    "Unknown",
    "CrashLoopBackOff",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "DeadlineExceeded",
    "PodScheduled",
    "Running",
    "Succeeded",
    "Allow",
    "Replace",
    "Checksum",
    "Restore",
    "Damaged",
    "ContainerCreating",
    "PodInitializing",
    "StartError",
    "Image",
    "DataMissing",
    "DataDamaged",
    "Retain",
    "Bound",
    "OnFailure",
    "ContainersReady",
    "AccessDenied",
    "Pod",
}


def in_code() -> set[str]:
    sources = [
        path
        for folder in ("plan", "controller")
        for path in (ROOT / "operator" / folder).rglob("*.cc")
        if path.name not in OTHERS and f"{folder}/{path.name}" not in OTHERS and not path.stem.endswith("_test")
    ]
    words = {word for path in sources for word in WORD.findall(path.read_text())}
    types = re.search(r"kConditionTypes\[\] = \{(.*?)\}", (ROOT / "operator/plan/decision.h").read_text(), re.DOTALL)
    assert types, "decision.h has no kConditionTypes"
    return (words | set(WORD.findall(types[1]))) - NO_REASONS


def in_page() -> set[str]:
    first = re.findall(r"^\| (`[^|]*`) \|", PAGE.read_text(), re.MULTILINE)
    return {name for cell in first for name in re.findall(r"`([A-Z]\w+)`", cell)}


def findings() -> Iterator[str]:
    code, page, name = in_code(), in_page(), PAGE.relative_to(ROOT)
    yield from (f"{name} does not explain {reason}, which the operator can report" for reason in sorted(code - page))
    yield from (f"{name} explains {reason}, which the operator never reports" for reason in sorted(page - code))


if __name__ == "__main__":
    sys.exit("\n".join(findings()) or None)

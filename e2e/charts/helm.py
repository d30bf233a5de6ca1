"""Runs Helm on the charts. `./dev test charts` builds Helm and sets $HELM."""

import os
import pathlib
import re
import subprocess
from typing import Any

import yaml

Json = dict[str, Any]
ROOT = pathlib.Path(__file__).resolve().parents[2]
CHARTS = ROOT / "charts"
VALUES = pathlib.Path(__file__).resolve().parent / "values"
OPERATOR, CLUSTER = "fairlead-operator", "fairlead"
# These are the release names and namespaces that the docs use.
RELEASES = {OPERATOR: ("fairlead-operator", "fairlead-system"), CLUSTER: ("demo", "default")}


class HelmError(Exception):
    """Helm failed. The message is its output."""


def helm(*words: str | pathlib.Path) -> str:
    run = subprocess.run([os.environ["HELM"], *map(str, words)], capture_output=True, text=True, check=False)
    # Helm warns about every symbolic link that it follows.
    errors = "\n".join(line for line in run.stderr.splitlines() if "found symbolic link in path" not in line)
    if run.returncode != 0:
        raise HelmError(f"{errors}\n{run.stdout}".strip())
    return run.stdout


def program_version() -> str:
    found = re.search(r'kFairleadVersion = "(.*)"', (ROOT / "base/version.h").read_text())
    assert found
    return found[1]


def variants(chart: str) -> dict[str, list[str]]:
    """Returns Helm's flags for each set of test values, by name."""
    files = sorted((VALUES / chart).glob("*.yaml"))
    return {"defaults": []} | {file.stem: [f"--values={file}"] for file in files}


def template(chart: str, *flags: str, path: pathlib.Path | None = None) -> str:
    release, namespace = RELEASES[chart]
    return helm("template", release, path or CHARTS / chart, f"--namespace={namespace}", *flags)


def objects(text: str) -> list[Json]:
    return [one for one in yaml.safe_load_all(text) if one]

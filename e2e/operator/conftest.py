"""Selects and orders the scenarios, and provides the operator on Kubernetes or in local mode.

The scenario NAME is the function test_NAME_... in this directory.
"""

import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import ROOT, programs
from local_mode import LocalMode

sys.path += [str(ROOT / "e2e/upgrade"), str(ROOT / "e2e/charts")]
from local_node import LocalNode
from scenario import install

# `release` and `flux` come first because they reinstall the operator, and `roles` checks only the requests of the last installation.
SCENARIOS = (
    "release",
    "flux",
    "pod",
    "process",
    "scale",
    "rolling",
    "storage",
    "placement",
    "bootstrap",
    "discovery",
    "takeover",
    "tls",
    "issuer",
    "emptied",
    "volume",
    "gibibyte",
    "quorum",
    "recovery",
    "node",
    "lostnode",
    "budget",
    "operations",
    "kinds",
    "orphan",
    "restricted",
    "many",
    "operator",
    "worstday",
    "totalloss",
    "refusals",
    "migration",
    "plugin",
    "bigrestore",
    "podsettings",
    "limits",
    "subject",
    "adoption",
    "recreated",
    "lastwrites",
    "protection",
    "helm",
    "serverside",
    "badrollout",
    "typos",
    "causes",
    "longnames",
    "deletednode",
    "hostile",
    "network",
    "standby",
    "continuous",
    "pair",
    "frometcd",
    "sites",
    "secrets",
    "agentnode",
    "earlierstore",
    "console",
    "roles",
)
LOCAL = (
    "kubectl",
    "pod",
    "process",
    "scale",
    "rolling",
    "tls",
    "emptied",
    "volume",
    "gibibyte",
    "quorum",
    "recovery",
    "budget",
    "operations",
    "orphan",
    "operator",
    "worstday",
    "totalloss",
    "refusals",
    "migration",
    "discovery",
)
SHORT = ("kubectl", "kinds", "pod", "volume", "operations")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--scenario", action="append", default=[], help="the name of an operator scenario; may be repeated")
    parser.addoption("--local", action="store_true", help="run the operator scenarios in local mode")


def scenario_of(item: pytest.Item) -> str:
    """Returns the name of the test's scenario, or '' for other tests."""
    return item.name.split("_")[1] if item.path.parent == Path(__file__).parent and item.path.name != "replay_test.py" else ""


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if unlisted := set(map(scenario_of, items)) - {"", *SCENARIOS, *LOCAL}:
        raise pytest.UsageError(f"add {', '.join(unlisted)} to SCENARIOS in {__file__}")
    available = LOCAL if config.getoption("local") else SCENARIOS
    names = config.getoption("scenario") or [name for name in (SHORT if config.getoption("short") else available) if name in available]
    if unknown := [name for name in names if name not in available]:
        raise pytest.UsageError(f"unknown scenario {', '.join(unknown)}; choose from: {' '.join(available)}")
    order = dict.fromkeys(["", *names, *([] if config.getoption("local") else ["roles"])])
    items[:] = [item for name in order for item in items if scenario_of(item) == name]


@pytest.fixture(scope="session")
def full_run(request: pytest.FixtureRequest) -> bool:
    return set(map(scenario_of, request.session.items)) >= set(SCENARIOS)


@pytest.fixture(scope="session")
def operator(pytestconfig: pytest.Config) -> Iterator[None]:
    # This also keeps a plain `pytest` away from the user's current kubectl context.
    assert os.environ.get("FAIRLEAD_WRITER"), "run the scenarios with ./dev e2e operator"
    if not pytestconfig.getoption("local"):
        install(ROOT / "manifests")
        yield
        return
    with tempfile.TemporaryDirectory() as work, LocalMode(programs.BIN, Path(work)) as local, pytest.MonkeyPatch.context() as patch:
        for name, value in {"KUBECONFIG": str(local.kubeconfig), "KUBECACHEDIR": f"{work}/cache", "no_proxy": "*"}.items():
            patch.setenv(name, value)
        LocalNode(local).replace_real_nodes(patch)
        yield


@pytest.fixture(autouse=True)
def operator_for_scenarios(request: pytest.FixtureRequest) -> None:
    if scenario_of(request.node):
        request.getfixturevalue("operator")

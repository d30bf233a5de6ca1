"""Runs each v2 suite on Fairlead or, with --reference, on etcd. A test file names its suite in SUITE."""

import re
import tempfile
from pathlib import Path
from typing import Any

import pytest
from harness import Cluster
from suites import FAIRLEAD, ExternalSuite, listed_tests, write_server_script
from v2_client import Etcdctl, wait_for_client_urls

REFERENCES = {"python-etcd": ["3.4", "3.5"], "etcd-3.4": ["3.4"], "etcdctl": ["3.5"], "ctdb": ["3.5"]}
SHORT = {"TestSimple", "TestErrors", "Keys", "Users", "WithUsers"}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--reference", action="store_true", help="run the v2 suites on etcd")
    parser.addoption("--run", default="", help="run the v2 test classes and Go tests that match this regular expression")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    servers = REFERENCES[metafunc.module.SUITE] if metafunc.config.getoption("reference") else [FAIRLEAD]
    metafunc.parametrize("server", servers, scope="module")


def pytest_collection_modifyitems(config: pytest.Config, items: list[Any]) -> None:
    try:
        pattern = re.compile(config.getoption("run"))
    except re.error as error:
        config.hook.pytest_collectreport(report=pytest.CollectReport("--run", "failed", f"invalid regular expression: {error}", []))
        items.clear()
    for item in [item for item in items if item.path.parent == Path(__file__).parent]:
        unit = item.cls.__name__.removeprefix("Test") if item.cls else str(item.callspec.params.get("unit", ""))
        if not pattern.search(unit) or (config.getoption("short") and unit and unit not in SHORT):
            items.remove(item)
        elif f"{unit}.{item.originalname}" in listed_tests(item.module.SUITE, item.callspec.params["server"]):
            item.add_marker(pytest.mark.xfail(strict=True, reason="listed in e2e/v2-suites/plan.md"))
    own = [item for item in items if item.path.parent == Path(__file__).parent]
    if own and not any(map(is_expected_to_pass, own)):
        config.hook.pytest_collectreport(report=pytest.CollectReport("selection", "failed", "no test that should pass is selected", []))


def is_expected_to_pass(item: Any) -> bool:
    if item.cls:
        return not item.get_closest_marker("xfail")
    params = item.callspec.params
    if "unit" not in params:  # This only checks the list of known failures.
        return False
    tests = item.module.TESTS[params["module"], params["unit"]] if "module" in params else {params["unit"]}
    return bool(tests - listed_tests(item.module.SUITE, params["server"]))


@pytest.fixture
def external(request: pytest.FixtureRequest, server: str, work: Path, record_property: Any) -> ExternalSuite:
    return ExternalSuite(request.module.SUITE, server, work, record_property)


@pytest.fixture(scope="module", autouse=True)
def network(module_private_network: None) -> None:
    """Some tests configure peer URLs with fixed ports."""


@pytest.fixture(scope="class")
def cluster(request: pytest.FixtureRequest, server: str, module_work: Path) -> Cluster:
    """The tests of a class share a cluster of `size` members."""
    for test in listed_tests(request.module.SUITE, server):
        unit, name = test.split(".")
        assert hasattr(getattr(request.module, f"Test{unit}", None), name), f"e2e/v2-suites/plan.md lists the unknown test {test}"
    work = Path(tempfile.mkdtemp(dir=module_work))
    cluster = Cluster(work, getattr(request.cls, "size", 1), program=write_server_script(work, server)).start()
    for member in cluster:
        wait_for_client_urls(member)
    return cluster


@pytest.fixture
def ctl(work: Path, cluster: Cluster) -> Etcdctl:
    return Etcdctl(work, cluster.endpoints)

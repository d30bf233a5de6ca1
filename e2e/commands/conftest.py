"""Passes each row of e2e/commands/plan.md to its test: the row `member-add` runs test_member_add(lab, LINE...)."""

import inspect
import re
from collections.abc import Generator
from pathlib import Path
from typing import Any

import page
import pytest
from harness import programs
from machines import Lab

pytest.register_assert_rewrite("clusters")
ROWS = {row.name: row for row in page.select([])}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--row", action="append", default=[], help="a row or a section number of e2e/commands/plan.md; may be repeated")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A row with etcdctl or etcdutl also runs with etcd's own client, unless that lacks the command."""
    if "lab" in metafunc.fixturenames:
        row = ROWS[page.row_name(metafunc.function.__name__)]
        text = " ".join(row.lines)
        both = re.search(r"\betcd[cu]tl\b", text) and not re.search(r"\betcdctl (snapshot restore|backup)", text)
        clients = ["etcdctl", "fairleadctl"] if both else ["fairleadctl"]
        metafunc.parametrize(
            ["row", *inspect.signature(metafunc.function).parameters],
            [(row, client, *row.lines) for client in clients],
            indirect=["lab"],
            ids=clients,
        )


def pytest_collection_modifyitems(config: pytest.Config, items: list[Any]) -> None:
    if words := config.getoption("row"):
        rows = page.select(words)
        items[:] = [item for item in items if hasattr(item, "callspec") and item.callspec.params.get("row") in rows]


@pytest.fixture
def lab(request: pytest.FixtureRequest, work: Path, row: page.Row) -> Lab:
    links = {"etcd": programs.FAIRLEAD, "fairlead": programs.FAIRLEAD, "original-etcdctl": programs.etcd("etcdctl")}
    links |= dict.fromkeys(("etcdctl", "etcdutl", "fairleadctl"), programs.FAIRLEADCTL)
    if request.param == "etcdctl":
        v2 = any("ETCDCTL_API=2" in line for line in row.lines)  # etcdctl 3.7 has no v2 commands
        links |= {"etcdctl": programs.etcd("etcdctl", "3.4" if v2 else "3.7"), "etcdutl": programs.etcd("etcdutl")}
    return Lab(work, links)


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: Any) -> None:
    """Runs after a test has passed, and fails it unless it ran every line of its row."""
    if lab := item.funcargs.get("lab"):
        for line in item.funcargs["row"].lines:
            assert any(process.line == line for process in lab.processes), f"the test did not run this line of the page: {line}"


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: Any) -> Generator[None, Any, None]:
    """Replaces the process logs of a failed test with a transcript of its commands."""
    report = (yield).get_result()
    if report.failed and report.when == "call" and (lab := item.funcargs.get("lab")):
        report.sections = [("commands", lab.transcript())]

"""Selects the tests of examples/ by group or file, and checks that each test runs the files that it declares."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import Member
from sandbox import BUILT, Sandbox


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--example", action="append", default=[], help="a group number, or part of the name of a test or an example file")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "example(group, *files): the test belongs to this group and runs exactly these files of examples/")


def pytest_collection_modifyitems(config: pytest.Config, items: list[Any]) -> None:
    def matches(name: str, item: Any) -> bool:
        group, *files = item.get_closest_marker("example").args
        return int(name) == group if name.isdigit() else any(name in text for text in (item.name, *files))

    if names := config.getoption("example"):
        items[:] = [item for item in items if any(matches(name, item) for name in names)]
    if unknown := [name for name in names if not any(matches(name, item) for item in items)]:
        message = f"no test matches {', '.join(unknown)}; ./dev test examples --list prints the tests"
        config.hook.pytest_collectreport(report=pytest.CollectReport("test selection", "failed", message, []))
        items.clear()


@pytest.fixture
def sandbox(work: Path, member: Member) -> Iterator[Sandbox]:
    assert (BUILT / "venv").exists() and (BUILT / "subscribe").exists(), "run ./dev test examples once to build the examples"
    sandbox = Sandbox(work, member)
    yield sandbox
    for gate in sandbox.gates:
        gate.open()


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: Any) -> None:
    """Runs after a test has passed."""
    if sandbox := item.funcargs.get("sandbox"):
        assert sandbox.used == set(item.get_closest_marker("example").args[1:])

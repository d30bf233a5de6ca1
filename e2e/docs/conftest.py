"""Fixtures for the examples in the manual."""

import os
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import programs
from hosts import Site
from steps import Shell


@pytest.fixture
def shell(work: Path, private_network: None) -> Shell:
    """A terminal in an empty directory of this machine, with Fairlead's programs in PATH and all ports free."""
    (work / "home").mkdir()
    return Shell(work, ["env", f"--chdir={work / 'home'}"], work / "terminal", {"PATH": f"{programs.BIN}:{os.environ['PATH']}"})


@pytest.fixture
def site(work: Path, private_network: None) -> Iterator[Site]:
    site = Site(work)
    yield site
    site.close()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if report.failed and (site := getattr(item, "funcargs", {}).get("site")):
        report.sections += [(f"journal of {name}", host.journal()) for name, host in site.hosts.items()]

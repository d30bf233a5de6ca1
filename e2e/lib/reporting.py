"""A pytest plugin for ./dev: selects tests with --short and --name, and prints the results in the format of the shell tests."""

import re
from collections.abc import Iterator

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--short", action="store_true", help="deselect the tests marked `long` and shorten others")
    parser.addoption("--name", action="append", default=[], help="run the tests whose FILE::NAME contains this text; may be repeated")
    parser.addoption("--score", action="store_true", help='print one line for each test, then "N passed, N failed"')


def _matches(name: str, item: pytest.Item) -> bool:
    return re.sub("[- ]", "_", name) in re.sub("[- ]", "_", f"{item.path.name}::{item.nodeid.partition('::')[2]}")


def pytest_collection_modifyitems(session: pytest.Session, config: pytest.Config, items: list[pytest.Item]) -> None:
    names = config.getoption("name")
    selected = [item for item in items if not (config.getoption("short") and item.get_closest_marker("long"))]
    for name in names:
        if not any(_matches(name, item) for item in selected):
            # xdist forwards a collection error from its workers, but not a UsageError.
            message = f"no test name contains {name!r}; --collect-only lists the tests"
            config.hook.pytest_collectreport(report=pytest.CollectReport("test selection", "failed", message, []))
    selected = [item for item in selected if not names or any(_matches(name, item) for name in names)]
    config.hook.pytest_deselected(items=list(set(items) - set(selected)))
    items[:] = [] if session.testsfailed else selected


class Score:
    """Replaces pytest's progress output and summary."""

    def __init__(self) -> None:
        self.passed: dict[str, float] = {}
        self.failed: set[str] = set()

    def fail(self, name: str, details: str) -> None:
        self.failed.add(name)
        print(f"   FAIL  {name}", *details.splitlines(), sep="\n   | ", flush=True)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self.fail(report.nodeid, report.longreprtext)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        name = report.nodeid.removeprefix("e2e/")
        if report.failed:
            self.fail(name, report.longreprtext + "".join(f"\n--- {title}\n{text}" for title, text in report.sections))
        elif report.skipped:
            print(f"   skip  {name}: {report.longrepr[2] if isinstance(report.longrepr, tuple) else 'expected failure'}", flush=True)
        elif report.when == "call":
            self.passed[name] = report.duration
        elif report.when == "teardown" and name in self.passed:
            notes = "".join(f", {key}: {value}" for key, value in report.user_properties)
            print(f"   ok    {name} ({self.passed[name]:.1f} s{notes})", flush=True)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self) -> tuple[str, str, str]:
        return "", "", ""

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_sessionfinish(self, exitstatus: int) -> Iterator[None]:
        yield
        if exitstatus and not self.failed:
            self.fail("pytest", "no test was selected" if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED else f"exit code {exitstatus:d}")
        print(f"{len(self.passed.keys() - self.failed)} passed, {len(self.failed)} failed", flush=True)


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("score") and not hasattr(config, "workerinput"):
        config.option.verbose = -1 if config.option.collectonly else -2
        config.option.no_summary = True
        config.pluginmanager.register(Score())

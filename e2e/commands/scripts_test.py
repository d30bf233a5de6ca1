"""Sections 5 and 6: rows whose line runs another test suite."""

import os
import signal

import page
import pytest
from harness import ROOT, Process


def rows_of(section):
    return pytest.mark.parametrize("row", [row for row in page.read() if row.section == section], ids=lambda row: row.name)


def run_script(work, line, seconds):
    # The script's children are not killed afterwards, because it may leave a Kubernetes for the next row.
    script = Process(work / "script.log", "bash", "-c", line, cwd=ROOT, env=os.environ, group=True).spawn()
    try:
        code = script.wait(seconds)
    finally:
        if script.running():
            script.stop(signal.SIGINT, 60)
        script.group = False
        print(*script.lines()[-150:], sep="\n")
    assert code == 0, f"{line}: exit code {code}"


@pytest.fixture(scope="module")
def kubernetes_cleanup(module_work):
    yield
    run_script(module_work, "e2e/commands/containers/run --end", 600)


@rows_of(page.EXAMPLES)
def test_example(work, row):
    run_script(work, row.lines[0], 900)


@rows_of(page.CONTAINERS)
def test_containers(kubernetes_cleanup, work, row):
    """These rows share one Kubernetes, so they cannot run in parallel."""
    run_script(work, row.lines[0], 3600)

"""Changes a copy of the page or of a test, and checks that the change is detected."""

import shutil
import sys

import page
import pytest
from harness import ROOT, programs, run

PAGE, TESTS = "e2e/commands/plan.md", "e2e/commands/test_v2.py"
(CACHE_ROW,) = page.select(["example-cache"])


def copy_with_change(work, file, old, new):
    for path in [ROOT / PAGE, ROOT / "pytest.ini", ROOT / "conftest.py", *ROOT.glob("e2e/lib/*.py"), *ROOT.glob("e2e/commands/*.py")]:
        copy = work / path.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, copy)
    text = (work / file).read_text()
    assert old in text
    (work / file).write_text(text.replace(old, new, 1))


@pytest.mark.parametrize(
    "file, old, new, rows, expected",
    [
        pytest.param(
            PAGE,
            "get x --rev=2`",
            "get x --rev=3`",
            ["revision", "v2-set"],
            [
                "FAIL  commands/test_v3.py::test_revision",
                r"'x\nnew\n' ==",
                "ok    commands/test_v2.py::test_v2_set[",
                "1 passed, 2 failed\n",
            ],
            id="changed line",
        ),
        pytest.param(
            TESTS,
            "assert_response(done, 201,",
            "assert_response(done, 200,",
            ["v2-set"],
            ["FAIL  commands/test_v2.py::test_v2_set[", "0 passed, 1 failed\n"],
            id="wrong expectation",
        ),
        pytest.param(
            TESTS,
            "here.run(health)",
            "here.run('curl 127.0.0.1:2379/health')",
            ["version-health"],
            ["did not run this line of the page: curl http://127.0.0.1:2379/health"],
            id="unused line",
        ),
        pytest.param(
            PAGE,
            CACHE_ROW.lines[0],
            "echo broken; exit 3",
            ["example-cache"],
            ["FAIL  commands/scripts_test.py::test_example[example-cache]", "| broken", "exit code 3"],
            id="failing script",
        ),
        # The copy lacks containers/run, so the cleanup fails.
        pytest.param(
            PAGE,
            "`e2e/commands/containers/run probes`",
            "`true`",
            ["probes"],
            ["FAIL  commands/scripts_test.py::test_containers[probes]", "run --end: exit code 127"],
            id="failing cleanup",
        ),
    ],
)
def test_row_fails(work, file, old, new, rows, expected):
    copy_with_change(work, file, old, new)
    output = run(
        sys.executable,
        "-B",
        "-m",
        "pytest",
        "--score",
        "e2e/commands",
        *(f"--row={row}" for row in rows),
        cwd=work,
        code=1,
        env={"FAIRLEAD_BIN": programs.BIN, "ETCD_BIN": programs.etcd().parent},
    ).stdout
    for part in expected:
        assert part in output, output


@pytest.mark.parametrize(
    "old, new, message",
    [
        pytest.param("| txn |", "| other |", "row other has no test; the test of txn has no row", id="renamed row"),
        pytest.param("`etcdctl txn -i`", "`etcdctl txn -i`<br>`true`", "has 2 lines, and its test takes 1", id="extra line"),
    ],
)
def test_page_and_tests_must_match(work, old, new, message):
    copy_with_change(work, PAGE, old, new)
    assert message in run(sys.executable, work / "e2e/commands/page.py", code=1).stderr


def test_misspelled_row_gets_a_suggestion():
    assert "did you mean 'member-add'?" in run(sys.executable, page.__file__, "member-ad", code=1).stderr

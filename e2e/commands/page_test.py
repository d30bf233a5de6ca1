#!/usr/bin/env python3
"""The runner notices a page and tests that disagree, and a line whose answer is not the expected one."""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs/commands.md"


def run_changed(name, old, new, *rows):
    """The runner in a copy of its files and the page, with one change."""
    with tempfile.TemporaryDirectory() as root:
        for file in [PAGE, *HERE.glob("*.py")]:
            copy = pathlib.Path(root, file.relative_to(HERE.parents[1]))
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)
            if file.name == name:
                assert old in file.read_text(), old
                copy.write_text(file.read_text().replace(old, new, 1))
        done = subprocess.run([sys.executable, f"{root}/e2e/commands/run.py", *rows], capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


class RunnerTest(unittest.TestCase):
    def expect(self, result, code, *parts):
        self.assertEqual(result[0], code, result[1])
        for part in parts:
            self.assertIn(part, result[1])

    def test_the_line_of_the_page_is_the_line_that_runs(self):
        self.expect(run_changed("commands.md", "get x --rev=2`", "get x --rev=3`", "revision", "v2-set"), 1,
                    "FAIL  4 revision", r"but got 'x\nnew\n'", "ok    3 v2-set", "1 passed, 1 failed\n")

    def test_a_wrong_expectation(self):
        self.expect(run_changed("test_v2.py", "answers(done, 201,", "answers(done, 200,", "v2-set"), 1, "0 passed, 1 failed\n")

    def test_a_line_that_no_test_runs(self):
        self.expect(run_changed("test_v2.py", "here.run(health)", "here.run('curl 127.0.0.1:2379/health')", "version-health"), 1,
                    "the test runs this line of the page: curl http://127.0.0.1:2379/health")

    def test_a_row_without_a_test_and_a_test_without_a_row(self):
        self.expect(run_changed("commands.md", "| txn |", "| other |"), 2, "row other has no test", "the test of txn has no row")

    def test_a_line_too_many(self):
        self.expect(run_changed("commands.md", "`etcdctl txn -i`", "`etcdctl txn -i`<br>`true`"), 2, "has 2 lines, and its test takes 1")

    def test_a_script_that_fails(self):
        self.expect(run_changed("commands.md", "`e2e/examples/run.py 8`", "`echo broken; exit 3`", "example-cache"), 1,
                    "FAIL  5 example-cache", "| broken", "| exit code 3")

    def test_containers_that_cannot_be_ended(self):  # the copy has no such script
        self.expect(run_changed("commands.md", "`e2e/commands/containers/run probes`", "`true`", "probes"), 1,
                    "ok    6 probes", "FAIL  6 e2e/commands/containers/run --end", "1 passed, 1 failed\n")

    def test_a_misspelled_row(self):
        self.expect(run_changed("", "", "", "member-ad"), 2, "did you mean 'member-add'?")


if __name__ == "__main__":
    unittest.main()

"""Tests which files the formatting check rejects, and which files it rewrites."""

import os
import subprocess

import new_files
import pytest


@pytest.mark.parametrize("suffix, before, after", [("cc", "int  a ;\n", "int a;\n"), ("py", "a=( 1 )\n", "a = 1\n")])
def test_only_new_files_are_checked_and_rewritten(repo, suffix, before, after):
    repo.write(f"old.{suffix}", before)
    since = repo.commit()
    repo.write(f"new.{suffix}", before)

    def run(*options):
        command = [os.environ["LINT_PYTHON"], "-B", new_files.HERE / "formatting.py", "--root", repo.root, "--since", since, *options]
        command += ["--cache", repo.root / ".git/formatted"]
        return subprocess.run(command, capture_output=True, text=True)

    result = run()
    assert (result.returncode, result.stdout) == (1, f"new.{suffix}: not formatted; run ./dev fmt\n1 files need formatting\n")
    assert (repo.root / f"new.{suffix}").read_text() == before

    assert run("--write").returncode == 0
    assert (repo.root / f"new.{suffix}").read_text() == after
    assert (repo.root / f"old.{suffix}").read_text() == before
    assert run().returncode == 0

    repo.write(f"new.{suffix}", before)
    assert [run().returncode for _ in range(2)] == [1, 1], "the cache must hide neither a change nor an earlier finding"

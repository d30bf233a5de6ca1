"""A temporary git repository for the tests of the checks."""

import pathlib

import new_files
import pytest


class Repository:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.git("init", "-q")

    def git(self, *args: str) -> str:
        return new_files.git(self.root, "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false", *args)

    def write(self, name: str, text: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def commit(self) -> str:
        self.git("add", "-A")
        self.git("commit", "-q", "-m", "x")
        return self.git("rev-parse", "HEAD").strip()


@pytest.fixture
def repo(tmp_path: pathlib.Path) -> Repository:
    return Repository(tmp_path)

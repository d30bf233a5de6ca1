"""Checks the files of examples/ without running them."""

import importlib
import re

import pytest
from harness import ROOT
from sandbox import EXAMPLES

SUPPORT_FILES = {"README.md", "CMakeLists.txt", "go.mod", "go.sum"}
CODE_LINES_MAX, COMMENT_LINES_MAX, COLUMNS_MAX = 60, 12, 140
OPENING_COMMENT = re.compile(r'(#!.*\n)?(""".*\n(.*\n)*?"""\n|((#|//)( .*|\t.*)?\n)+)')


def files():
    names = {str(path.relative_to(EXAMPLES)) for path in EXAMPLES.rglob("*") if path.is_file() and "__pycache__" not in path.parts}
    return names - SUPPORT_FILES


@pytest.mark.example(0)
def test_every_file_is_run_by_a_test_and_listed():
    modules = [importlib.import_module(path.stem) for path in ROOT.glob("e2e/examples/test_*.py")]
    marks = [mark for module in modules for name, test in vars(module).items() if name.startswith("test_") for mark in test.pytestmark]
    tested = {file for mark in marks if mark.name == "example" for file in mark.args[1:]}
    assert files() == tested, files() ^ tested
    listed = set(re.findall(r"^\|.*?\]\((\w+/[\w.]+)\)", (EXAMPLES / "README.md").read_text(), re.M))
    assert files() == listed, files() ^ listed


@pytest.mark.example(0)
def test_every_file_fits_a_screen_and_explains_the_usual_mistake():
    for name in files():
        text = (EXAMPLES / name).read_text()
        comment = OPENING_COMMENT.match(text)[0]
        assert "usual mistake" in re.sub(r"\n(#|//)? ?", " ", comment), name
        assert comment.count("\n") <= COMMENT_LINES_MAX, name
        assert text.removeprefix(comment).lstrip("\n").count("\n") <= CODE_LINES_MAX, name
        assert max(len(line.expandtabs(4)) for line in text.splitlines()) <= COLUMNS_MAX, name
        assert re.search(r"ENDPOINT(.|\n)*localhost:2379", text), name


@pytest.mark.example(0)
def test_the_go_client_is_that_of_the_other_tests():
    def versions(path):
        return set(re.findall(r"(\S+ v\d\S+)", path.read_text()))

    assert versions(EXAMPLES / "go.mod") <= versions(ROOT / "e2e/go.mod")

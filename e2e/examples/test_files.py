"""Checks the files of examples/ without running them."""
import re

from stage import CASES, EXAMPLES, ROOT, example

NO_EXAMPLES = {"README.md", "CMakeLists.txt", "go.mod", "go.sum"}
CODE_LINES_MAX, COMMENT_LINES_MAX, COLUMNS_MAX = 60, 12, 140
OPENING_COMMENT = re.compile(r'(#!.*\n)?(""".*\n(.*\n)*?"""\n|((#|//)( .*|\t.*)?\n)+)')


def files():
    names = {str(path.relative_to(EXAMPLES)) for path in EXAMPLES.rglob("*") if path.is_file() and "__pycache__" not in path.parts}
    return names - NO_EXAMPLES


@example(0)
def every_file_is_run_by_a_test_and_listed(_):
    tested = {file for case in CASES for file in case.files}
    assert files() == tested, files() ^ tested
    listed = set(re.findall(r"^\|.*?\]\((\w+/[\w.]+)\)", (EXAMPLES / "README.md").read_text(), re.M))
    assert files() == listed, files() ^ listed


@example(0)
def every_file_fits_a_screen_and_teaches(_):
    for name in files():
        text = (EXAMPLES / name).read_text()
        comment = OPENING_COMMENT.match(text)[0]
        assert "usual mistake" in re.sub(r"\n(#|//)? ?", " ", comment), name
        assert comment.count("\n") <= COMMENT_LINES_MAX, name
        assert text.count("\n") - comment.count("\n") <= CODE_LINES_MAX, name
        assert max(len(line.expandtabs(4)) for line in text.splitlines()) <= COLUMNS_MAX, name
        assert re.search(r"ENDPOINT(.|\n)*localhost:2379", text), name


@example(0)
def the_go_client_is_that_of_the_other_tests(_):
    def versions(path):
        return set(re.findall(r"(\S+ v\d\S+)", path.read_text()))

    assert versions(EXAMPLES / "go.mod") <= versions(ROOT / "e2e/go.mod")

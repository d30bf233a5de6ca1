"""page.py [ROW...]: parses e2e/commands/plan.md, checks it against the tests, and prints the section of each selected row."""

import ast
import dataclasses
import difflib
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADING = re.compile(r"## (\d+)\. ")
HEAD = ("| row | lines | what happens |", "|---|---|---|")
EXAMPLES, CONTAINERS = 5, 6  # The rows of these sections have one line, which runs another test suite.


class PageError(Exception):
    """The page is malformed, or does not fit the tests."""


@dataclasses.dataclass(frozen=True)
class Row:
    section: int
    name: str
    lines: tuple[str, ...]

    @property
    def is_script(self) -> bool:
        return self.section in (EXAMPLES, CONTAINERS)


def parse_row(section: int, text: str) -> Row:
    cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", text)[1:-1]]
    if len(cells) != 3 or not re.fullmatch(r"[a-z][a-z0-9-]*", cells[0]) or not cells[2]:
        raise PageError(f"expected '| name | lines | what happens |', not: {text}")
    spans = cells[1].split("<br>")
    if not all(re.fullmatch(r"`[^`]+`", span) for span in spans):
        raise PageError(f"row {cells[0]}: the second column has only lines in backticks, separated by <br>")
    return Row(section, cells[0], tuple(span[1:-1].replace("\\|", "|") for span in spans))


def read() -> list[Row]:
    """Every table below a numbered heading consists of rows."""
    rows: list[Row] = []
    section = 0
    for line in (ROOT / "e2e/commands/plan.md").read_text().splitlines():
        if line.startswith("## "):
            numbered = HEADING.match(line)
            section = int(numbered[1]) if numbered else 0
        elif section and line.startswith("|") and line not in HEAD:
            row = parse_row(section, line)
            if any(row.name == other.name for other in rows):
                raise PageError(f"two rows have the name {row.name}")
            rows.append(row)
    return rows


def row_name(test: str) -> str:
    return test.removeprefix("test_").replace("_", "-")


def check_tests(rows: list[Row]) -> None:
    """Checks that each row has one test with a parameter for each line, and that each test has a row."""
    parameters: dict[str, int] = {}
    for file in ROOT.glob("e2e/commands/test_*.py"):
        for node in ast.parse(file.read_text()).body:
            if isinstance(node, ast.FunctionDef) and node.name.startswith("test_"):
                if row_name(node.name) in parameters:
                    raise PageError(f"two tests have the name {node.name}")
                parameters[row_name(node.name)] = len(node.args.args) - 1
    errors = []
    for row in rows:
        count = 1 if row.is_script else parameters.pop(row.name, None)
        if count is None:
            errors.append(f"row {row.name} has no test")
        elif count != len(row.lines):
            errors.append(f"row {row.name} has {len(row.lines)} lines, and its test takes {count}")
    errors += [f"the test of {name} has no row" for name in sorted(parameters)]
    if errors:
        raise PageError("; ".join(errors))


def select(words: list[str]) -> list[Row]:
    """Returns the rows with these names or section numbers, or all rows if `words` is empty."""
    rows = read()
    check_tests(rows)
    known = [row.name for row in rows] + [str(row.section) for row in rows]
    for word in words:
        if word not in known:
            near = difflib.get_close_matches(word, known, 1)
            raise PageError(f"no row or section is called '{word}'" + (f"; did you mean '{near[0]}'?" if near else ""))
    return [row for row in rows if not words or row.name in words or str(row.section) in words]


if __name__ == "__main__":
    try:
        print(*(row.section for row in select(sys.argv[1:])))
    except PageError as error:
        sys.exit(f"e2e/commands/plan.md: {error}")

"""Parses the tables of docs/commands.md."""
import dataclasses
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADING = re.compile(r"## (\d+)\. ")
HEAD = ("| row | lines | what happens |", "|---|---|---|")


class PageError(Exception):
    """The page is malformed, or does not fit the tests."""


@dataclasses.dataclass(frozen=True)
class Row:
    section: int
    name: str
    lines: tuple[str, ...]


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
    for line in (ROOT / "docs/commands.md").read_text().splitlines():
        if line.startswith("## "):
            numbered = HEADING.match(line)
            section = int(numbered[1]) if numbered else 0
        elif section and line.startswith("|") and line not in HEAD:
            row = parse_row(section, line)
            if any(row.name == other.name for other in rows):
                raise PageError(f"two rows have the name {row.name}")
            rows.append(row)
    return rows

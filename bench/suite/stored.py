"""report.json: the rows of all rounds, and for each part when, at which commit and with which servers it was measured."""

import json
import pathlib
from collections.abc import Sequence
from typing import Any

from figures import Row
from parts import PARTS, part_of

Report = dict[str, Any]


def empty() -> Report:
    return {"parts": {}, "rows": [], "duets": []}


def read(directory: pathlib.Path) -> Report:
    path = directory / "report.json"
    return dict(json.loads(path.read_text())) if path.exists() else empty()


def merge(report: Report, part: str, facts: Row, rows: Sequence[Row], duets: Sequence[Row]) -> Report:
    """Replaces one part. If nothing could be measured, its earlier results stay."""
    if not (rows or duets) and part in report["parts"]:
        return report
    parts = {**report["parts"], part: facts}
    kept = {key: [row for row in report[key] if part_of(row["scenario"]) != part] for key in ("rows", "duets")}
    return {
        "parts": {name: parts[name] for name in PARTS if name in parts},
        "rows": [*kept["rows"], *rows],
        "duets": [*kept["duets"], *duets],
    }


def write(directory: pathlib.Path, report: Report) -> None:
    """Writes one line for each row."""
    rows, duets = (",\n".join(map(json.dumps, report[key])) for key in ("rows", "duets"))
    directory.mkdir(parents=True, exist_ok=True)
    temporary = directory / "report.json.new"
    temporary.write_text(f'{{"parts": {json.dumps(report["parts"], indent=1)},\n"rows": [\n{rows}],\n"duets": [{duets}]}}\n')
    temporary.replace(directory / "report.json")

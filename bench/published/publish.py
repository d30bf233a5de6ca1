"""Measures the figures of docs/performance/report.md, and writes that page, its charts and the figures of the README.

The results are saved after each part. A part with errors is not saved, and the other parts still run.
The checkout must have no uncommitted changes, except to the published files.
"""

import argparse
import datetime
import json
import os
import signal
import sys
import time
from pathlib import Path

import page
from cluster import BenchError, file_system_of, harness, machine, version_of
from figures import LATENCY_MAX_MS, PLACE, THEM, US, Row
from measurements import PARTS
from runner import Runner, say

ROOT = harness.ROOT
PUBLISHED = (ROOT / page.PAGE).parent
GENERATED = ["README.md", *(f"docs/performance/{name}" for name in ("report.json", "report.md", *page.CHARTS))]
ROUNDS = 5


def parse_arguments(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench publish", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--only", action="append", choices=PARTS, help="measure only this part and keep the others; may be repeated")
    add("--quick", action="store_true", help="check the benchmark itself with one small round, and write to DIR/published")
    add("--render", action="store_true", help="measure nothing, and write the files again from report.json")
    add("--dir", type=Path, default=ROOT / "build/bench", help="directory for the members' data")
    options = parser.parse_args(arguments)
    options.dir = options.dir.resolve()
    options.out = options.dir / "published" if options.quick else PUBLISHED
    return options


def check_source(root: Path) -> str:
    """Returns the commit of the checkout. Raises BenchError unless the checkout is clean and the programs were built from it."""
    excluded = [f":(exclude){name}" for name in GENERATED]
    if changes := harness.run("git", "status", "--porcelain", "--untracked-files=all", "--", ".", *excluded, cwd=root).stdout:
        raise BenchError(f"published figures need a clean checkout; commit or remove these changes:\n{changes.rstrip()}")
    commit = str(harness.run("git", "rev-parse", "HEAD", cwd=root).stdout.strip())
    # The server does not contain its commit, so ./dev bench publish names the one from which it has just built the programs.
    if os.environ.get("FAIRLEAD_SERVER") or os.environ.get("FAIRLEAD_BUILT_FROM") != commit:
        raise BenchError("the server was not built from the current commit; run ./dev bench publish without FAIRLEAD_SERVER")
    return commit


def errors_of(part: str, rows: list[Row]) -> list[str]:
    errors = [f"{row['contender']} had {row['errors']:.0f} failed requests in {row['scenario']}" for row in rows if row.get("errors")]
    for figure in (figure for figure in page.FIGURES if figure.part == part):
        fairlead, etcd = figure.rounds(rows).values()
        if not fairlead or len(fairlead) != len(etcd) or min(figure.center(fairlead), figure.center(etcd)) <= 0:
            errors.append(f"rounds are missing or empty: {figure.label}")
        elif figure.column == "p50_ms" and max(*fairlead, *etcd) >= LATENCY_MAX_MS:
            errors.append(f"a round reached the load generator's measuring limit: {figure.label}")
    return errors


def measure(part: str, options: argparse.Namespace) -> tuple[Row, list[Row]]:
    """Returns the facts and the rows of a part. Raises BenchError if it had errors."""
    servers = {US: harness.programs.FAIRLEAD, THEM: harness.programs.etcd()}
    settings = PARTS[part].settings | (PARTS[part].quick if options.quick else {})
    rounds = 1 if options.quick else ROUNDS
    facts = {
        "when": datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%d %H:%M UTC"),
        US: version_of(servers[US]).split()[0],
        THEM: harness.run(servers[THEM], "--version").stdout.split()[2],
        "machine": machine(options.dir),
        "cpus": len(os.sched_getaffinity(0)),
        "load_average": round(os.getloadavg()[0], 1),
        "rounds": rounds,
        "settings": settings,
    }
    runner = Runner(
        argparse.Namespace(**{"dir": options.dir, "rounds": rounds, "scenario": None, "baseline": None, **settings}),
        {"load": str(harness.programs.BIN / "fairlead-bench"), "etcdctl": str(harness.programs.etcd("etcdctl"))},
    )
    contenders = [{"name": name, "program": str(path), "flags": ["--quota-backend-bytes", 8 << 30]} for name, path in servers.items()]
    with runner.attempt(f"the part {part}"):
        PARTS[part].measure(runner, contenders, rounds)
    if errors := runner.failures or errors_of(part, runner.rows):
        raise BenchError("; ".join(errors))
    return facts, runner.rows


def read(directory: Path) -> page.Stored:
    path = directory / "report.json"
    return dict(json.loads(path.read_text())) if path.exists() else {"parts": {}, "rows": []}


def save(directory: Path, part: str, facts: Row, rows: list[Row]) -> None:
    """Replaces one part in report.json, which has one line for each row."""
    stored = read(directory)
    parts = json.dumps(stored["parts"] | {part: facts}, indent=1)
    rows = [row for row in stored["rows"] if row["part"] != part] + [{**row, "part": part} for row in rows]
    directory.mkdir(parents=True, exist_ok=True)
    temporary = directory / "report.json.new"
    temporary.write_text(f'{{"parts": {parts},\n"rows": [\n' + ",\n".join(map(json.dumps, rows)) + "]}\n")
    temporary.replace(directory / "report.json")


def generated(directory: Path) -> dict[Path, str]:
    """Returns the text of each generated file. Nothing is generated until every part has been measured."""
    results = page.Results(read(directory))
    if set(PARTS) - set(results.parts):
        return {}
    texts, block = {directory / name: text for name, text in page.files(results).items()}, page.readme_block(results)
    if directory != PUBLISHED:
        return texts | {directory / "readme-figures.md": block}
    readme, places = PLACE.subn(lambda match: match[1] + block + match[2], (ROOT / "README.md").read_text())
    if places != 1:
        raise BenchError(f"README.md has {places} places for the figures, not one")
    return texts | {ROOT / "README.md": readme}


def render(directory: Path) -> None:
    for path, text in generated(directory).items():
        path.write_text(text)


def main(options: argparse.Namespace) -> int:
    if options.render:
        render(options.out)
        return 0
    commit = "" if options.quick else check_source(ROOT)
    options.dir.mkdir(parents=True, exist_ok=True)
    if file_system_of(options.dir) in ("tmpfs", "ramfs"):
        raise BenchError(f"{options.dir} is in memory, where fsync costs nothing; set --dir")
    if os.getloadavg()[0] > len(os.sched_getaffinity(0)) / 2:
        say(f"warning: the load average is {os.getloadavg()[0]:.1f}; other work on this machine distorts the figures")
    failed = []
    for part in options.only or PARTS:
        say(part)
        start = time.monotonic()
        try:
            facts, rows = measure(part, options)
        except BenchError as error:
            say(f"{part} was not saved: {error}")
            failed.append(part)
            continue
        if not options.quick:
            check_source(ROOT)  # The checkout may have changed during the part.
        save(options.out, part, {"commit": commit, **facts}, rows)
        render(options.out)
        say(f"{part} was saved after {time.monotonic() - start:.0f} s")
    print(f"The results are in {options.out}.")
    if failed:
        print("Repeat the parts that failed with " + " ".join(f"--only {part}" for part in failed))
    return 1 if failed else 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # This stops the members and deletes their data.
    try:
        sys.exit(main(parse_arguments(sys.argv[1:])))
    except BenchError as error:
        sys.exit(f"bench: {error}")

#!/usr/bin/env python3
"""run.py [--short | ROW ...]: runs the rows of docs/commands.md. Prints a line for each, the log of a failed one, and a score.

A ROW is a name or the number of a section. --short selects sections 1 to 4.
FAIRLEAD_BIN is the folder of our programs, ETCD_BIN that of etcd's, ETCD34_BIN that of etcdctl 3.4.
"""
import argparse
import concurrent.futures
import contextlib
import difflib
import inspect
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.dont_write_bytecode = True
import one_row  # noqa: E402
import page  # noqa: E402
from page import ROOT, PageError, Row  # noqa: E402

EXAMPLES, CONTAINERS = 5, 6  # sections whose line is a script of the checkout
END_CONTAINERS = "e2e/commands/containers/run --end"
SIDE_BY_SIDE = 6  # rows mostly wait
SECONDS_MAX = {EXAMPLES: 900, CONTAINERS: 3600}
ROW_SECONDS_MAX = 600
LOG_LINES_MAX = 150
# Rows that wait for a TTL begin first.
WAITING = ("v2-directory-ttl", "lease", "lease-keep-alive", "grpc-proxy-leases", "proxy")


def in_lab(row: Row) -> bool:
    return row.section not in (EXAMPLES, CONTAINERS)


def check_agreement(rows: list[Row], tests: dict[str, one_row.Test]) -> None:
    wrong = [f"the test of {name} has no row" for name in sorted(tests.keys() - {row.name for row in rows if in_lab(row)})]
    for row in rows:
        if not in_lab(row):
            if len(row.lines) != 1:
                wrong.append(f"row {row.name} has one line, which calls its test")
        elif row.name not in tests:
            wrong.append(f"row {row.name} has no test")
        elif (taken := len(inspect.signature(tests[row.name]).parameters) - 1) != len(row.lines):
            wrong.append(f"row {row.name} has {len(row.lines)} lines, and its test takes {taken}")
    if wrong:
        raise PageError("; ".join(wrong))


def select(rows: list[Row], words: list[str]) -> list[Row]:
    known = [row.name for row in rows] + [str(row.section) for row in rows]
    for word in words:
        if word not in known:
            near = difflib.get_close_matches(word, known, 1)
            raise PageError(f"no row or section is called '{word}'" + (f"; did you mean '{near[0]}'?" if near else ""))
    return [row for row in rows if not words or row.name in words or str(row.section) in words]


def clients(row: Row) -> list[str]:
    """Rows with etcdctl or etcdutl run twice, unless the original lacks what they use."""
    text = " ".join(row.lines)
    both = in_lab(row) and re.search(r"\betcd[cu]tl\b", text) and not re.search(r"\betcdctl (snapshot restore|backup)", text)
    return ["original", "ours"] if both else ["ours"]


class Runner:
    def __init__(self) -> None:
        self.running: dict[subprocess.Popen[bytes], signal.Signals] = {}  # with the signal that ends each
        self.lock = threading.Lock()
        self.interrupted = False

    def execute(self, command: list[str], seconds: int, ending: signal.Signals) -> str | None:
        """None, or the log of a failure."""
        # A file, not a pipe: a script may leave a cluster for the next row.
        with tempfile.TemporaryFile("w+", errors="replace") as log:
            with self.lock:
                if self.interrupted:
                    return "interrupted"
                child = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
                self.running[child] = ending
            try:
                child.wait(seconds)
                last = "" if ending == signal.SIGKILL else f"exit code {child.returncode}"
            except subprocess.TimeoutExpired:
                end(child, ending)
                last = f"no end after {seconds} s"
            with self.lock:
                del self.running[child]
            log.seek(0)
            return None if child.returncode == 0 and "no end" not in last else log.read() + last

    def run(self, row: Row, client: str) -> tuple[float, str | None]:
        began = time.monotonic()
        if in_lab(row):
            with tempfile.TemporaryDirectory(prefix="fairlead-commands-") as folder:
                user = [] if os.geteuid() == 0 else ["--map-root-user"]
                # unshare ignores SIGTERM. Its death takes the first process of the namespace along, and so all others.
                isolate = ["setpriv", "--pdeathsig", "KILL", "unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]
                test = [sys.executable, "-B", one_row.__file__, row.name, client, folder]
                log = self.execute(isolate + test, ROW_SECONDS_MAX, signal.SIGKILL)
        else:
            log = self.execute(["bash", "-c", row.lines[0]], SECONDS_MAX[row.section], signal.SIGINT)
        return time.monotonic() - began, log

    def interrupt(self) -> None:
        with self.lock:
            self.interrupted = True
            running = dict(self.running)
        for child, ending in running.items():
            end(child, ending)


def end(child: subprocess.Popen[bytes], ending: signal.Signals) -> None:
    for number in (ending, signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(child.pid, number)
            child.wait(60)
            return


def report(row: Row, results: dict[str, tuple[float, str | None]]) -> bool:
    logs = {client: log for client, (_, log) in results.items() if log is not None}
    both = ", the original client and ours" if len(results) > 1 else ""
    print(f"   {'FAIL' if logs else 'ok  '}  {row.section} {row.name} ({max(seconds for seconds, _ in results.values()):.0f} s{both})")
    for client, log in logs.items():
        lines = log.splitlines()[-LOG_LINES_MAX:]
        for line in [f"with {'our' if client == 'ours' else 'the original'} client:", *lines] if both else lines:
            print(f"   | {line}")
    sys.stdout.flush()
    return not logs


def run_rows(runner: Runner, rows: list[Row]) -> int:
    """Returns how many passed. The rows of containers share one Kubernetes: they come last, one at a time."""
    containers = [row for row in rows if row.section == CONTAINERS]
    others = [row for row in rows if row not in containers]
    with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool, concurrent.futures.ThreadPoolExecutor(len(WAITING) * 2) as waiting:
        try:
            started = {row: {client: (waiting if row.name in WAITING else pool).submit(runner.run, row, client) for client in clients(row)}
                       for row in others}
            passed = sum(report(row, {client: result.result() for client, result in started[row].items()}) for row in others)
            return passed + sum(report(row, {"ours": pool.submit(runner.run, row, "ours").result()}) for row in containers)
        finally:
            runner.interrupt()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW")
    parser.add_argument("--short", action="store_true")
    parser.add_argument("--sections", action="store_true", help="only print the sections of the selected rows")
    arguments = parser.parse_args()
    if arguments.short and arguments.rows:
        parser.error("give --short or rows, not both")
    try:
        rows = page.read()
        check_agreement(rows, one_row.tests())
        rows = [row for row in select(rows, arguments.rows) if in_lab(row) or not arguments.short]
    except PageError as error:
        print(f"docs/commands.md: {error}", file=sys.stderr)
        return 2
    if arguments.sections:
        print(*sorted({row.section for row in rows}))
        return 0
    if missing := [name for name in ("FAIRLEAD_BIN", "ETCD_BIN", "ETCD34_BIN") if not os.path.isdir(os.environ.get(name, ""))]:
        parser.error(f"{', '.join(missing)} must name a folder of programs; ./dev test commands sets that")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    left_behind = False
    try:
        passed = run_rows(Runner(), rows)
    except KeyboardInterrupt:
        return 130
    finally:
        if any(row.section == CONTAINERS for row in rows):
            log = Runner().execute(["bash", "-c", END_CONTAINERS], ROW_SECONDS_MAX, signal.SIGINT)
            left_behind = log is not None and not report(Row(CONTAINERS, END_CONTAINERS, ()), {"ours": (0, log)})
    failed = len(rows) - passed + left_behind
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

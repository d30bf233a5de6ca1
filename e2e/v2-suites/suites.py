"""Runs other projects' v2 tests in isolation, and compares the results with the expected failures in e2e/v2-suites/plan.md."""

import contextlib
import fcntl
import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from harness import ROOT, Process, programs

FAIRLEAD = "Fairlead"
LOGS = ROOT / os.environ.get("FAIRLEAD_LOG_DIR", "build/log") / "v2-suites"
# The columns are: suite, tests, the servers on which they fail, reason.
EXCEPTION = re.compile(r"^\| ([\w.-]+) \| (`[^|]+`) \| ([^|]+) \| [^|]+ \|$", re.MULTILINE)
PASSED = re.compile(r"^(?:--- PASS: |PASSED \S*?::)(\S+)", re.MULTILINE)  # as printed by Go and by pytest
# The suites use fixed ports and may leave processes behind.
ISOLATE = ["unshare", "--net", "--pid", "--kill-child", "sh", "-c", 'ip link set lo up && "$@"', "sh"]


def listed_tests(suite: str, server: str) -> set[str]:
    """Returns the tests that are documented to fail on this server."""
    return {
        test
        for name, tests, servers in EXCEPTION.findall((ROOT / "e2e/v2-suites/plan.md").read_text())
        if name == suite and server in servers.split(", ")
        for test in re.findall(r"`([^`]+)`", tests)
    }


def write_script(path: Path, body: str) -> Path:
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)
    return path


def exec_line(*words: object) -> str:
    return f'exec {shlex.join(map(str, words))} "$@"'


def write_server_script(directory: Path, server: str) -> Path:
    """Creates a program named `etcd` that starts Fairlead, or this version of etcd with the v2 API."""
    if server == FAIRLEAD:
        return write_script(directory / "etcd", exec_line(programs.FAIRLEAD))
    enable_v2 = '[ "$1" = grpc-proxy ] || set -- --enable-v2 "$@"\n'
    return write_script(directory / "etcd", enable_v2 + exec_line(programs.etcd(version=server)))


class ExternalSuite:
    """Runs tests that start their own servers. They find `etcd` in `work`, which is on their PATH."""

    def __init__(self, suite: str, server: str, work: Path, record_property: Callable[[str, object], None]) -> None:
        self.work, self.logs, self.listed, self.record = work, LOGS / f"{suite}-{server}", listed_tests(suite, server), record_property
        write_server_script(work, server)

    def check(self, unit: str, tests: set[str], command: list[object]) -> None:
        """Repeats unexpected results once, alone: the tests have short time limits, which etcd also misses on a busy machine."""
        expected = tests - self.listed
        if unexpected := (self._passing(unit, command, fcntl.LOCK_SH) & tests) ^ expected:
            self.record("repeated", " ".join(sorted(unexpected)))
            unexpected &= self._passing(f"{unit}.repeated", command, fcntl.LOCK_EX) ^ expected
        assert not unexpected - self.listed, f"failed: {sorted(unexpected - self.listed)}"
        assert not unexpected, f"passed, but listed as failing in e2e/v2-suites/plan.md: {sorted(unexpected)}"
        self.record("pass", f"{len(expected)} of {len(tests)}")

    def _passing(self, name: str, command: list[object], lock_mode: int) -> set[str]:
        with open(__file__) as lock, tempfile.TemporaryDirectory(prefix="fairlead-v2-") as temp:
            fcntl.flock(lock, lock_mode)
            env = {"PATH": f"{self.work}:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8", "TMPDIR": temp, "HOME": temp}
            process = Process(self.logs / f"{name}.log", *ISOLATE, *command, env=env, cwd=temp)
            with process.spawn(), contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(400)
        return {test.replace("::", ".") for test in PASSED.findall(process.log())}

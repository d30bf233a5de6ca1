"""Runs the v2 tests of etcd 3.4's package tests/e2e. $ETCD34_TESTS is the compiled test program."""
import os
import re

import pytest
from harness import programs, run
from suites import FAIRLEAD, exec_line, listed_tests, write_script

SUITE = "etcd-3.4"
PROGRAM = os.environ.get("ETCD34_TESTS")
TESTS = re.findall(r"^Test.*", run(PROGRAM, "-test.list", "V2").stdout, re.MULTILINE) if PROGRAM else []


def test_listed_tests_exist(server):
    assert TESTS, "run this suite with ./dev test v2-clients"
    assert listed_tests(SUITE, server) <= set(TESTS)


@pytest.mark.parametrize("unit", TESTS)
def test_go(external, server, work, pki, unit):
    # etcd's tests expect these file names and this common name.
    pki.issue("server", cn="example.com").key.rename(pki.directory / "server.key.insecure")
    # `backup` reads a data directory, and only fairleadctl can read Fairlead's.
    backup = f'case " $* " in *" backup "*) {exec_line(programs.FAIRLEADCTL)} ;; esac\n' if server == FAIRLEAD else ""
    write_script(work / "etcdctl", backup + exec_line(programs.etcd("etcdctl", "3.4")))
    external.check(unit, {unit}, [PROGRAM, "-test.v", "-bin-dir", work, "-cert-dir", pki.directory, "-test.run", f"^{unit}$"])

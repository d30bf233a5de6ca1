"""Runs the v2 tests of etcd 3.4's package tests/e2e. $ETCD34_TESTS is the directory of the compiled test programs."""

import os
import re

import pytest
from harness import programs, run
from suites import FAIRLEAD, exec_line, listed_tests, write_script

SUITE = "etcd-3.4"
PROGRAMS = os.environ.get("ETCD34_TESTS")
TESTS = re.findall(r"^Test.*", run(f"{PROGRAMS}/direct.test", "-test.list", "V2").stdout, re.MULTILINE) if PROGRAMS else []


def test_listed_tests_exist(server):
    assert TESTS, "run this suite with ./dev test v2-clients"
    assert listed_tests(SUITE, server) <= set(TESTS)


@pytest.mark.parametrize("unit", TESTS)
@pytest.mark.parametrize("route", ["direct", "proxy"])
def test_go(external, server, work, pki, route, unit):
    # etcd's tests expect these file names and common names.
    pki.issue("server", cn="example.com").key.rename(pki.directory / "server.key.insecure")
    pki.issue("client-nocn", cn="", organization="etcd").key.rename(pki.directory / "client-nocn.key.insecure")
    pki.crl("client-nocn.revoke.crl")
    # `backup` reads a data directory, and only fairleadctl can read Fairlead's.
    backup = f'case " $* " in *" backup "*) {exec_line(programs.FAIRLEADCTL)} ;; esac\n' if server == FAIRLEAD else ""
    write_script(work / "etcdctl", backup + exec_line(programs.etcd("etcdctl", "3.4")))
    command = [f"{PROGRAMS}/{route}.test", "-test.v", "-bin-dir", work, "-cert-dir", pki.directory, "-test.run", f"^{unit}$"]
    external.check(f"{unit}.{route}", {unit}, command)

"""Runs the integration tests of python-etcd, one class at a time."""

import collections
import importlib
import sys
import unittest

import pytest
from suites import listed_tests

SUITE = "python-etcd"
MODULES = ["etcd.tests.integration.test_simple", "etcd.tests.integration.test_ssl", "etcd.tests.test_auth"]


def find_tests():
    """Returns the names of the tests by module and class."""
    found = collections.defaultdict(set)
    for module in MODULES:
        for group in unittest.TestLoader().loadTestsFromModule(importlib.import_module(module)):
            for test in group:
                _, unit, name = test.id().rsplit(".", 2)
                if getattr(getattr(test, name), "__test__", True):  # nose's @nottest
                    found[module, unit].add(f"{unit}.{name}")
    return found


TESTS = find_tests()


def test_listed_tests_exist(server):
    assert listed_tests(SUITE, server) <= set().union(*TESTS.values())


@pytest.mark.parametrize("module, unit", TESTS, ids=[unit for _, unit in TESTS])
def test_class(external, module, unit):
    external.check(
        unit, TESTS[module, unit], [sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "-rp", "--pyargs", f"{module}::{unit}"]
    )

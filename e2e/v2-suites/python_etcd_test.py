"""Tests of Python's unittest with the interface of a Go test program, so that suites.py treats all suites alike.

  run_unittest.py list MODULE...     prints MODULE.CLASS.TEST for each test
  run_unittest.py run MODULE.CLASS   runs a class; prints `--- PASS: CLASS.TEST`, FAIL or SKIP for each test
"""
import sys
import unittest
from collections.abc import Iterator


def tests_of(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from tests_of(test)
        elif getattr(getattr(test, test._testMethodName), "__test__", True):  # nose's @nottest
            yield test


def load(names: list[str]) -> unittest.TestSuite:
    loader = unittest.TestLoader()
    suite = loader.loadTestsFromNames(names)
    if loader.errors:
        sys.exit("\n".join(map(str, loader.errors)))
    return unittest.TestSuite(tests_of(suite))


class Outcomes(unittest.TestResult):
    """A test that never starts, because its class could not be set up, has no line."""

    def startTest(self, test: unittest.TestCase) -> None:
        super().startTest(test)
        self.before = len(self.errors) + len(self.failures), len(self.skipped)

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        bad, skipped = self.before
        outcome = "FAIL" if len(self.errors) + len(self.failures) > bad else "SKIP" if len(self.skipped) > skipped else "PASS"
        # The servers write to the same file, so a line may be open.
        print(f"\n--- {outcome}: {'.'.join(test.id().split('.')[-2:])}", flush=True)


def main() -> int:
    verb, *names = sys.argv[1:]
    if verb == "list":
        print(*(test.id() for test in tests_of(load(names))), sep="\n")
        return 0
    result = load(names).run(Outcomes())
    for test, trace in result.errors + result.failures:
        print(f"\nFAIL: {test.id()}\n{trace}")
    return 0 if result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())

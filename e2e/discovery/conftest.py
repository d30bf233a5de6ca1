"""Options that choose the seeds of kill_test.py."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--runs", type=int, default=5, help="number of discovery runs")
    parser.addoption("--seed", type=int, default=1, help="seed of the first discovery run")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    first = metafunc.config.getoption("seed", 1)
    metafunc.parametrize("seed", range(first, first + metafunc.config.getoption("runs", 5)))

"""Tests the calculations and the generated page of the comparison with ZooKeeper."""

import os
import time
from unittest.mock import Mock

import pytest
import zookeeper
import zookeeper_report as report
from cluster import BenchError


def row(cpu_seconds, rate, compiler_seconds=0):
    return {
        "cpu_seconds": cpu_seconds,
        "compiler_seconds": compiler_seconds,
        "operations_total": 1000,
        "rate": rate,
        "p50_ms": 0.1234,
        "p99_ms": 12.34,
    }


def test_an_expensive_round_counts_for_the_cpu_time():
    assert report.cells([row(0.01, 1234), row(0.01, 56789), row(0.1, 99)]) == ["40", "1,200", "99 to 57,000", "0.12", "12"]


def test_the_clock_is_that_of_the_process():
    assert time.process_time() <= zookeeper.cpu_seconds([os.getpid()]) <= time.process_time()


def side_with(name, *results):
    side = Mock(measure=Mock(side_effect=results))
    side.name = name
    return side


def test_a_measurement_in_which_zookeeper_stalls_is_repeated():
    side = side_with(report.THEM, zookeeper.StallError(), zookeeper.StallError(), row(1, 5))
    assert zookeeper.measure_round(side, report.LOADS[0], 10, 1) == row(1, 5)


@pytest.mark.parametrize(
    ("name", "errors"),
    [(report.THEM, [zookeeper.StallError()] * 3), (report.THEM, [BenchError()]), (report.US, [zookeeper.StallError()])],
)
def test_a_lasting_stall_an_error_and_a_stall_of_fairlead_fail_the_run(name, errors):
    with pytest.raises(BenchError):
        zookeeper.measure_round(side_with(name, *errors, row(1, 5)), report.LOADS[0], 10, 1)


def test_a_run_replaces_the_figures_of_the_one_before():
    rows = {(load, side): [row(1 if side == report.US else 2, 1)] for load in report.LOADS for side in (report.US, report.THEM)}
    page = report.PAGE.read_text()
    busy = report.with_figures(page, report.text(rows, {}, True, {}))
    quiet = report.with_figures(busy, report.text(rows, {}, False, {}))
    assert quiet == busy.replace(report.BUSY, "")
    assert quiet != busy
    assert quiet.count("| write | 256 | ZooKeeper | 2,000 |") == 1
    assert report.with_figures(quiet, "") == report.with_figures(page, "")


def test_a_cold_jvm_is_named_and_its_compiler_not_counted():
    for compiler_seconds, cold, cpu in ((0.1, False, "1,900"), (1, True, "1,000")):
        rows = {(load, side): [row(2, 1, compiler_seconds)] for load in report.LOADS for side in (report.US, report.THEM)}
        figures = report.text(rows, {}, False, {})
        assert (report.COLD in figures) == cold
        assert f"| write | 1 | ZooKeeper | {cpu} |" in figures


def test_a_page_without_the_place():
    with pytest.raises(BenchError, match="0 places"):
        report.with_figures("# Page\n", "")

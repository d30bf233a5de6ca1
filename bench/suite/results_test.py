"""Tests how the baseline is run, and how the report evaluates it and the bounds."""

import os
import time

import baseline
import bounds
import bounds_report
import duet
import pytest
from figures import BASELINE, THEM, US


def compare(rounds: dict[str, list[float]]) -> list[baseline.Comparison]:
    rows = [{"scenario": "put-1-256", "contender": c, baseline.CPU: value} for c, values in rounds.items() for value in values]
    return baseline.compare(rows, [("put-1-256", "put")])


def test_rounds_are_compared_in_pairs() -> None:
    for today, result in (([10.2, 20.4, 60], "pass"), ([10.4, 21, 32], "worse"), ([9, 21, 32], "unclear")):
        (found,) = compare({THEM: [100], US: today, BASELINE: [10, 20, 30]})
        assert found.result == result
        assert baseline.results([found])[0][0] == (result == "pass")


def test_one_round_shows_no_regression() -> None:
    assert compare({US: [11], BASELINE: [10]})[0].result == "unclear"


def test_what_did_not_run_has_no_section() -> None:
    assert baseline.section(compare({THEM: [100], US: [10]}), "") == []
    assert bounds_report.section({"put-1-256": {US: {}}}) == []


def test_the_metric_counts_only_without_perf() -> None:
    for figures, passes in (({"iteration_metric_ms": 1}, True), ({"iteration_metric_ms": 1, "iteration_cpu_ms": 6}, False)):
        table = {"bounds-compaction": {US: figures}}
        assert bounds_report.results(table)[0][0] == passes
        assert ("**fail**" not in bounds_report.section(table)[-1]) == passes


def test_every_bound_is_reported() -> None:
    assert list(bounds.SCENARIOS) == [*bounds_report.ITERATIONS, *bounds_report.OTHERS]


def test_neither_side_gets_ahead_and_loads_have_a_cpu_of_their_own() -> None:
    steps, cpus, allowed = [], set(), sorted(os.sched_getaffinity(0))

    def part(pause: float) -> None:
        for step in range(3):
            time.sleep(pause)
            server = min(os.sched_getaffinity(0))
            with duet.in_step():
                steps.append(step)
                cpus.add((server, *os.sched_getaffinity(0)))

    duet.play(part, [0, 0.02])
    assert steps == [0, 0, 1, 1, 2, 2]
    assert cpus == {(allowed[0], allowed[-1])}
    assert sorted(os.sched_getaffinity(0)) == allowed


def test_a_failure_ends_both_sides() -> None:
    def part(fails: bool) -> None:
        if fails:
            raise OSError("no server")
        with duet.in_step():
            pytest.fail("a load ran alone")

    with pytest.raises(OSError, match="no server"):
        duet.play(part, [False, True])

"""Tests how the baseline is run, and how the report evaluates it and the bounds."""
import os
import time
import unittest

import baseline
import bounds
import bounds_report
import duet
from report import BASELINE, THEM, US


def compare(rounds: dict[str, list[float]]) -> list[baseline.Comparison]:
    rows = [{"scenario": "put-1-256", "contender": c, baseline.CPU: value} for c, values in rounds.items() for value in values]
    return baseline.compare(rows, [("put-1-256", "put")])


class Verdicts(unittest.TestCase):
    def test_rounds_are_compared_in_pairs(self) -> None:
        for today, verdict in (([10.2, 20.4, 60], "pass"), ([10.4, 21, 32], "worse"), ([9, 21, 32], "unclear")):
            (found,) = compare({THEM: [100], US: today, BASELINE: [10, 20, 30]})
            self.assertEqual(found.verdict, verdict)
            self.assertEqual(baseline.verdicts([found])[0][0], verdict == "pass")

    def test_one_round_shows_no_regression(self) -> None:
        self.assertEqual(compare({US: [11], BASELINE: [10]})[0].verdict, "unclear")

    def test_what_did_not_run_has_no_section(self) -> None:
        self.assertEqual(baseline.section(compare({THEM: [100], US: [10]}), ""), [])
        self.assertEqual(bounds_report.section({"put-1-256": {US: {}}}), [])

    def test_the_metric_counts_only_without_perf(self) -> None:
        for figures, passes in (({"iteration_metric_ms": 1}, True), ({"iteration_metric_ms": 1, "iteration_cpu_ms": 6}, False)):
            table = {"bounds-compaction": {US: figures}}
            self.assertEqual(bounds_report.verdicts(table)[0][0], passes)
            self.assertEqual("**fail**" not in bounds_report.section(table)[-1], passes)

    def test_every_bound_is_reported(self) -> None:
        self.assertEqual(list(bounds.SCENARIOS), [*bounds_report.ITERATIONS, *bounds_report.OTHERS])


class Duet(unittest.TestCase):
    def test_neither_side_gets_ahead_and_loads_have_a_cpu_of_their_own(self) -> None:
        steps, cpus, allowed = [], set(), sorted(os.sched_getaffinity(0))

        def part(pause: float) -> None:
            for step in range(3):
                time.sleep(pause)
                server = min(os.sched_getaffinity(0))
                with duet.in_step():
                    steps.append(step)
                    cpus.add((server, *os.sched_getaffinity(0)))

        duet.play(part, [0, 0.02])
        self.assertEqual(steps, [0, 0, 1, 1, 2, 2])
        self.assertEqual(cpus, {(allowed[0], allowed[-1])})
        self.assertEqual(sorted(os.sched_getaffinity(0)), allowed)

    def test_a_failure_ends_both_sides(self) -> None:
        def part(fails: bool) -> None:
            if fails:
                raise OSError("no server")
            with duet.in_step():
                self.fail("a load ran alone")

        with self.assertRaisesRegex(OSError, "no server"):
            duet.play(part, [False, True])


if __name__ == "__main__":
    unittest.main()

"""How the report judges the baseline and the bounds."""
import unittest

import baseline
import bounds
import bounds_report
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


if __name__ == "__main__":
    unittest.main()

"""Tests the options of bench/run, the evaluation of rounds and the merging of parts. No server runs."""

import runpy
from xml.etree import ElementTree

import footprint
import parts
import pytest
import report
import stored
import targets
from cluster import BenchError, harness
from figures import CONTROL, CPU, RELEASE, THEM, UNCOMPRESSED, US
from runner import alternating

FACTS = {"when": "today", "commit": "abc1234", US: "0.1.0", THEM: "3.7", RELEASE: "0.1.0 at feature level 4", "machine": "2 CPUs"}


def rows(scenario, column, rounds):
    return [{"scenario": scenario, "contender": name, column: value} for name, values in rounds.items() for value in values]


PUTS = rows("put-3-256", CPU, {US: [10, 5, 20], THEM: [130, 100, 200], RELEASE: [26, 26, 26]})


@pytest.fixture
def script(monkeypatch):
    def load(*arguments):
        monkeypatch.setattr("sys.argv", ["run", *map(str, arguments)])
        return runpy.run_path(str(harness.ROOT / "bench/run"))

    return load


def test_rounds_alternate():
    assert "".join(alternating("abc", 3)) == "abccbaabc"


def test_the_spread_is_in_tables_and_charts():
    files = report.files(stored.merge(stored.empty(), "three", FACTS, PUTS, []))
    page = files["report.md"]
    assert "| 10 µs (5 to 20) | etcd: 130 µs (100 to 200) | 1/13 (1/20 to 1/10) | at most 1/12 | pass | 26 µs (26 to 26), ratio 1/5" in page
    assert FACTS[RELEASE] in page and FACTS["commit"] not in page
    for chart, whiskers in (("cpu", 2), ("share", 1)):
        assert len(ElementTree.fromstring(files[f"{chart}.svg"]).findall("{*}path")) == whiskers


@pytest.mark.parametrize(
    ("measured", "passes"),
    [
        (rows("housekeeping-save", "p999_ms", {US: [21], CONTROL: [10], THEM: [70]}), [False, True]),
        (rows("large", "restart_seconds", {US: [1, 1, 11]}), [False]),
        (rows("compression-256", CPU, {US: [10, 25, 30], UNCOMPRESSED: [10, 20, 30]}), [True]),
        (rows("failover", "gap_ms", {US: [10]}), []),
    ],
)
def test_each_kind_of_target(measured, passes):
    assert [result["pass"] for result in targets.results(measured)] == passes


def test_etcd_wins_with_a_higher_rate_or_a_lower_cost():
    for column, fairlead, etcd, overlap in (("rate", [1, 2], [3, 4], "no"), (CPU, [2, 6], [1, 3], "yes")):
        assert [line[-1] for line in report.etcd_wins(rows("put-1-1", column, {US: fairlead, THEM: etcd}))] == [overlap]
        assert not report.etcd_wins(rows("put-1-1", column, {US: etcd, THEM: fairlead}))


def test_a_merge_replaces_only_what_was_measured_and_survives_a_failure(script, tmp_path, monkeypatch):
    def measure(runner, part, _):
        if part == "three":
            raise OSError("no server")
        runner.add({"gap_ms": 20}, "failover", US)

    before = stored.merge(stored.empty(), "three", FACTS, PUTS, [])
    stored.write(tmp_path, stored.merge(before, "failover", FACTS, rows("failover", "gap_ms", {US: [1200]}), []))
    monkeypatch.setattr(parts, "run", measure)
    main = script("--only=three", "--only=failover", "--merge", "--ignore-targets", "--out", tmp_path, "--dir", tmp_path)["main"]
    main.__globals__.update(programs=lambda _: {}, IN_MEMORY=())
    assert main() == 1
    after = stored.read(tmp_path)
    assert after["rows"] == PUTS + rows("failover", "gap_ms", {US: [20]})
    assert after["parts"]["three"] == FACTS and after["parts"]["failover"]["commit"] != FACTS["commit"]


def test_a_missed_target_fails_unless_ignored(script):
    missed = {**stored.empty(), "rows": rows("failover", "gap_ms", {US: [1], THEM: [1]})}
    for arguments, code in (((), 1), (("--ignore-targets",), 0)):
        run = script(*arguments)
        assert run["print_score"](run["parse_arguments"](), missed, []) == code


def test_the_report_is_not_published(script):
    for arguments in ((), ("--merge",)):
        assert script(*arguments)["parse_arguments"]().out == (harness.ROOT / "build/bench/report").resolve()


def test_every_part_has_scenarios_and_large_is_optional(script):
    assert {parts.part_of(name) for name in parts.SCENARIO_NAMES} == set(parts.PARTS)
    assert set(parts.PARTS) - set(script("--release=HEAD")["parse_arguments"]().parts) == {"large"}


def test_large_checks_the_free_disk_space(tmp_path):
    with pytest.raises(BenchError, match="GB are free"):
        footprint.check_free_disk(tmp_path, "true", 10**18)

"""Tests what may be published, and that the published files match the stored rounds. No server runs."""

import re

import page
import publish
import pytest
from cluster import BenchError, harness
from figures import THEM, US, show
from measurements import PARTS


def rows(figure, fairlead, etcd):
    rounds = {US: fairlead, THEM: etcd}
    return [
        {"part": figure.part, "scenario": figure.scenario, "contender": name, figure.column: value}
        for name, values in rounds.items()
        for value in values
    ]


def results_with(figure, fairlead, etcd):
    stored = publish.read(publish.PUBLISHED)
    kept = [row for row in stored["rows"] if row["scenario"] != figure.scenario]
    return page.Results({**stored, "rows": kept + rows(figure, fairlead, etcd)})


def test_the_published_files_match_the_stored_rounds():
    texts = publish.generated(publish.PUBLISHED)
    assert len(texts) == len(publish.GENERATED) - 1
    assert not [path.name for path, text in texts.items() if path.read_text() != text], "run ./dev bench publish --render"


def test_the_stored_rounds_are_complete_and_from_clean_commits():
    stored = publish.read(publish.PUBLISHED)
    assert {row["part"] for row in stored["rows"]} == set(PARTS)
    for name, part in PARTS.items():
        facts = stored["parts"][name]
        assert re.fullmatch("[0-9a-f]{40}", facts["commit"]), f"run ./dev bench publish --only {name}"
        assert (facts["rounds"], facts["settings"]) == (publish.ROUNDS, part.settings)
        assert not publish.errors_of(name, [row for row in stored["rows"] if row["part"] == name])


def test_every_part_has_figures():
    assert {figure.part for figure in page.FIGURES} == set(PARTS)


def test_a_figure_is_listed_where_etcd_wins():
    for fairlead, listed in ((1300, True), (900, False)):
        text = page.page(results_with(page.LOST, [fairlead], [1100]))
        assert (page.LOST.label in text.partition("## Where etcd wins")[2]) == listed


def test_a_higher_rate_is_a_gain():
    assert page.Results({"parts": {}, "rows": rows(page.MIX_THROUGHPUT, [1, 1, 4], [1, 1, 1])}).gain(page.MIX_THROUGHPUT) == 2


def test_the_readme_reports_losses_and_rounds_gains_down():
    assert "etcd is 2 times as fast in " in " ".join(page.readme_block(results_with(page.CASES[0], [2], [1])).split())
    assert [page.times(ratio) for ratio in (2.04, 2.49, 13.9)] == ["2", "2.4", "13"]


def test_only_a_clean_checkout_and_its_own_server_are_accepted(tmp_path, monkeypatch):
    def git(*arguments):
        return harness.run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments, cwd=tmp_path).stdout.strip()

    git("init")
    git("commit", "--allow-empty", "--no-gpg-sign", "-m", "first")
    commit = git("rev-parse", "HEAD")
    monkeypatch.delenv("FAIRLEAD_SERVER", raising=False)
    monkeypatch.setenv("FAIRLEAD_BUILT_FROM", commit)
    (tmp_path / page.PAGE).parent.mkdir(parents=True)
    for name in publish.GENERATED:
        (tmp_path / name).write_text("changed")
    assert publish.check_source(tmp_path) == commit
    for variable in ("FAIRLEAD_SERVER", "FAIRLEAD_BUILT_FROM"):
        with monkeypatch.context() as patch, pytest.raises(BenchError, match="not built from the current commit"):
            patch.setenv(variable, "other")
            publish.check_source(tmp_path)
    (tmp_path / "server.cc").touch()
    with pytest.raises(BenchError, match=r"server\.cc"):
        publish.check_source(tmp_path)


def test_errors_missing_rounds_and_the_measuring_limit_are_found():
    cpu, latency, _ = page.WEAK_SPOTS
    good = rows(cpu, [1], [1]) + rows(latency, [1], [1])
    assert not publish.errors_of("handshakes", good)
    for bad in (good[1:], [{**row, "errors": 1} for row in good], good + rows(latency, [1], [4294.97])):
        assert publish.errors_of("handshakes", bad)
    assert show(4294.97, "p999_ms") == "over 4,294"


def test_a_failed_part_is_not_saved_and_the_next_part_runs(tmp_path, monkeypatch):
    def measure(part, _):
        if part == "failover":
            raise BenchError("no server")
        return {}, rows(page.DISK, [1], [2])

    monkeypatch.setattr(publish, "measure", measure)
    monkeypatch.setattr(publish, "file_system_of", lambda _: "ext4")
    options = publish.parse_arguments(["--quick", "--only=failover", "--only=disk", "--only=disk", f"--dir={tmp_path}"])
    assert publish.main(options) == 1
    assert publish.read(options.out) == {"parts": {"disk": {"commit": ""}}, "rows": rows(page.DISK, [1], [2])}


def test_a_part_replaces_rows_that_have_a_part_of_their_own(tmp_path):
    for value in 1, 2:
        publish.save(tmp_path, "connections", {}, [{"part": "put", "value": value}])
    assert publish.read(tmp_path)["rows"] == [{"part": "connections", "value": 2}]


def test_overlapping_rounds_are_not_called_faster():
    assert "9 times" in results_with(page.CASES[0], [1, 1, 8], [9, 9, 9]).apiserver_summary()
    assert "9 times" not in results_with(page.CASES[0], [1, 1, 9], [8, 9, 9]).apiserver_summary()

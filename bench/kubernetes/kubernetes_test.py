"""Tests the search and the report of the Kubernetes benchmark, and runs its load generator briefly."""

import json

import kubernetes
import kubernetes_report as report
import kubernetes_search as search
import pytest
from cluster import harness
from kubernetes_cluster import Contender, summarize, temporary_store


def trial(nodes, **changes):
    return {
        "nodes": nodes,
        "failure": "",
        "write_p99_ms": 49,
        "event_p99_ms": 99,
        "list_timeouts": 0,
        "memory_peaks": [1e9, 2e9, 2e9],
        "disk_peaks": [1e9, 2e9, 2e9],
        "member_cores": [0.1, 0.2, 0.1],
        "member_burst_cores": [0.3] * 3,
        "generator_burst_cores": 0.1,
        "pods": 10,
        "pods_uncapped": 10,
        "stored_bytes": 1,
        "seconds": 30,
        "generator_lag_p99_ms": 1,
        "generator_cores": 0.1,
    } | changes


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({}, ""),
        ({"failure": "a gap"}, "a gap"),
        ({"write_p99_ms": 50}, "too many slow writes"),
        ({"event_p99_ms": 100}, "too many late events"),
        ({"list_timeouts": 1}, "consistent lists timed out"),
        ({"memory_peaks": [1e9, 2e9, 3e9]}, "memory use did not level off"),
        ({"disk_peaks": [1e9, 2e9, 3e9]}, "disk use did not level off"),
    ],
)
def test_failure(changes, reason):
    assert search.failure(trial(1000, **changes)) == reason


@pytest.mark.parametrize("limit", [0, 700, 9000, 42_000, 1_000_000])
def test_search_finds_the_limit(limit):
    trials, nodes = [], 10_000
    while nodes:
        trials.append(trial(nodes, failure="slow" * (nodes > limit)))
        assert len(trials) <= 8
        nodes = search.next_size(trials, cpus=2)
    passed, _ = search.bounds(trials)
    assert limit / search.RESOLUTION <= (passed["nodes"] if passed else 0) <= limit


def test_the_cpu_target_needs_a_sustained_size():
    for found, passes in ((trial(20_000), True), (trial(10_000), False), (trial(4000, failure="slow"), False)):
        assert [target["pass"] for target in report.nodes_targets({report.FAIRLEAD: [found]})] == [passes]


def test_summary_separates_members_and_bursts():
    samples = [
        dict.fromkeys(("seconds", "watch_events", "watch_bytes", "generator_cpu"), step)
        | {"writes": step * 1e5}
        | {f"{name}_{i}": cpu * (i + 1) for name in ("cpu", "main_thread_cpu", "memory", "disk") for i in range(3)}
        for step, cpu in enumerate([0, 1, 2, 8, 9, 10])
    ]
    row = summarize(samples, leader=1)
    assert (row["cpu_us"], row["member_cores"], row["member_burst_cores"], row["disk_peaks"]) == (120, [4, 2, 6], [12, 6, 18], [30])


def test_parts_are_merged(tmp_path):
    facts = {"date": "", "etcd": "", "machine": "", "load_average": 0, "settings": kubernetes.SETTINGS}
    disk = {report.FAIRLEAD: trial(5000, member_bytes=[1e6]), report.ETCD: trial(5000, member_bytes=[4e6])}
    nodes = {report.FAIRLEAD: [trial(20_000, pods=7)]}
    rounds = {
        store: [trial(5000, cpu_us=us, main_thread_cpu_us=us, member_cpu_us=[us / 3] * 3, writes_per_second=757) for us in costs]
        for store, costs in {report.FAIRLEAD: [1, 1, 4], report.ETCD: [10] * 3, report.RELEASE: [3] * 3}.items()
    }
    kubernetes.save(tmp_path, "cpu", facts | {"results": {"fixed": rounds}})
    kubernetes.save(tmp_path, "disk", facts | {"results": disk})
    kubernetes.save(tmp_path, "nodes", facts | {"results": nodes})
    assert [t["ratio"] for t in json.loads((tmp_path / "kubernetes.json").read_text())["targets"]] == [0.2, 1, 0.25]
    assert "with 7 of 10 pods stored" in (tmp_path / "kubernetes.md").read_text()


def test_generator(tmp_path):
    with temporary_store(Contender(report.FAIRLEAD, harness.programs.FAIRLEAD), tmp_path, kubernetes.GENERATOR) as store:
        row = store.run("kubernetes-saturate", nodes=2000, pods_max=600, objects_max=3500, seconds=0.2, warmup=0)
        assert row["failure"] == ""
        assert row["watch_events_per_second"] / row["writes_per_second"] == pytest.approx(2.6, abs=0.1)

        row = store.run("kubernetes-trial", nodes=2000, pods_max=500, objects_max=3500, cycle=0.5, seconds=1.5, warmup=0, abort_early="no")
        assert row["failure"] == ""
        assert row["listed_bytes"] > 2000 * 5500 + 450 * 10_000
        assert row["watches_resumed"] >= 59
        assert min(row["compactions"], row["expired_leases"], row["failed_compares"], *row["member_cores"]) > 0
        survivor, _ = (member for member in store.members if member.running())
        pods = {"key": harness.b64("/registry/pods/"), "range_end": harness.b64("/registry/pods0"), "count_only": True}
        assert 450 <= int(survivor.call("kv/range", pods)["count"]) <= 500

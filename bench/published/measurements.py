"""The parts of the published page. Each adds its rounds to the runner."""

import argparse
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import apiserver_bench
import failover
import footprint
import kubernetes
import kubernetes_cluster
import loads
from cluster import Cluster
from figures import Row
from runner import Contender, Runner, alternating, in_turn


def stores(contenders: Sequence[Contender]) -> list[kubernetes_cluster.Contender]:
    return [kubernetes_cluster.Contender(contender["name"], Path(contender["program"])) for contender in contenders]


def mix(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    for load, by_store in kubernetes.measure_cpu(stores(contenders), runner.options).items():
        for name, rows in by_store.items():
            runner.rows += [{**row, "scenario": f"mix-{load}", "contender": name} for row in rows]


def disk(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Measures once, because etcd's fill takes minutes."""
    kubernetes.check_disk(argparse.Namespace(**vars(runner.options), only=["disk"]))
    for name, row in kubernetes.measure_disk(stores(contenders), runner.options).items():
        runner.rows.append({**row, "member_bytes": fmean(row["member_bytes"]), "scenario": "disk", "contender": name})


def apiserver(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    for number in range(rounds):
        for benchmark in apiserver_bench.select_benchmarks(runner.options.pods):
            for contender in in_turn(contenders, number):
                for title, value in apiserver_bench.measure(benchmark, Path(contender["program"]), runner.options).items():
                    runner.add({"ms": value}, title, contender["name"])


def requests(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    options = runner.options
    with runner.clusters(contenders, 3) as clusters:
        filled = loads.Loads(runner, clusters, rounds)
        filled.measure("read-l-3-256", "read", "--consistency", "l", *loads.MANY)
        paced = ("--keys", options.keys, "--put-rate", options.put_rate, "--seconds", options.seconds, "--warmup", options.warmup)
        for cluster in alternating(clusters, rounds):
            row = runner.load("paced", cluster, cluster.leader_endpoint(), *paced, *loads.MANY)
            runner.add(row, "put-3-paced", cluster.contender["name"])
        filled.measure("put-3-256", "put", *loads.MANY, at=Cluster.leader_endpoint)


class Part(NamedTuple):
    measure: Callable[[Runner, Sequence[Contender], int], None]
    settings: Row
    quick: Row  # the settings that --quick replaces


WINDOW, SHORT_WINDOW = {"seconds": 2, "warmup": 0.2}, {"seconds": 0.6, "warmup": 0.1}
PARTS = {
    "failover": Part(failover.run, {}, {}),
    "requests": Part(requests, {"keys": 100_000, "put_rate": 500, **WINDOW}, {"keys": 2000, **SHORT_WINDOW}),
    "kubernetes": Part(mix, {"nodes": 5000, "pods_max": 5000, "seconds": 4}, {"nodes": 500, "pods_max": 200, "seconds": 1}),
    "apiserver": Part(apiserver, {"pods": 2000}, {"pods": 150}),
    "handshakes": Part(loads.tls, {"scenario": "connect-tls-p384", "keys": 2000, **WINDOW}, SHORT_WINDOW),
    "connections": Part(loads.crowd, {"crowd": 10_000, **WINDOW}, {"crowd": 300, **SHORT_WINDOW}),
    "memory": Part(
        footprint.memory, {"memory_keys": 1_000_000, "fills": 1, "settle_seconds": 20}, {"memory_keys": 5000, "settle_seconds": 1}
    ),
    "disk": Part(disk, {"nodes": 5000, "pods_max": 150_000}, {"nodes": 100, "pods_max": 500}),
}
